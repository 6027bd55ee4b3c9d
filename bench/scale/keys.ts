// Measures the key scheduler with a large backlog: node bench/dist/scale/keys.js --help

import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import {
  anonymousBytes,
  batch,
  Client,
  cpuMicrosBetween,
  NsqdProcess,
  Random,
  readCpu,
  until,
} from '@tsq/testing'

import { nsqdCommand } from '../bundle.ts'
import { Subscription } from '../generators/subscription.ts'
import { median } from '../metrics.ts'

const TOPIC = 'keys'
const CHANNEL = 'work'
const KEYS = 1_000
const BODY_BYTES = 200
const KEY_AT = '{"k":"'.length
const KEY_DIGITS = 8
const BATCH = 500
const TIME_LIMIT = { timeoutMs: 300_000 }

type Layout = (index: number, count: number, random: Random) => number

const LAYOUTS: Readonly<Record<string, Layout>> = {
  one: () => 0,
  interleaved: (index) => index % KEYS,
  contiguous: (index, count) => Math.floor((index * KEYS) / count),
  random: (_index, _count, random) => random.below(KEYS),
  distinct: (index) => index,
}

const { values: given } = parseArgs({
  options: {
    messages: { type: 'string', default: '5000000' },
    only: { type: 'string', default: Object.keys(LAYOUTS).join() },
    settings: { type: 'string', default: 'fair_by,order_by' },
    repeats: { type: 'string', default: '1' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})

const HELP = `Usage: node bench/dist/scale/keys.js [--messages 5000000] [--only ${given.only}]
    [--settings fair_by,order_by] [--repeats 1]

Publishes a backlog of ${BODY_BYTES}-byte messages and drains it with 2 connections at RDY 2500. The keys are one, ${KEYS} in three
layouts, or all distinct. Each repeat begins with a channel without settings, and the ratios and the memory are relative to that.
`

interface Reading {
  readonly publishMicros: number
  readonly bytes: number
  /** From the publish of a new key to its delivery. Only behind one key. */
  readonly newKeyMs: number
  readonly perSecond: number
  readonly drainMicros: number
}

function bodyOf(key: number): string {
  return (
    `{"k":"${String(key).padStart(KEY_DIGITS, '0')}","pad":"`.padEnd(BODY_BYTES - 2, 'x') + '"}'
  )
}

async function publish(client: Client, count: number, layout: Layout): Promise<void> {
  const random = new Random(1)
  const bytes = batch(Array.from({ length: BATCH }, () => bodyOf(0)))
  const first = bytes.indexOf('{') + KEY_AT
  for (let from = 0; from < count; from += BATCH) {
    for (let i = 0; i < BATCH; i++) {
      const key = String(layout(from + i, count, random)).padStart(KEY_DIGITS, '0')
      bytes.write(key, first + i * (BODY_BYTES + 4), 'latin1')
    }
    const response = await client.request(`MPUB ${TOPIC}`, bytes)
    if (response !== 'OK') throw new Error(`MPUB failed: ${response}`)
  }
}

/** A consumer that takes a millisecond for a message connects, and a message with a new key is published. */
async function timeNewKey(nsqd: NsqdProcess, publisher: Client): Promise<number> {
  using consumer = await Client.open(nsqd.tcpAddress)
  const body = bodyOf(1)
  let deliveredAt = 0
  consumer.onMessage = (message) => {
    if (message.text === body) deliveredAt = performance.now()
    if (deliveredAt === 0) setTimeout(() => consumer.finish(message), 1)
  }
  await consumer.subscribe(TOPIC, CHANNEL, 10)
  const publishedAt = performance.now()
  await publisher.publish(TOPIC, body)
  await until('the new key is delivered', () => deliveredAt > 0, TIME_LIMIT)
  await sleep(10)
  return deliveredAt - publishedAt
}

/** Returns the messages per second. */
async function drain(nsqd: NsqdProcess, count: number): Promise<number> {
  let left = count
  let failure: string | undefined
  let endedAt = 0
  const recorder = {
    onReadBegin: (): void => undefined,
    onBody: (): void => {
      if (--left === 0) endedAt = performance.now()
    },
    onFailure: (reason: string): void => void (failure = reason),
  }
  const options = { port: nsqd.tcpPort, topic: TOPIC, channel: CHANNEL, bodyBytes: BODY_BYTES }
  const consumers = [1, 2].map(() => new Subscription({ ...options, readyCount: 2_500 }, recorder))
  await Promise.all(consumers.map(({ isUp }) => isUp))
  const startedAt = performance.now()
  for (const consumer of consumers) consumer.start()
  await until('the backlog is delivered', () => left <= 0 || failure !== undefined, TIME_LIMIT)
  if (failure !== undefined) throw new Error(failure)
  await nsqd.drained(TOPIC, CHANNEL)
  for (const consumer of consumers) consumer.close()
  if (left < 0) throw new Error(`${-left} messages were delivered twice`)
  return (1_000 * count) / (endedAt - startedAt)
}

async function measure(count: number, layout: string, setting?: string): Promise<Reading> {
  await using nsqd = new NsqdProcess({
    command: nsqdCommand(),
    flags: ['--ack-after=write'],
    killsOnDispose: true,
  })
  await nsqd.listening()
  await nsqd.createTopic(TOPIC, CHANNEL)
  if (setting !== undefined) await nsqd.configureTopic(TOPIC, { [setting]: 'json:/k' })
  using publisher = await Client.open(nsqd.tcpAddress)
  const microsSince = (before: ReturnType<typeof readCpu>): number =>
    (cpuMicrosBetween(before, readCpu(nsqd.pid)) ?? NaN) / count
  let before = readCpu(nsqd.pid)
  await publish(publisher, count, LAYOUTS[layout]!)
  const isOneKey = layout === 'one' && setting !== undefined
  const newKeyMs = isOneKey ? await timeNewKey(nsqd, publisher) : NaN
  const publishMicros = microsSince(before)
  const bytes = (anonymousBytes(nsqd.pid) ?? NaN) / count
  // One key in order advances one message per round trip.
  if (isOneKey && setting === 'order_by') {
    return { publishMicros, bytes, newKeyMs, perSecond: NaN, drainMicros: NaN }
  }
  await until('nothing is in flight', async () => (await stats(nsqd)).in_flight_count === 0)
  const { depth } = await stats(nsqd)
  before = readCpu(nsqd.pid)
  const perSecond = await drain(nsqd, depth)
  return { publishMicros, bytes, newKeyMs, perSecond, drainMicros: microsSince(before) }
}

async function stats(nsqd: NsqdProcess): Promise<{ depth: number; in_flight_count: number }> {
  return (await nsqd.channel(TOPIC, CHANNEL))!
}

function cell(values: readonly number[], digits: number): string {
  const value = median(values) ?? NaN
  return Number.isNaN(value) ? '' : value.toFixed(digits)
}

async function main(): Promise<void> {
  const count = Math.ceil(Number(given.messages) / BATCH) * BATCH
  const layouts = given.only.split(',')
  if (given.help || !(count > 0) || !layouts.every((name) => name in LAYOUTS)) {
    process.stdout.write(HELP)
    process.exitCode = given.help ? 0 : 2
    return
  }
  const rows = new Map<string, { own: Reading; plain: Reading }[]>()
  for (let repeat = 0; repeat < Number(given.repeats); repeat++) {
    const plain = await measure(count, 'interleaved')
    const add = (name: string, own: Reading): void =>
      void rows.set(name, [...(rows.get(name) ?? []), { own, plain }])
    add('none | ', plain)
    for (const setting of given.settings.split(',')) {
      for (const name of layouts) add(`${setting} | ${name}`, await measure(count, name, setting))
    }
  }
  const lines = [
    '| Setting | Keys | Publish, CPU µs/msg | Extra bytes/msg | New key, ms | Drain, 1,000 msg/s | Ratio | Drain, CPU µs/msg |',
    `|${' --- |'.repeat(8)}`,
  ]
  for (const [name, runs] of rows) {
    const of = (value: (own: Reading, plain: Reading) => number, digits: number): string =>
      cell(
        runs.map(({ own, plain }) => value(own, plain)),
        digits,
      )
    const cells = [
      of((own) => own.publishMicros, 2),
      of((own, plain) => own.bytes - plain.bytes, 1),
      of((own) => own.newKeyMs, 0),
      of((own) => own.perSecond / 1_000, 0),
      of((own, plain) => own.perSecond / plain.perSecond, 2),
      of((own) => own.drainMicros, 2),
    ]
    lines.push(`| ${name} | ${cells.join(' | ')} |`)
  }
  process.stdout.write(`${lines.join('\n')}\n`)
}

await main()
