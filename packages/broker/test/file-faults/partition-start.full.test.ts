import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withHeaders } from '@tsq/protocol'

import { ShardTopics } from '../../src/mounts/shard-topics.ts'
import { doAll } from '../../src/base/steps.ts'
import { TopicFolders } from '../../src/storage/topic-folders.ts'
import { DATA_PATH } from '../support/manual-broker.ts'
import { replicator } from '../support/null-replicator.ts'
import { FailingFiles, type Fault } from './failing-files.ts'
import { discard, prepare, startBroker } from './workload.ts'

const SHARD = `${DATA_PATH}/shard`

/** Opens the workload's topics as the logs of a shard. Returns the calls, and whether it opened. */
async function open(fault?: Fault): Promise<Pick<FailingFiles, 'calls'> & { isOpen: boolean }> {
  const { files, wallMs } = await prepare('write')
  files.makeFolder(SHARD)
  files.rename(`${DATA_PATH}/topics`, `${SHARD}/topics`)
  const broker = startBroker(files, 'write', wallMs)
  const failing = new FailingFiles(files, fault)
  const damaged: string[] = []
  const folders = new TopicFolders(failing.files, SHARD, false).open(assert.fail)
  const shard = new ShardTopics(broker, {
    label: 'SHARD',
    dataPath: SHARD,
    files: failing.files,
    stored: folders.map(({ name }) => name),
    replicator,
    leadership: {
      mayDeliver: true,
      takesDeadLetters: true,
      onStorageFailure: () => undefined,
      onDamage: (file) => void damaged.push(file),
    },
    isPartitioned: () => true,
    catalogVersionOf: () => 0,
  })
  let isOpen = true
  try {
    doAll(shard.open(folders))
  } catch (error) {
    assert.equal((error as NodeJS.ErrnoException).code, 'EIO')
    assert.notDeepEqual(damaged, [], 'the copy is made again from the stream')
    isOpen = false
  }
  const calls = failing.calls.slice()
  failing.repair()
  for (const id of isOpen ? ['straggler-0', 'straggler-4', 'straggler-8'] : []) {
    const message = withHeaders(Buffer.from(JSON.stringify({ '##id': id })), Buffer.from('again'))
    const found = shard.find('jobs')!.intake.findDuplicate(message, 0, message.length, true)
    assert.notEqual(found, undefined, `the id ${id} is unknown`)
  }
  for (const part of shard.parts) part.exit()
  discard(broker)
  return { calls, isOpen }
}

test('whichever read of a segment fails, a shard opens with all ids or is restored again', async () => {
  const { calls } = await open()
  let refused = 0
  for (const [call, { name, file }] of calls.entries()) {
    if (name !== 'read' || !/[/]jobs.*[.]log$/.test(file)) continue
    for (const extent of ['that call', 'that file'] as const)
      if (!(await open({ call, outcome: 'EIO', extent })).isOpen) refused += 1
  }
  assert.ok(refused >= 10, `${refused} refused`)
})
