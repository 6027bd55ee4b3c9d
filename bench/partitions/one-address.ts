// How fast one consumer drains a partitioned topic on three nodes: connected to all of them, and to only one.

import { parseArgs } from 'node:util'

import { Consumer, Producer } from '@tsq/client'
import { parseNumber } from '@tsq/testing'
import { ReplicatedCluster } from '@tsq/testing/cluster'

import { startMeter } from './costs.ts'
import { Invoices } from './invoices.ts'

const USAGE =
  'usage: one-address.js <nats-server> [--messages=200000] [--max-in-flight=600] [--runs=5]'
const TOPIC = 'invoices'
const SETTINGS = { partitions: 3, order_by: 'json:/customer' }
const BODY_BYTES = 200
const BATCH = 1_000
const STUCK_MS = 600_000

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    messages: { type: 'string', default: '200000' },
    'max-in-flight': { type: 'string', default: '600' },
    runs: { type: 'string', default: '5' },
  },
})
const [natsServer] = positionals
if (natsServer === undefined) {
  console.error(USAGE)
  process.exit(2)
}
const messages = parseNumber(values.messages)
const maxInFlight = parseNumber(values['max-in-flight'])
const runs = parseNumber(values.runs)

async function fill({ addresses }: ReplicatedCluster): Promise<void> {
  await using producer = new Producer({ nsqd: addresses[0]! })
  const invoices = new Invoices(BODY_BYTES)
  while (invoices.count < messages) {
    const length = Math.min(BATCH, messages - invoices.count)
    await producer.publishMany(
      TOPIC,
      Array.from({ length }, () => invoices.next().body),
    )
  }
}

/** Returns messages per second. */
async function drain(cluster: ReplicatedCluster, channel: string, nsqd: string[]): Promise<number> {
  const costsOf = await startMeter(cluster)
  await using consumer = new Consumer({ topic: TOPIC, channel, nsqd, maxInFlight })
  const received = new Set<string>()
  let deliveries = 0
  let startMs = 0
  let endMs = 0
  consumer.run(({ id }) => {
    if (++deliveries === 1) startMs = performance.now()
    if (received.add(id).size === messages) endMs = performance.now()
  })
  await cluster.until(`${channel} is drained`, () => endMs > 0, STUCK_MS)
  if (deliveries > messages)
    throw new Error(`${deliveries - messages} messages were delivered again`)
  const rate = (1_000 * messages) / (endMs - startMs)
  const { nsqdCpu } = await costsOf(messages)
  console.log(
    `${channel}: ${Math.round(rate)} messages/s, ${nsqdCpu.toFixed(1)} µs of nsqd CPU each`,
  )
  return rate
}

await using cluster = await ReplicatedCluster.start({ natsServer, hasLookupd: false })
const names = ['warm-up', ...Array.from({ length: runs }, (_, i) => String(i + 1))]
await cluster.createPartitioned(
  TOPIC,
  SETTINGS,
  names.flatMap((name) => [`direct-${name}`, `one-address-${name}`]),
)
await cluster.until(
  'each node leads one partition',
  async () => new Set(await cluster.leaders(TOPIC)).size === SETTINGS.partitions,
)
await fill(cluster)
const ratios: number[] = []
for (const name of names) {
  const direct = await drain(cluster, `direct-${name}`, cluster.addresses)
  ratios.push((await drain(cluster, `one-address-${name}`, cluster.addresses.slice(0, 1))) / direct)
}
const sorted = ratios
  .slice(1)
  .toSorted((a, b) => a - b)
  .map((ratio) => ratio.toFixed(2))
console.log(`one address reaches ${sorted[runs >> 1]} of direct (${sorted[0]} to ${sorted.at(-1)})`)
