// Compares one awaited, synced publish with Redis Streams:
// node bench/dist/brokers/synced.js --redis <file> [--rounds 40] [--seconds 0.25]
//
// A disk's speed drifts within seconds. So all servers keep running, and take many short turns. TMPDIR chooses the disk.

import { mkdirSync } from 'node:fs'
import { parseArgs } from 'node:util'

import { TempFolder } from '@tsq/testing'

import { median, quantile } from '../metrics.ts'
import type { Broker, Queue } from './broker.ts'
import { nsqd, OURS } from './nsqd.ts'
import { redisStreams } from './redis.ts'
import { publish } from './workloads.ts'

const WARM_UP_SECONDS = 4

const { values: given } = parseArgs({
  options: {
    redis: { type: 'string', default: 'redis-server' },
    /** The `nsqd.js` of another build, to measure too. */
    previous: { type: 'string' },
    rounds: { type: 'string', default: '40' },
    seconds: { type: 'string', default: '0.25' },
  },
})

const brokers: readonly Broker[] = [
  redisStreams(given.redis),
  nsqd('tsq', OURS, () => ['--ack-after=fsync']),
  nsqd('tsq --blocking-sync', OURS, () => ['--ack-after=fsync', '--blocking-sync']),
  ...(given.previous === undefined
    ? []
    : [nsqd('tsq, previous', given.previous, () => ['--ack-after=fsync'])]),
]

using folder = new TempFolder('synced')
const sides: { name: string; queue: Queue; rates: number[] }[] = []
try {
  for (const [i, broker] of brokers.entries()) {
    const dataPath = folder.at(String(i))
    mkdirSync(dataPath)
    const queue = await broker.start(dataPath, broker.flags('a power cut')!)
    sides.push({ name: broker.name, queue, rates: [] })
    await publish(queue, 1, WARM_UP_SECONDS)
  }
  for (let round = 0; round < Number(given.rounds); round++) {
    for (const { queue, rates } of round % 2 === 0 ? sides : sides.toReversed()) {
      rates.push((await publish(queue, 1, Number(given.seconds))).rate)
    }
  }
} finally {
  for (const { queue } of sides) await queue[Symbol.asyncDispose]()
}

for (const { name, rates } of sides) {
  const ratios = Float64Array.from(rates, (rate, i) => rate / sides[0]!.rates[i]!).toSorted()
  const [low, middle, high] = [0.25, 0.5, 0.75].map((share) => quantile(ratios, share)!.toFixed(2))
  const rate = Math.round(median(rates)!).toLocaleString('en-US')
  process.stdout.write(
    `${name}: ${rate} msg/s, ${middle} of Redis (quartiles ${low} and ${high})\n`,
  )
}
