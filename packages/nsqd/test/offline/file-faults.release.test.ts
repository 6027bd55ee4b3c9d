// Imports, backups and restores, with every outcome of every file call.

import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'
import { enumerate, FaultyFiles, type Injector } from '@tsq/testing/file-faults'

import { checkDataPath, importDataPath, restoreBackup } from '../../src/index.ts'
import { backupOf, sourceOf } from './backup/support.ts'
import {
  nsqMessage,
  nsqRecord,
  nsqRecords,
  writeMetadata,
  writeQueue,
} from './import/nsq-data-path.ts'

const OPTIONS = { nodeId: 5, maxBytesPerFile: 2_048 }
/** Only `nsqd.dat` has the paused channel, and only the queue's meta file says that a message was read. */
const CONTENT = [['orders', 2, ['billing', false, 2], ['idle', true, 0]]]

function writeNsqFiles(dataPath: string): void {
  mkdirSync(dataPath)
  const channels = [{ name: 'billing' }, { name: 'idle', paused: true }]
  writeMetadata(dataPath, [{ name: 'orders', channels }])
  const records = nsqRecords([1, 2, 3].map((number) => nsqMessage(number)))
  const meta = `2\n0,${nsqRecord(nsqMessage(1)).length}\n0,${records.length}\n`
  writeQueue(dataPath, 'orders:billing', { '000000.dat': records }, meta)
}

async function contentOf(dataPath: string): Promise<unknown[]> {
  const { topics, findings } = await checkDataPath(dataPath)
  assert.deepEqual(
    findings.filter(({ severity }) => severity === 'problem'),
    [],
  )
  return topics.map(({ name, messages, channels }) => [
    name,
    messages,
    ...channels.map((channel) => [channel.name, channel.isPaused, channel.owed]),
  ])
}

/** The result of the work, or undefined if a call has made it fail. */
async function attempt<T>(
  folder: string,
  injector: Injector,
  work: () => Promise<T>,
): Promise<T | undefined> {
  using files = new FaultyFiles(folder, injector)
  const result = await work().catch((error: unknown) => {
    if (injector.isHarmless) throw error
    return undefined
  })
  // An index is rebuilt from its segment.
  const placed = files.placedUnsynced.filter((file) => !file.endsWith('.index'))
  assert.deepEqual(placed, [], 'renamed without a sync')
  return result
}

test('an import is complete, or fails and can be repeated', async () => {
  await enumerate(async (injector) => {
    using folder = new TempFolder('import-faults')
    const dataPath = folder.at('data')
    writeNsqFiles(dataPath)
    const run = (): ReturnType<typeof importDataPath> => importDataPath(dataPath, OPTIONS)
    const report = (await attempt(dataPath, injector, run)) ?? (await run())
    assert.deepEqual(report?.leftOut ?? [], [])
    assert.deepEqual(await contentOf(dataPath), CONTENT)
  })
})

test('a second import replaces the first, or fails and can be repeated', async () => {
  await enumerate(async (injector) => {
    using folder = new TempFolder('import-faults')
    const dataPath = folder.at('data')
    writeNsqFiles(dataPath)
    const run = (): ReturnType<typeof importDataPath> => importDataPath(dataPath, OPTIONS)
    await run()
    writeQueue(dataPath, 'orders', { '000000.dat': nsqRecord(nsqMessage(4)) })
    const report = (await attempt(dataPath, injector, run)) ?? (await run())
    assert.deepEqual(report?.leftOut ?? [], [])
    assert.deepEqual(await contentOf(dataPath), [
      ['orders', 3, ['billing', false, 3], ['idle', true, 1]],
    ])
  })
})

test('a backup is complete or fails, and so does its restore', async () => {
  using source = new TempFolder('backup-faults')
  const dataPath = source.at('data')
  writeNsqFiles(dataPath)
  await importDataPath(dataPath, OPTIONS)
  const { bytes } = await backupOf(dataPath)

  await enumerate(async (injector) => {
    const backup = await attempt(dataPath, injector, () => backupOf(dataPath))
    if (backup === undefined) return
    using target = new TempFolder('backup-faults')
    await restoreBackup(sourceOf(backup.bytes), target.path)
    assert.deepEqual(await contentOf(target.path), CONTENT)
  })
  await enumerate(async (injector) => {
    using target = new TempFolder('restore-faults')
    const restore = (): Promise<unknown> => restoreBackup(sourceOf(bytes), target.path)
    const isDone = (await attempt(target.path, injector, restore)) !== undefined
    // A restore that fails after its last rename is complete, and a second one refuses to replace it.
    if (!isDone) await restore().catch(({ message }: Error) => assert.match(message, /not empty/))
    assert.deepEqual(await contentOf(target.path), CONTENT)
  })
})
