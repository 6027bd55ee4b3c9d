import assert from 'node:assert/strict'
import fs from 'node:fs'
import path from 'node:path'
import { describe, it, type TestContext } from 'node:test'

import { Client, until } from '@tsq/testing'

import { checkDataPath, importDataPath, type Nsqd } from '../../../src/index.ts'
import {
  nsqMessage,
  type NsqMessage,
  nsqRecord,
  nsqRecords,
  range,
  type NsqTopicEntry,
  writeMetadata,
  writeQueue,
} from './nsq-data-path.ts'
import { NodeFiles } from '../../../src/system/node-files.ts'
import { post } from '../../support/http.ts'
import { runNsqd, temporaryFolder } from '../../support/nsqd.ts'

const OPTIONS = { nodeId: 5, maxBytesPerFile: 2_048 }

/** Names and contents of the files in a folder itself. */
function filesIn(folder: string): Map<string, string> {
  const files = fs.readdirSync(folder, { withFileTypes: true }).filter((entry) => entry.isFile())
  return new Map(
    files.map(({ name }) => [name, fs.readFileSync(path.join(folder, name), 'latin1')]),
  )
}

async function drain(nsqd: Nsqd, topic: string, channel: string): Promise<NsqMessage[]> {
  const client = await Client.open(nsqd.tcpAddress)
  await client.subscribe(topic, channel, 2_500)
  const own = nsqd.broker.find(topic)!.channels.get(channel as never)!
  await until(`${topic}/${channel} is empty`, () => own.stats().depth === 0)
  const count = own.stats().inFlightCount
  await until('the last message', () => client.messages.length === count)
  for (const message of client.messages) client.finish(message)
  await until('the FINs', () => own.stats().inFlightCount === 0)
  client.close()
  await until('the end of the connection', () => own.subscribers.length === 0)
  return client.messages.map(({ text, ...message }) => ({ body: text, ...message }))
}

/** The ids in their bodies, ascending. */
function idsOf(messages: readonly { readonly text: string }[]): number[] {
  return messages
    .map(({ text }) => (JSON.parse(text) as { id: number }).id)
    .toSorted((a, b) => a - b)
}

function bodies(messages: readonly NsqMessage[]): string[] {
  return messages.map(({ body }) => body).toSorted()
}

describe('an import from nsqd 1.x', () => {
  it('gives each channel its backlog in publish order, and the topic its own backlog', async (t) => {
    const dataPath = await temporaryFolder(t)
    writeMetadata(dataPath, [
      {
        name: 'Orders',
        channels: [{ name: 'billing' }, { name: 'audit', paused: true }, { name: 'idle' }],
      },
      { name: 'held', paused: true, channels: [{ name: 'c' }] },
      { name: 'lonely', channels: null },
    ])
    // billing has finished up to 30, audit up to 10 and some beyond: three messages are pending in no channel.
    const skipped = range(10, 60).filter((_, i) => i % 7 !== 3)
    writeQueue(dataPath, 'Orders:billing', { '000000.dat': nsqRecords(range(30, 60)) })
    writeQueue(dataPath, 'Orders:audit', {
      '000000.dat': nsqRecords(skipped.slice(0, 20)),
      '000001.dat': nsqRecords(skipped.slice(20)),
    })
    writeQueue(dataPath, 'Orders', { '000000.dat': nsqRecords(range(60, 75)) })
    writeQueue(dataPath, 'held', { '000000.dat': nsqRecords(range(100, 105)) })
    writeQueue(dataPath, 'held:c', { '000000.dat': nsqRecords(range(97, 100)) })
    writeQueue(dataPath, 'lonely', { '000000.dat': nsqRecords(range(200, 203)) })
    const before = filesIn(dataPath)
    const report = await importDataPath(dataPath, OPTIONS)
    assert.deepEqual(filesIn(dataPath), before)
    assert.deepEqual(
      report!.topics.map(({ name, messages }) => [name, messages]),
      [
        ['Orders', 62],
        ['held', 8],
        ['lonely', 3],
      ],
    )
    assert.deepEqual(report!.topics[0]!.channels, [
      { name: 'billing', pending: 45 },
      { name: 'audit', pending: skipped.length + 15 },
      { name: 'idle', pending: 15 },
    ])
    assert.deepEqual((await checkDataPath(dataPath)).findings, [])

    const nsqd = await runNsqd(t, { dataPath })
    const orders = nsqd.broker.find('Orders')!
    assert.ok(orders.channels.get('audit' as never)!.isPaused)
    orders.channels.get('audit' as never)!.setPaused(false)
    const billing = await drain(nsqd, 'Orders', 'billing')
    assert.deepEqual(
      billing.map(({ body, timestampNs }) => [body, timestampNs]),
      range(30, 75).map(({ body, timestampNs }) => [body, timestampNs]),
    )
    const audit = await drain(nsqd, 'Orders', 'audit')
    assert.deepEqual(bodies(audit), bodies([...skipped, ...range(60, 75)]))
    assert.ok(audit.every(({ attempts }) => attempts === 1))
    assert.deepEqual(bodies(await drain(nsqd, 'Orders', 'idle')), bodies(range(60, 75)))
    const held = nsqd.broker.find('held')!
    assert.ok(held.isPaused)
    assert.equal(held.stats().depth, 5)
    assert.deepEqual(bodies(await drain(nsqd, 'held', 'c')), bodies(range(97, 100)))
    held.setPaused(false)
    assert.deepEqual(bodies(await drain(nsqd, 'held', 'c')), bodies(range(100, 105)))
    nsqd.broker.find('lonely')!.channel('first' as never)
    assert.deepEqual(bodies(await drain(nsqd, 'lonely', 'first')), bodies(range(200, 203)))
  })

  it('runs once at startup, and preserves attempt counts', async (t) => {
    const dataPath = await temporaryFolder(t)
    writeMetadata(dataPath, [{ name: 't', channels: [{ name: 'a' }, { name: 'b' }] }])
    const redelivered = [nsqMessage(3, 2), nsqMessage(1, 1)]
    writeQueue(dataPath, 't:a', { '000000.dat': nsqRecords([...range(5, 9), ...redelivered]) })
    writeQueue(dataPath, 't:b', { '000000.dat': nsqRecords([nsqMessage(3, 4)]) })
    const first = await runNsqd(t, { dataPath })
    const messages = await drain(first, 't', 'a')
    const attempts = new Map(messages.map((message) => [message.body, message.attempts]))
    const fresh = range(5, 9).map(({ body }) => [body, 1] as const)
    assert.deepEqual(attempts, new Map([['body 1', 2], ['body 3', 3], ...fresh]))
    assert.equal((await drain(first, 't', 'b'))[0]!.attempts, 5)
    await first.close()
    const second = await runNsqd(t, { dataPath })
    assert.equal(
      second.broker
        .find('t')!
        .channels.get('a' as never)!
        .stats().depth,
      0,
    )
  })

  it('applies settings to the ids, keys and age of imported messages', async (t) => {
    const dataPath = await temporaryFolder(t)
    const now = BigInt(Date.now()) * 1_000_000n
    const messages = [
      // From 2023.
      { ...nsqMessage(1), body: '{"id":1,"key":"old"}' },
      { ...nsqMessage(2), body: '{"id":2,"key":"a"}', timestampNs: now },
      { ...nsqMessage(3), body: '{"id":3,"key":"a"}', timestampNs: now },
      { ...nsqMessage(4), body: '{"id":4,"key":"b"}', timestampNs: now },
    ]
    writeMetadata(dataPath, [{ name: 't', channels: [{ name: 'c' }] }])
    writeQueue(dataPath, 't:c', { '000000.dat': nsqRecords(messages) })
    const settings = { dedupe_by: 'json:/id', order_by: 'json:/key', ttl: '1h' }
    const nsqd = await runNsqd(t, { dataPath, topics: [{ match: '*', ...settings }] })
    // The first repeats what was imported.
    for (const body of ['{"id":4,"key":"c"}', '{"id":5,"key":"b"}']) {
      await post(nsqd, '/pub?topic=t', body)
    }
    const client = await Client.open(nsqd.tcpAddress)
    await client.subscribe('t', 'c', 10)
    const first = await client.take(2)
    assert.deepEqual(
      idsOf(first),
      [2, 4],
      'expired messages are skipped, and each key has one in flight',
    )
    for (const message of first) client.finish(message)
    assert.deepEqual(idsOf(await client.take(2)), [3, 5])
    assert.equal(nsqd.broker.find('t')!.stats().duplicateCount, 1)
    client.close()
  })

  it('starts at the read position, and includes files without metadata', async (t) => {
    const dataPath = await temporaryFolder(t)
    writeMetadata(dataPath, [{ name: 't', channels: [{ name: 'c' }, { name: 'd' }] }])
    const readTo = nsqRecords(range(10, 12)).length
    writeQueue(
      dataPath,
      't:c',
      {
        '000000.dat.bad': nsqRecords(range(0, 3)),
        '000001.dat': nsqRecords(range(5, 7)),
        '000002.dat': nsqRecords(range(10, 15)),
        '000003.dat': nsqRecords(range(15, 18)),
      },
      `6\n2,${readTo}\n3,10\n`,
    )
    writeQueue(dataPath, 't:d', { '000000.dat': nsqRecords(range(20, 22)) }, null)
    writeQueue(dataPath, 'orphan:x', { '000000.dat': nsqRecords(range(30, 31)) })
    await importDataPath(dataPath, OPTIONS)
    const nsqd = await runNsqd(t, { dataPath })
    assert.deepEqual(bodies(await drain(nsqd, 't', 'c')), bodies(range(12, 18)))
    assert.deepEqual(bodies(await drain(nsqd, 't', 'd')), bodies(range(20, 22)))
    assert.deepEqual(bodies(await drain(nsqd, 'orphan', 'x')), bodies(range(30, 31)))
  })

  it('leaves alone and names the files that NSQ has abandoned, unless it is to recover them', async (t) => {
    const dataPath = await temporaryFolder(t)
    writeMetadata(dataPath, [{ name: 't', channels: [{ name: 'c' }] }])
    const live = nsqRecords(range(3, 5))
    const files = {
      '000000.dat.bad': nsqRecords(range(0, 3)),
      '000007.dat': nsqRecords(range(5, 6)),
    }
    writeQueue(dataPath, 't:c', { ...files, '000001.dat': live }, `2\n1,0\n1,${live.length}\n`)
    writeQueue(dataPath, 't:deleted', files, null)
    writeQueue(dataPath, 'deleted', files, null)
    const report = (await importDataPath(dataPath, OPTIONS))!
    assert.deepEqual(
      report.topics.map(({ channels }) => channels),
      [[{ name: 'c', pending: 2 }]],
    )
    assert.deepEqual(report.leftOut, [])
    assert.deepEqual(
      report.leftAlone,
      ['deleted', 't:c', 't:deleted'].flatMap((base) =>
        Object.keys(files).map((suffix) => `${base}.diskqueue.${suffix}`),
      ),
    )
    const recovered = (await importDataPath(dataPath, { ...OPTIONS, recover: true }))!
    assert.deepEqual(recovered.leftAlone, [])
    const nsqd = await runNsqd(t, { dataPath })
    assert.deepEqual(bodies(await drain(nsqd, 't', 'c')), bodies(range(0, 6)))
    assert.equal((await drain(nsqd, 't', 'deleted')).length, 4)
    assert.equal(nsqd.broker.find('deleted')!.stats().depth, 4)
  })

  it('gives a large backlog with gaps a small checkpoint', async (t) => {
    const dataPath = await temporaryFolder(t)
    const all = range(0, 150_000)
    const some = all.filter((_, i) => i % 10 !== 3)
    writeQueue(dataPath, 't:all', { '000000.dat': nsqRecords(all) })
    // At a stop, NSQ appends the oldest messages, which it had in memory.
    writeQueue(dataPath, 't:some', {
      '000000.dat': nsqRecords([...some.slice(50), ...some.slice(0, 50)]),
    })
    await importDataPath(dataPath, { ...OPTIONS, maxBytesPerFile: 2 ** 30 })
    const folder = path.join(dataPath, 'topics', 't')
    assert.ok(fs.statSync(path.join(folder, 'some.channel')).size < some.length / 4)
    assert.deepEqual(
      fs.readdirSync(folder).filter((name) => name.endsWith('.tmp')),
      [],
    )
    const nsqd = await runNsqd(t, { dataPath })
    assert.equal(
      nsqd.broker
        .find('t')!
        .channel('some' as never)
        .stats().depth,
      some.length,
    )
    const client = await Client.open(nsqd.tcpAddress)
    await client.subscribe('t', 'all', 100)
    const first = await client.take(100)
    assert.deepEqual(
      first.map(({ text }) => text),
      all.slice(0, 100).map(({ body }) => body),
    )
    client.close()
  })

  it("keeps a key's order across the gaps of a backlog", async (t) => {
    const dataPath = await temporaryFolder(t)
    const all = Array.from({ length: 40 }, (_, id) => ({
      ...nsqMessage(id),
      body: JSON.stringify({ id, key: 'a' }),
    }))
    const some = all.filter((_, i) => i % 10 !== 3)
    writeQueue(dataPath, 't:all', { '000000.dat': nsqRecords(all) })
    writeQueue(dataPath, 't:some', { '000000.dat': nsqRecords(some.toReversed()) })
    const nsqd = await runNsqd(t, { dataPath, topics: [{ match: '*', order_by: 'json:/key' }] })
    const client = await Client.open(nsqd.tcpAddress)
    await client.subscribe('t', 'some', 10)
    for (const { body } of some) {
      const [message] = await client.take(1)
      assert.equal(message!.text, body)
      client.finish(message!)
    }
    client.close()
  })

  it('skips damage and reports where it is', async (t) => {
    const dataPath = await temporaryFolder(t)
    writeMetadata(dataPath, [{ name: 't', channels: [{ name: 'c' }] }])
    const good = nsqRecords(range(0, 10))
    const one = nsqRecord(nsqMessage(0)).length
    // A length too large for the file, a length that is wrong but fits, a zeroed range, a torn end.
    const content = Buffer.concat([good, nsqRecord(nsqMessage(10)).subarray(0, 20)])
    content.writeInt32BE(0x7fffffff, 2 * one)
    content.writeInt32BE(content.readInt32BE(5 * one) + 9, 5 * one)
    content.fill(0, 8 * one, 8 * one + 12)
    writeQueue(dataPath, 't:c', { '000000.dat': content })
    const report = await importDataPath(dataPath, OPTIONS)
    assert.deepEqual(
      report!.topics[0]!.unread.map(({ fromByte, toByte }) => [fromByte, toByte]),
      [
        [2 * one, 3 * one],
        [5 * one, 6 * one],
        [8 * one, 9 * one],
        [10 * one, 10 * one + 20],
      ],
    )
    const nsqd = await runNsqd(t, { dataPath })
    const left = range(0, 10).filter((_, i) => ![2, 5, 8].includes(i))
    assert.deepEqual(bodies(await drain(nsqd, 't', 'c')), bodies(left))
  })

  it('resumes after an interruption, and leaves existing topics alone', async (t) => {
    const dataPath = await temporaryFolder(t)
    const entries: NsqTopicEntry[] = ['a', 'b', 'c'].map((name) => ({
      name,
      channels: [{ name: 'ch' }],
    }))
    writeMetadata(dataPath, entries)
    for (const [i, { name }] of entries.entries()) {
      writeQueue(dataPath, `${name}:ch`, { '000000.dat': nsqRecords(range(i * 10, i * 10 + 3)) })
    }
    await importDataPath(dataPath, OPTIONS)
    // As if it had been killed while it wrote b.
    const topics = path.join(dataPath, 'topics')
    fs.rmSync(path.join(topics, '.imported'))
    fs.renameSync(path.join(topics, 'b'), path.join(topics, '+new-b'))
    fs.rmSync(path.join(topics, 'c', 'imported.json'))
    const report = await importDataPath(dataPath, OPTIONS)
    assert.deepEqual(
      report!.topics.map(({ name, messages }) => [name, messages]),
      [
        ['a', 3],
        ['b', 3],
      ],
    )
    assert.deepEqual(report!.leftOut, ['topic c already exists: its NSQ files were not imported'])
    assert.equal(await importDataPath(dataPath, OPTIONS), undefined)
    const nsqd = await runNsqd(t, { dataPath })
    assert.deepEqual(bodies(await drain(nsqd, 'b', 'ch')), bodies(range(10, 13)))
  })

  it('refuses metadata that it cannot read, without writing anything', async (t) => {
    const dataPath = await temporaryFolder(t)
    fs.writeFileSync(path.join(dataPath, 'nsqd.dat'), '')
    await assert.rejects(importDataPath(dataPath, OPTIONS), /failed to parse metadata in/)
    await assert.rejects(runNsqd(t, { dataPath }), /failed to parse metadata in/)
    assert.ok(!fs.existsSync(path.join(dataPath, 'topics')))
  })

  it('skips and reports ephemeral queues and files with invalid names', async (t) => {
    const dataPath = await temporaryFolder(t)
    writeMetadata(dataPath, [
      { name: 'x#ephemeral', channels: [] },
      { name: 'bad name', channels: null },
    ])
    writeQueue(dataPath, 'y#ephemeral:c', { '000000.dat': nsqRecords(range(0, 1)) })
    writeQueue(dataPath, 'odd name', { '000000.dat': nsqRecords(range(0, 1)) }, null)
    const report = await importDataPath(dataPath, OPTIONS)
    assert.deepEqual(report!.topics, [])
    assert.deepEqual(report!.leftOut, [
      'odd name.diskqueue.000000.dat was skipped: invalid topic or channel name',
      '"bad name" is not a valid topic name',
      'the queue of channel y#ephemeral/c was skipped: it is ephemeral',
    ])
  })
})

const MIB = 1024 * 1024
const large = (id: number) => nsqRecords([{ ...nsqMessage(id, 0), body: 'x'.repeat(MIB) }])

/** Topic b has two channels with 1 MiB each, of different messages. */
async function nsqPathWithFreeSpace(t: TestContext, freeBytes: number) {
  const dataPath = await temporaryFolder(t)
  writeQueue(dataPath, 'a', { '000000.dat': nsqRecords(range(0, 5)) })
  writeQueue(dataPath, 'b:one', { '000000.dat': large(10) })
  writeQueue(dataPath, 'b:two', { '000000.dat': large(11) })
  t.mock.method(NodeFiles.prototype, 'space', () => ({ freeBytes, totalBytes: 8 * MIB }))
  const topics = () =>
    fs.readdirSync(path.join(dataPath, 'topics')).filter((name) => name !== '.epoch')
  return { dataPath, topics }
}

describe('an import that does not fit', () => {
  it('is refused before anything is read, with both sizes', async (t) => {
    const { dataPath, topics } = await nsqPathWithFreeSpace(t, 1.5 * MIB)
    const importing = importDataPath(dataPath, OPTIONS, () => assert.fail('it has started'))
    await assert.rejects(
      importing,
      /the import needs at least 2(\.0)? MiB, but only 1.5 MiB is free/,
    )
    assert.deepEqual(topics(), [])
  })

  it('is undone when a topic turns out larger than its largest channel', async (t) => {
    const { dataPath, topics } = await nsqPathWithFreeSpace(t, 2.5 * MIB)
    await assert.rejects(importDataPath(dataPath, OPTIONS), /topic b needs at least 3/)
    assert.deepEqual(topics(), [])
  })

  it('is undone when the disk fills up meanwhile, keeps other topics, and can be repeated', async (t) => {
    const { dataPath, topics } = await nsqPathWithFreeSpace(t, 8 * MIB)
    fs.mkdirSync(path.join(dataPath, 'topics', 'own'), { recursive: true })
    const before = filesIn(dataPath)
    t.mock.method(NodeFiles.prototype, 'writev').mock.mockImplementationOnce(() => {
      throw Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' })
    }, 2)
    await assert.rejects(importDataPath(dataPath, OPTIONS), /not enough disk space.*ENOSPC/)
    assert.deepEqual(topics(), ['own'])
    assert.deepEqual(filesIn(dataPath), before)
    const report = await importDataPath(dataPath, OPTIONS)
    assert.deepEqual(
      report!.topics.map(({ messages }) => messages),
      [5, 2],
    )
  })
})
