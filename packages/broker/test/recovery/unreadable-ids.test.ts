import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { MemoryFiles } from '../../src/in-memory/memory-files.ts'
import { FaultyFiles, inputOutput } from '../support/faulty-files.ts'
import { CHANNEL, freshFiles, ManualBroker, TOPIC } from '../support/manual-broker.ts'

const COUNT = 12
const FIRST_SEGMENT = /0{15}1[.]log$/
const SMALL = { maxBytesPerFile: 1024 }

/** Returns how many of the ids were stored. */
function publishAll(broker: ManualBroker): number {
  const before = broker.topic(TOPIC).endSequence
  for (let i = 0; i < COUNT; i++) {
    broker.publish(TOPIC, String(i).padEnd(300), 0, { '##id': `j${i}` })
    broker.run()
  }
  return broker.topic(TOPIC).endSequence - before
}

async function writeBacklog(): Promise<MemoryFiles> {
  const files = freshFiles()
  const broker = new ManualBroker(files, SMALL)
  broker.channel(TOPIC, CHANNEL)
  publishAll(broker)
  await broker.close()
  return files
}

for (const tracks of [false, true]) {
  test(`a start that cannot read the ids fails, and the next has them (track_ids=${tracks})`, async () => {
    const files = await writeBacklog()
    const faulty = new FaultyFiles(files)
    const rule = { match: TOPIC, dedupe_by: 'id', dedupe_for: '1h', track_ids: tracks }
    const options = { ...SMALL, topics: [rule] }
    faulty.fail('read', inputOutput, FIRST_SEGMENT)
    assert.throws(() => new ManualBroker(faulty, options), {
      code: 'EIO',
      message: /^cannot read .*1[.]log - /,
    })
    faulty.heal()
    assert.equal(publishAll(new ManualBroker(faulty, options)), 0)
  })
}

test('track_ids that is turned on while the log is unreadable refuses ids until it is read', async () => {
  const files = await writeBacklog()
  const faulty = new FaultyFiles(files)
  const broker = new ManualBroker(faulty, SMALL)
  faulty.fail('read', inputOutput, FIRST_SEGMENT)
  broker.topic(TOPIC).changeSettings({ dedupe_by: 'id', track_ids: true })
  broker.pass(10_000)
  assert.throws(() => publishAll(broker), { reason: 'disk', message: /cannot read/ })
  faulty.heal()
  broker.pass(5_000)
  assert.equal(publishAll(broker), 0)
})
