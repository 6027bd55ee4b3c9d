import assert from 'node:assert/strict'
import fs from 'node:fs'
import path from 'node:path'
import { test, type TestContext } from 'node:test'

import { crc32c } from '@tsq/protocol'
import { Client, TempFolder, until } from '@tsq/testing'

import { Snapshot } from '../../../src/offline/backup/snapshot.ts'
import { backUp, type Nsqd, restoreBackup } from '../../../src/index.ts'
import { NodeFiles } from '../../../src/system/node-files.ts'
import { call, getJson, post } from '../../support/http.ts'
import { runNsqd, temporaryFolder } from '../../support/nsqd.ts'
import { backupOf, collect, sourceOf } from './support.ts'

async function restored(t: TestContext, bytes: Buffer): Promise<Nsqd> {
  const dataPath = await temporaryFolder(t)
  assert.deepEqual((await restoreBackup(sourceOf(bytes), dataPath)).problems, [])
  return runNsqd(t, { dataPath })
}

async function publishAll(nsqd: Nsqd): Promise<void> {
  for (let id = 0; id < 20; id++) {
    await post(nsqd, '/pub?topic=orders', JSON.stringify({ id, padding: 'x'.repeat(1_000) }))
  }
}

function write(dataPath: string, file: string, content = ''): void {
  fs.mkdirSync(path.dirname(path.join(dataPath, file)), { recursive: true })
  fs.writeFileSync(path.join(dataPath, file), content)
}

void test('a backup restores messages, deferrals, pauses and settings under any name', async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/topic/create?topic=.Orders')
  await post(nsqd, '/channel/create?topic=.Orders&channel=Billing')
  await post(nsqd, '/channel/pause?topic=.Orders&channel=Billing')
  await call(nsqd.httpAddress, 'PUT', '/topic/settings?topic=.Orders', '{"max_attempts":7}')
  await post(nsqd, '/mpub?topic=.Orders', 'one\ntwo')
  await post(nsqd, '/pub?topic=.Orders&defer=30m', 'later')
  await post(nsqd, '/pub?topic=unread', 'kept')

  const copy = await restored(t, (await backupOf(nsqd.options.dataPath)).bytes)
  const channel = copy.broker.find('.Orders')!.channels.values().next().value!
  const { depth, deferredCount } = channel.stats()
  assert.deepEqual([channel.name, channel.isPaused, depth, deferredCount], ['Billing', true, 2, 1])
  assert.equal(copy.broker.find('unread')!.stats().depth, 1)
  const settings = (await getJson(copy, '/topic/settings?topic=.Orders')) as { own: object }
  assert.deepEqual(settings.own, { max_attempts: 7 })
})

void test('a backup keeps the refused ranges, and the settings of deleted topics', async (t) => {
  const nsqd = await runNsqd(t)
  const { dataPath } = nsqd.options
  await call(nsqd.httpAddress, 'PUT', '/topic/settings?topic=gone', '{"max_attempts":7}')
  await post(nsqd, '/topic/delete?topic=gone')
  await post(nsqd, '/mpub?topic=orders', 'one\ntwo')
  write(dataPath, 'topics/orders/1-2.refused')
  const copy = await restored(t, (await backupOf(dataPath)).bytes)
  for (const file of ['topics/orders/1-2.refused', 'topics/.former-settings']) {
    const read = (folder: string): Buffer => fs.readFileSync(path.join(folder, file))
    assert.deepEqual(read(copy.options.dataPath), read(dataPath))
  }
})

void test('a restored node knows the deduplication ids of all segments', async (t) => {
  const nsqd = await runNsqd(t, { maxBytesPerFile: 4_096 })
  await call(nsqd.httpAddress, 'PUT', '/topic/settings?topic=orders', '{"dedupe_by":"json:/id"}')
  await publishAll(nsqd)
  const copy = await restored(t, (await backupOf(nsqd.options.dataPath)).bytes)
  await publishAll(copy)
  assert.equal(copy.broker.find('orders')!.stats().depth, 20)
})

void test('messages that nsqd deletes while the backup is written are still in it', async (t) => {
  const nsqd = await runNsqd(t, { maxBytesPerFile: 4_096 })
  const { dataPath } = nsqd.options
  for (let i = 0; i < 20; i++) await post(nsqd, '/pub?topic=orders', `${i} ${'x'.repeat(1_000)}`)
  let bytes: Buffer = Buffer.alloc(0)
  await backUp(dataPath, async (chunks) => {
    await post(nsqd, '/topic/delete?topic=orders')
    await until('the files are gone', () =>
      fs.readdirSync(`${dataPath}/topics`).every((name) => name.startsWith('.')),
    )
    bytes = await collect(chunks)
  })
  const client = await Client.open((await restored(t, bytes)).tcpAddress)
  t.after(() => client.close())
  await client.subscribe('orders', 'c', 100)
  const numbers = (await client.take(20)).map(({ text }) => Number.parseInt(text, 10))
  assert.deepEqual(numbers, [...Array(20).keys()])
})

/** Runs `change` just before the first checkpoint is read. */
function changing(change: () => void): NodeFiles {
  let pending: (() => void) | undefined = change
  return new (class extends NodeFiles {
    override readWhole(file: string): Buffer | undefined {
      if (file.endsWith('.channel')) {
        pending?.()
        pending = undefined
      }
      return super.readWhole(file)
    }
  })()
}

void test('a snapshot has the segments from before and after the checkpoints, and new topics', () => {
  using folder = new TempFolder('snapshot')
  const [older, newer] = ['topics/a/0000000000000001.log', 'topics/a/0000000000000009.log']
  write(folder.path, 'topics/a/c.channel')
  write(folder.path, older, 'old')
  const segmentsAfter = (change: () => void): string[] => {
    using snapshot = Snapshot.take(folder.path, changing(change))
    return snapshot.files
      .filter((file) => 'descriptor' in file)
      .map((file) => `${file.path} ${file.bytes}`)
  }
  const rolled = segmentsAfter(() => {
    fs.appendFileSync(folder.at(older), 'er')
    fs.rmSync(folder.at(older))
    write(folder.path, newer, 'new')
  })
  assert.deepEqual(rolled, [`${older} 5`, `${newer} 3`])
  const dead = 'topics/a.c.dead/0000000000000001.log'
  assert.deepEqual(
    segmentsAfter(() => write(folder.path, dead, 'x')),
    [`${newer} 3`, `${dead} 1`],
  )
})

void test('a backup has adopted topics, but neither the claim on the replica stream nor shards', async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/pub?topic=orders', 'one')
  await nsqd.close()
  const { dataPath } = nsqd.options
  fs.cpSync(`${dataPath}/topics`, `${dataPath}/adopted/2_whole-3/topics`, { recursive: true })
  for (const file of [
    'adopted/2_whole-3/owner.json',
    'adopted/3_half-2/x',
    'topics/.home',
    'shards/a/b',
  ])
    write(dataPath, file)
  write(dataPath, 'topics/.running', '2 replicating * to 1_abc\n')
  const { bytes, notes } = await backupOf(dataPath)
  assert.deepEqual(
    notes.map((note) => note.split(':')[0]),
    ['skipped adopted/3_half-2', 'skipped shards/'],
  )

  using target = new TempFolder('restored')
  const report = await restoreBackup(sourceOf(bytes), target.path)
  assert.match(report.notes.join(), /only with --replicate-to/)
  assert.deepEqual(fs.readdirSync(target.at('topics')).toSorted(), [
    '.epoch',
    '.just-restored',
    '.restored',
    '.running',
    'orders',
  ])
  assert.equal(fs.readFileSync(target.at('topics/.running'), 'utf8'), '2\n')
  assert.ok(fs.existsSync(target.at('adopted/2_whole-3/topics/orders/0000000000000001.log')))
})

void test('a restore refuses a running node, existing data and a damaged backup, and changes nothing', async (t) => {
  const nsqd = await runNsqd(t)
  const { dataPath } = nsqd.options
  await post(nsqd, '/pub?topic=orders', 'one')
  const { bytes } = await backupOf(dataPath)
  await assert.rejects(restoreBackup(sourceOf(bytes), dataPath), { name: 'DataPathError' })
  await post(nsqd, '/pub?topic=orders', 'two')
  await nsqd.close()
  await assert.rejects(restoreBackup(sourceOf(bytes), dataPath), /is not empty/)
  assert.equal((await runNsqd(t, { dataPath })).broker.find('orders')!.stats().depth, 2)

  using target = new TempFolder('restored')
  const damaged = Buffer.from(bytes)
  damaged[bytes.lastIndexOf('one')]! ^= 1
  await assert.rejects(restoreBackup(sourceOf(damaged), target.path), /checksum does not match/)
  assert.deepEqual(
    fs.readdirSync(target.path).filter((name) => !name.startsWith('.tsq-lock')),
    [],
  )
})

void test('nsqd reports a restore that was killed, but not the remains of a complete one', async (t) => {
  for (const [file, count] of [
    ['.restoring/topics/t/x', 1],
    ['.restoring/.tsq-lock', 0],
  ] as const) {
    const dataPath = await temporaryFolder(t)
    write(dataPath, file)
    const log: string[] = []
    const nsqd = await runNsqd(t, { dataPath }, (line) => log.push(line))
    const isInStats = async (): Promise<boolean> =>
      /"unfinished_restore":"[^"]+restoring"/.test(
        JSON.stringify(await getJson(nsqd, '/stats?format=json')),
      )
    assert.equal(await isInStats(), count === 1, file)
    fs.rmSync(path.join(dataPath, '.restoring'), { recursive: true })
    assert.equal(await isInStats(), false)
    await nsqd.close()
    const reports = log.filter((line) => /ERROR: a restore .* did not finish/.test(line))
    assert.equal(reports.length, count, file)
  }
})

void test('damage that the original had is restored and reported', async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/pub?topic=orders', 'one')
  await nsqd.close()
  write(nsqd.options.dataPath, 'topics/orders/topic.json', 'garbage')
  const { bytes } = await backupOf(nsqd.options.dataPath)
  const { problems } = await restoreBackup(sourceOf(bytes), await temporaryFolder(t))
  assert.equal(problems[0]?.where, 'topics/orders/topic.json')
})

void test('a snapshot has both parts of a segment that is split just before its size is noted', (t) => {
  using folder = new TempFolder('snapshot')
  const [head, end] = ['topics/a/0000000000000001.log', 'topics/a/0000000000000009.log']
  const compactedHeader = `${'TSQB'.padEnd(35, '\0')}\x08`.padEnd(40, '\0')
  write(folder.path, head, 'head and end')
  const files = new NodeFiles()
  const split = (): number => {
    write(folder.path, end, compactedHeader)
    fs.truncateSync(folder.at(head), 4)
    return 4
  }
  t.mock.method(files, 'size', split, { times: 1 })
  using snapshot = Snapshot.take(folder.path, files)
  assert.ok(snapshot.files.some((file) => file.path === end))
})

void test('a backup fails if a batch is shortened meanwhile, but not for appends after old damage', async (t) => {
  const nsqd = await runNsqd(t)
  const { dataPath } = nsqd.options
  const file = `${dataPath}/topics/orders/0000000000000001.log`
  const backUpAfter = (change: () => unknown): Promise<unknown> => {
    fs.utimesSync(file, 0, 0)
    return backUp(dataPath, async (chunks) => {
      await change()
      await collect(chunks)
    })
  }
  const shorten = (): void => {
    const content = fs.readFileSync(file)
    // The batch's length and count.
    for (const at of [8, 12]) content.writeUInt32BE(content.readUInt32BE(at) / 2, at)
    fs.writeFileSync(file, content, { flag: 'r+' })
  }
  await post(nsqd, '/mpub?topic=orders', 'one\ntwo')
  await assert.rejects(backUpAfter(shorten), /during the backup.*try again/)
  await assert.doesNotReject(backUpAfter(() => post(nsqd, '/pub?topic=orders', 'three')))
})

void test('a backup fails if compaction has appended copies and invalidated their originals meanwhile', async (t) => {
  const nsqd = await runNsqd(t)
  const { dataPath } = nsqd.options
  const file = `${dataPath}/topics/orders/0000000000000001.log`
  await post(nsqd, '/pub?topic=orders', 'one')
  const copy = fs.readFileSync(file)
  // The flag of a compacted batch, and the checksum that covers it.
  copy[35]! |= 8
  copy.writeUInt32BE(crc32c(copy, 8, copy.length), 4)
  fs.utimesSync(file, 0, 0)
  const backup = backUp(dataPath, async (chunks) => {
    fs.appendFileSync(file, copy)
    fs.writeFileSync(file, '-', { flag: 'r+' })
    await collect(chunks)
  })
  await assert.rejects(backup, /during the backup.*try again/)
})

void test('a snapshot starts again if a segment is cut after the checkpoints were read', (t) => {
  using folder = new TempFolder('snapshot')
  const [segment, letters] = ['topics/a/0000000000000001.log', 'topics/a.dead/0000000000000001.log']
  write(folder.path, segment, 'kept and failed')
  write(folder.path, 'topics/a.dead/topic.json', '')
  const files = new NodeFiles()
  const deadLetter = (): number => {
    write(folder.path, letters, 'failed')
    fs.truncateSync(folder.at(segment), 4)
    return 4
  }
  t.mock.method(files, 'size', deadLetter, { times: 1 })
  using snapshot = Snapshot.take(folder.path, files)
  assert.ok(snapshot.files.some((file) => file.path === letters))
})
