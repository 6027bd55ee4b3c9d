// node e2e/dist/crash/beside.js <nsqd> [--kills 20] [--seed N]
//
// Kills our nsqd and another one, such as NSQ's, under the same load, and counts the lost and duplicated messages.

import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { Consumer, Producer } from '@tsq/client'
import { DaemonProcess, Random, SEED, TempFolder } from '@tsq/testing'

import { NsqdProcess } from './nsqd-process.ts'

const TOPIC = 'orders'
const BATCH = 20
const CONSUMED_EVERY_MS = 1
const QUIET_MS = 3_000

interface Row {
  readonly name: string
  readonly start: (dataPath: string) => DaemonProcess
}

/** The outcome of each message, by number. */
class Tally {
  readonly #acknowledged: boolean[] = []
  readonly #arrivals: number[] = []
  #next = 0
  arrivedAt = 0

  /** Numbers that were never sent. */
  take(count: number): number[] {
    const numbers = Array.from({ length: count }, (_, i) => this.#next + i)
    this.#next += count
    return numbers
  }

  acknowledge(numbers: readonly number[]): void {
    for (const number of numbers) this.#acknowledged[number] = true
  }

  arrive(number: number): void {
    this.#arrivals[number] = (this.#arrivals[number] ?? 0) + 1
    this.arrivedAt = performance.now()
  }

  counts(): readonly number[] {
    const acknowledged = this.#acknowledged.flatMap((isIt, number) => (isIt ? [number] : []))
    return [
      acknowledged.length,
      acknowledged.filter((number) => this.#arrivals[number] === undefined).length,
      this.#arrivals.filter((count) => count > 1).length,
    ]
  }
}

/** Publishes as fast as acknowledgements arrive, until nsqd is killed. */
async function publish(nsqd: DaemonProcess, tally: Tally): Promise<void> {
  const producer = new Producer({ nsqd: nsqd.tcpAddress, queueTimeoutMs: 1_000 })
  producer.on('error', () => undefined)
  try {
    while (nsqd.isRunning) {
      const numbers = tally.take(BATCH)
      await producer.publishMany(TOPIC, numbers.map(String))
      tally.acknowledge(numbers)
    }
  } catch {
    // These were never acknowledged.
  } finally {
    await producer.close().catch(() => undefined)
  }
}

function consume(nsqd: DaemonProcess, tally: Tally, pauseMs: number): Consumer {
  const consumer = new Consumer({
    topic: TOPIC,
    channel: 'billing',
    nsqd: [nsqd.tcpAddress],
    maxInFlight: 50,
    closeTimeoutMs: 100,
  })
  consumer.on('error', () => undefined)
  consumer.run(async (message) => {
    tally.arrive(Number(message.body.toString()))
    if (pauseMs > 0) await sleep(pauseMs)
  })
  return consumer
}

async function measure({ start }: Row, kills: number, seed: number): Promise<readonly number[]> {
  using folder = new TempFolder('beside')
  const random = new Random(seed)
  const tally = new Tally()
  for (let round = 0; round < kills; round++) {
    await using nsqd = start(folder.path)
    await nsqd.listening()
    const consumer = consume(nsqd, tally, CONSUMED_EVERY_MS)
    const publishing = publish(nsqd, tally)
    await sleep(300 + random.below(700))
    await nsqd.end('SIGKILL')
    await publishing
    await consumer.close()
  }
  await using nsqd = start(folder.path)
  await nsqd.listening()
  tally.arrivedAt = performance.now()
  const consumer = consume(nsqd, tally, 0)
  while (performance.now() - tally.arrivedAt < QUIET_MS) await sleep(100)
  await consumer.close()
  return tally.counts()
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    kills: { type: 'string', default: '20' },
    seed: { type: 'string', default: String(SEED) },
  },
})
const [other] = positionals
if (other === undefined) {
  process.stderr.write('usage: node e2e/dist/crash/beside.js <nsqd> [--kills 20] [--seed N]\n')
  process.exit(2)
}

const startOther =
  (...flags: readonly string[]) =>
  (dataPath: string): DaemonProcess =>
    new DaemonProcess([
      other,
      `--data-path=${dataPath}`,
      '--tcp-address=127.0.0.1:0',
      '--http-address=127.0.0.1:0',
      ...flags,
    ])

const rows: readonly Row[] = [
  { name: 'ours', start: (dataPath) => new NsqdProcess(dataPath) },
  { name: 'the other', start: startOther() },
  { name: 'the other, --mem-queue-size=0', start: startOther('--mem-queue-size=0') },
]
const [kills, seed] = [Number(values.kills), Number(values.seed)]
process.stdout.write(`${kills} kills each, seed ${seed}\n`)
const headings = ['acknowledged', 'lost', 'came twice']
process.stdout.write(`${' '.repeat(32)}${headings.map((text) => text.padStart(14)).join('')}\n`)
for (const row of rows) {
  const counts = await measure(row, kills, seed)
  const cells = counts.map((count) => count.toLocaleString('en-US').padStart(14))
  process.stdout.write(`${row.name.padEnd(32)}${cells.join('')}\n`)
}
