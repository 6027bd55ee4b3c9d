import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import { describe, it, type TestContext } from 'node:test'

import {
  BATCH_HEADER_BYTES,
  Broker,
  BROKER_DEFAULTS,
  emptyBatchHeader,
  ManualClock,
  PADDING_BYTE,
  readBatchHeader,
  writeBatchHeader,
  SILENT_LOGGER,
} from '@tsq/broker'
import { Client, until } from '@tsq/testing'

import { checkDataPath, type DataPathReport, describeDataPath, Nsqd } from '../../../src/index.ts'
import { NodeFiles } from '../../../src/system/node-files.ts'
import { post } from '../../support/http.ts'
import { runNsqd, temporaryFolder } from '../../support/nsqd.ts'

const MESSAGES = 40

/** A data path with a topic of several segments and a channel that has not finished most of them. */
async function writeDataPath(t: TestContext): Promise<string> {
  const dataPath = await temporaryFolder(t)
  const nsqd = await runNsqd(t, { dataPath, maxBytesPerFile: 4_096 })
  await post(nsqd, '/topic/create?topic=none')
  await post(nsqd, '/topic/create?topic=Orders')
  await post(nsqd, '/channel/create?topic=Orders&channel=billing')
  await post(nsqd, '/channel/create?topic=Orders&channel=audit')
  for (let i = 0; i < MESSAGES; i++) await post(nsqd, '/pub?topic=Orders', 'x'.repeat(500))
  await post(nsqd, '/pub?topic=Orders&defer=3600000', 'later')
  await post(nsqd, '/channel/pause?topic=Orders&channel=audit')
  const client = await Client.open(nsqd.tcpAddress)
  await client.subscribe('Orders', 'billing', 10)
  const taken = await client.take(10)
  // The first stays unfinished, so that its segment stays.
  for (const message of taken.slice(1)) client.finish(message)
  client.send('RDY 0\n')
  const billing = nsqd.broker.find('Orders')!.channels.get('billing' as never)!
  await until('the FINs', () => billing.stats().inFlightCount <= 10)
  client.close()
  await until('the end of the connection', () => billing.subscribers.length === 0)
  await nsqd.close()
  return dataPath
}

function folderOf(dataPath: string): string {
  return path.join(dataPath, 'topics', '%4frders')
}

function segmentsOf(dataPath: string): string[] {
  const names = fs.readdirSync(folderOf(dataPath)).filter((name) => name.endsWith('.log'))
  return names.toSorted().map((name) => path.join(folderOf(dataPath), name))
}

/** Everything under a folder but sockets, as one hash. */
function fingerprint(folder: string): string {
  const hash = createHash('sha256')
  for (const name of fs.readdirSync(folder, { recursive: true, encoding: 'utf8' }).toSorted()) {
    const file = path.join(folder, name)
    if (!fs.statSync(file).isFile()) continue
    hash.update(name).update(fs.readFileSync(file))
  }
  return hash.digest('hex')
}

function flipByte(file: string, at: number): void {
  const content = fs.readFileSync(file)
  content[at]! ^= 0xff
  fs.writeFileSync(file, content)
}

/** Returns the problems that a check reports, and asserts that it changes nothing. */
async function problemsOf(dataPath: string): Promise<string[]> {
  const before = fingerprint(dataPath)
  const { findings } = await checkDataPath(dataPath)
  assert.equal(fingerprint(dataPath), before)
  return findings
    .filter(({ severity }) => severity === 'problem')
    .map(({ where, text }) => `${path.basename(where)} ${text}`)
}

describe('a check of a data path', () => {
  it('accepts a compacted log, and the files of an interrupted merge', async (t) => {
    const dataPath = await writeDataPath(t)
    const second = segmentsOf(dataPath)[1]!
    const content = fs.readFileSync(second)
    const clock = new ManualClock(Date.now())
    const broker = new Broker(
      { ...BROKER_DEFAULTS, ackAfter: 'write', dataPath, nodeId: 1, maxBytesPerFile: 8_192 },
      { files: new NodeFiles(), clock, random: () => 0, logger: SILENT_LOGGER },
    )
    const topic = broker.find('Orders')!
    topic.deleteChannel('billing' as never)
    const dropped = Array.from({ length: MESSAGES }, (_, i) => i + 1).filter((one) => one % 8 !== 1)
    topic.channel('audit' as never).own.admin.take(dropped, false)
    await until('the merge', () => {
      clock.advance(1_000)
      clock.run()
      return !fs.existsSync(second)
    })
    await broker.close()
    const clean = await checkDataPath(dataPath)
    assert.deepEqual(clean.findings, [])
    assert.deepEqual([clean.messages, clean.topics[0]!.channels[0]!.owed], [6, 6])

    fs.writeFileSync(second, content)
    fs.writeFileSync(`${second}.compacting`, 'draft')
    const { findings, topics } = await checkDataPath(dataPath)
    assert.deepEqual(topics, clean.topics)
    assert.deepEqual(
      findings.map(({ severity }) => severity),
      ['note', 'note'],
    )
  })

  it('reports files from a newer version, which also prevent startup', async (t) => {
    const dataPath = await writeDataPath(t)
    const file = path.join(folderOf(dataPath), 'topic.json')
    const { crc: _, ...state } = JSON.parse(fs.readFileSync(file, 'utf8')) as { crc: number }
    fs.writeFileSync(file, JSON.stringify({ ...state, version: 4 }))
    fs.writeFileSync(path.join(folderOf(dataPath), 'settings.json'), '{')
    const newer = 'was written by a newer tsq (format 4, this version supports up to 3)'
    const [first, second] = await problemsOf(dataPath)
    assert.equal(first, `topic.json ${newer}: on startup, nsqd exits with an error`)
    assert.equal(
      second,
      'settings.json is damaged: on startup, nsqd discards nothing from this topic until retain_for is set again',
    )
    await assert.rejects(Nsqd.start({ dataPath }), {
      message: `failed to open data-path: topic Orders ${newer}`,
    })
  })

  it('finds no problems after a graceful shutdown, and counts messages', async (t) => {
    const dataPath = await writeDataPath(t)
    assert.deepEqual(await problemsOf(dataPath), [])
    const seen: number[] = []
    const report: DataPathReport = await checkDataPath(dataPath, ({ doneBytes }) =>
      seen.push(doneBytes),
    )
    assert.deepEqual(report.findings, [])
    assert.equal(report.isMarkedRunning, false)
    assert.equal(report.messages, MESSAGES + 1)
    const [orders, none] = report.topics
    assert.equal(none!.messages, 0)
    assert.equal(orders!.name, 'Orders')
    assert.ok(orders!.segments > 3)
    assert.equal(seen.at(-1), report.bytes)
    const [audit, billing] = orders!.channels
    assert.deepEqual(
      { name: audit!.name, isPaused: audit!.isPaused, owed: audit!.owed },
      { name: 'audit', isPaused: true, owed: MESSAGES + 1 },
    )
    assert.equal(billing!.deferred, 1)
    const nsqd = await Nsqd.start({ dataPath, tcpAddress: '127.0.0.1:0', httpAddress: '' })
    const stats = nsqd.broker
      .find('Orders')!
      .channels.get('billing' as never)!
      .stats()
    await nsqd.close()
    assert.equal(billing!.owed, stats.depth + stats.deferredCount)
    assert.deepEqual((await describeDataPath(dataPath)).topics[0], report.topics[0])
  })

  it('reports a damaged batch, and that startup skips it', async (t) => {
    const dataPath = await writeDataPath(t)
    const [first, second] = segmentsOf(dataPath)
    flipByte(second!, 100)
    flipByte(first!, fs.statSync(first!).size - 1)
    const problems = await problemsOf(dataPath)
    assert.equal(problems.length, 3)
    assert.match(
      problems[0]!,
      /\.log bytes \d+-\d+ contain no valid batch: on startup, nsqd skips them/,
    )
    assert.match(problems[1]!, /\.index does not match its segment/)
    assert.match(
      problems[2]!,
      /\.log bytes 0-\d+ contain no valid batch: on startup, nsqd skips them/,
    )
  })

  it('reports a sealed segment that has less than its index lists', async (t) => {
    const dataPath = await writeDataPath(t)
    const [, padded, truncated] = segmentsOf(dataPath)
    const content = fs.readFileSync(padded!)
    const header = emptyBatchHeader()
    readBatchHeader(content, 0, header)
    const batchBytes = BATCH_HEADER_BYTES + header.framesBytes
    fs.writeFileSync(padded!, content.fill(PADDING_BYTE, batchBytes))
    fs.truncateSync(truncated!, batchBytes)
    const text = `lacks bytes ${batchBytes}-${content.length}, which its index lists: on startup, nsqd skips them`
    assert.deepEqual(
      await problemsOf(dataPath),
      [padded!, truncated!].map((file) => `${path.basename(file)} ${text}`),
    )
  })

  it('reports a torn tail, and that startup truncates it', async (t) => {
    const dataPath = await writeDataPath(t)
    const last = segmentsOf(dataPath).at(-1)!
    fs.truncateSync(last, fs.statSync(last).size - 1)
    const problems = await problemsOf(dataPath)
    assert.match(problems[0]!, /contain no valid batch: on startup, nsqd truncates them/)
  })

  it('accepts a torn tail after a kill', async (t) => {
    const dataPath = await writeDataPath(t)
    const last = segmentsOf(dataPath).at(-1)!
    fs.truncateSync(last, fs.statSync(last).size - 1)
    fs.rmSync(last.replace(/log$/, 'index'), { force: true })
    fs.writeFileSync(path.join(dataPath, 'topics', '.running'), '')
    const { findings } = await checkDataPath(dataPath)
    const torn = findings.find(({ text }) => text.endsWith('nsqd truncates them'))
    assert.equal(torn?.severity, 'note')
  })

  it('rejects a directory that is not a data path', async (t) => {
    const folder = await temporaryFolder(t)
    const message = /is not an nsqd data path: it has no topics directory$/
    await assert.rejects(checkDataPath(folder), { message })
    await assert.rejects(describeDataPath(folder), { message })
    await (await runNsqd(t, { dataPath: folder })).close()
    assert.deepEqual((await checkDataPath(folder)).topics, [])
  })

  it('names the data paths inside a directory that is none', async (t) => {
    const folder = await temporaryFolder(t)
    fs.mkdirSync(path.join(folder, 'nsqd-1/topics'), { recursive: true })
    await assert.rejects(checkDataPath(folder), { message: /; did you mean \S+nsqd-1\?$/ })
  })

  it('accepts messages with headers, and reports broken headers', async (t) => {
    const dataPath = await temporaryFolder(t)
    const nsqd = await runNsqd(t, { dataPath })
    await post(nsqd, '/pub?topic=Orders&ttl=1d', 'body')
    await nsqd.close()
    assert.deepEqual(await problemsOf(dataPath), [])
    const state = path.join(folderOf(dataPath), 'topic.json')
    const { crc: _, ...fields } = JSON.parse(fs.readFileSync(state, 'utf8')) as { crc: number }
    fs.writeFileSync(state, JSON.stringify({ ...fields, version: 1 }))
    assert.deepEqual(await problemsOf(dataPath), [
      'topic.json declares format 1, but the log has messages with headers',
    ])
    fs.writeFileSync(state, JSON.stringify(fields))
    const [segment] = segmentsOf(dataPath)
    const bytes = fs.readFileSync(segment!)
    const header = emptyBatchHeader()
    readBatchHeader(bytes, 0, header)
    bytes.write('"', bytes.indexOf('ttl'), 'latin1')
    writeBatchHeader(bytes, 0, bytes.subarray(BATCH_HEADER_BYTES), header, 0)
    fs.writeFileSync(segment!, bytes)
    assert.match((await problemsOf(dataPath)).join(), /\.log message 1 has broken headers$/)
  })

  it('reports damaged states and checkpoints', async (t) => {
    const dataPath = await writeDataPath(t)
    fs.writeFileSync(path.join(folderOf(dataPath), 'topic.json'), '{')
    flipByte(path.join(folderOf(dataPath), 'billing.channel'), 20)
    const problems = await problemsOf(dataPath)
    assert.ok(
      problems.includes('topic.json is damaged: on startup, nsqd leaves the topic unpaused'),
    )
    assert.ok(
      problems.includes(
        'channel billing has a damaged checkpoint: on startup, nsqd restarts it at the oldest message',
      ),
    )
  })

  it('reports a missing checkpoint', async (t) => {
    const dataPath = await writeDataPath(t)
    fs.rmSync(path.join(folderOf(dataPath), 'billing.channel'))
    assert.deepEqual(await problemsOf(dataPath), [
      'channel billing has no checkpoint: on startup, nsqd restarts it at the oldest message',
    ])
  })

  it('reports pending messages that are in no segment', async (t) => {
    const dataPath = await writeDataPath(t)
    fs.rmSync(segmentsOf(dataPath)[0]!)
    const problems = await problemsOf(dataPath)
    assert.ok(
      problems.some((problem) =>
        /^channel billing has \d+ pending messages that are missing/.test(problem),
      ),
    )
  })

  it('notes leftovers that startup removes', async (t) => {
    const dataPath = await writeDataPath(t)
    fs.mkdirSync(path.join(dataPath, 'topics', '+new-x'))
    fs.writeFileSync(path.join(dataPath, 'topics', '.running'), '1\n')
    const { findings, isMarkedRunning } = await checkDataPath(dataPath)
    assert.equal(isMarkedRunning, true)
    assert.deepEqual(
      findings.map(({ severity, where }) => [severity, where]),
      [
        ['note', 'topics/.running'],
        ['note', 'topics/+new-x'],
      ],
    )
  })

  it('refuses while an nsqd runs there', async (t) => {
    const nsqd = await runNsqd(t)
    await assert.rejects(checkDataPath(nsqd.options.dataPath), /is in use by another instance/)
    assert.equal((await describeDataPath(nsqd.options.dataPath)).isMarkedRunning, true)
  })
})
