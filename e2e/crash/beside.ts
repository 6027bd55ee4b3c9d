// node e2e/dist/crash/beside.js <nsqd> [--kills 20] [--seed N]
//
// Kills our nsqd and another one, such as NSQ's, under the same load, and counts the lost and duplicated messages.

import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { Consumer, Producer } from '@tsq/client'
import { DeliveryChecker, NsqdProcess, parseNumber, Random, SEED, TempFolder } from '@tsq/testing'

const TOPIC = 'orders'
const CHANNEL = 'billing'
const BATCH = 20
const CONSUMED_EVERY_MS = 1
const QUIET_MS = 3_000

interface Row {
  readonly name: string
  readonly command?: readonly string[]
  readonly flags?: readonly string[]
}

/** Publishes as fast as acknowledgements arrive, until nsqd is killed. */
async function publish(nsqd: NsqdProcess, checker: DeliveryChecker): Promise<void> {
  const producer = new Producer({ nsqd: nsqd.tcpAddress, queueTimeoutMs: 1_000 })
  producer.on('error', () => undefined)
  try {
    while (nsqd.isRunning) {
      const numbers = Array.from({ length: BATCH }, () => checker.send(checker.count))
      await producer.publishMany(TOPIC, numbers.map(String))
      for (const number of numbers) checker.acknowledge(number)
    }
  } catch {
    // These were never acknowledged.
  } finally {
    await producer.close().catch(() => undefined)
  }
}

function consume(nsqd: NsqdProcess, checker: DeliveryChecker, pauseMs: number): Consumer {
  const consumer = new Consumer({
    topic: TOPIC,
    channel: CHANNEL,
    nsqd: [nsqd.tcpAddress],
    maxInFlight: 50,
    closeTimeoutMs: 100,
  })
  consumer.on('error', () => undefined)
  consumer.run(async (message) => {
    checker.deliver(CHANNEL, Number(message.body.toString()))
    if (pauseMs > 0) await sleep(pauseMs)
  })
  return consumer
}

async function measure(row: Row, kills: number, seed: number): Promise<readonly number[]> {
  using folder = new TempFolder('beside')
  const options = { ...row, dataPath: folder.path, killsOnDispose: true }
  const random = new Random(seed)
  const checker = new DeliveryChecker([CHANNEL])
  for (let round = 0; round < kills; round++) {
    await using nsqd = await NsqdProcess.start(options)
    const consumer = consume(nsqd, checker, CONSUMED_EVERY_MS)
    const publishing = publish(nsqd, checker)
    await sleep(300 + random.below(700))
    await nsqd.end('SIGKILL')
    await publishing
    await consumer.close()
  }
  await using nsqd = await NsqdProcess.start(options)
  const consumer = consume(nsqd, checker, 0)
  for (let seen = -1; seen < checker.deliveries; await sleep(QUIET_MS)) seen = checker.deliveries
  await consumer.close()
  return [checker.acknowledged, checker.missingCount(), checker.repeated(CHANNEL).length]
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

const rows: readonly Row[] = [
  { name: 'ours' },
  { name: 'the other', command: [other] },
  { name: 'the other, --mem-queue-size=0', command: [other], flags: ['--mem-queue-size=0'] },
]
const [kills, seed] = [parseNumber(values.kills), parseNumber(values.seed)]
process.stdout.write(`${kills} kills each, seed ${seed}\n`)
const headings = ['acknowledged', 'lost', 'came twice']
process.stdout.write(`${' '.repeat(32)}${headings.map((text) => text.padStart(14)).join('')}\n`)
for (const row of rows) {
  const counts = await measure(row, kills, seed)
  const cells = counts.map((count) => count.toLocaleString('en-US').padStart(14))
  process.stdout.write(`${row.name.padEnd(32)}${cells.join('')}\n`)
}
