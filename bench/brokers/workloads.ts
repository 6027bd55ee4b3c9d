import { setTimeout as sleep } from 'node:timers/promises'

import { until } from '@tsq/testing'

import { quantile } from '../metrics.ts'
import { IN_FLIGHT, type Queue } from './broker.ts'

const BODY_BYTES = 200
const WARM_UP_SECONDS = 1
const PER_SECOND = 1_000
const DONE = { timeoutMs: 120_000, everyMs: 5 }

export interface Reading {
  /** Publishes per second, each waiting for the previous acknowledgement. */
  readonly one: number
  /** The same with up to 1,000 publishes pipelined. */
  readonly many: number
  /** Messages consumed and finished per second. */
  readonly consumed: number
  /** From the publish to the handler, at 1,000 messages a second. */
  readonly p50Ms: number
  readonly p99Ms: number
}

/** Keeps the given number of publishes in flight. */
export async function publish(
  queue: Queue,
  together: number,
  seconds: number,
): Promise<{ readonly count: number; readonly rate: number }> {
  const body = Buffer.alloc(BODY_BYTES)
  const startMs = performance.now()
  const endMs = startMs + seconds * 1_000
  let count = 0
  const produce = async (): Promise<void> => {
    while (performance.now() < endMs) {
      await queue.publish(body)
      count += 1
    }
  }
  await Promise.all(Array.from({ length: together }, produce))
  return { count, rate: (count * 1_000) / (performance.now() - startMs) }
}

export async function measure(queue: Queue, seconds: number): Promise<Reading> {
  const warmUp = await publish(queue, IN_FLIGHT, WARM_UP_SECONDS)
  const one = await publish(queue, 1, seconds)
  const many = await publish(queue, IN_FLIGHT, seconds)
  const waiting = warmUp.count + one.count + many.count
  const latencies: number[] = []
  let isTimed = false
  let received = 0
  let firstMs = 0
  let lastMs = 0
  await queue.consume((message) => {
    if (isTimed) latencies.push(performance.now() - message.readDoubleLE())
    if (received === 0) firstMs = performance.now()
    received += 1
    if (received === waiting) lastMs = performance.now()
  })
  await until('all is consumed', () => received >= waiting, DONE)
  const consumed = (waiting - 1) / ((lastMs - firstMs) / 1_000)

  isTimed = true
  const timed = PER_SECOND * seconds
  const startMs = performance.now()
  for (let sent = 0; sent < timed;) {
    const dueMs = startMs + (sent * 1_000) / PER_SECOND
    if (dueMs > performance.now()) {
      await sleep(1)
      continue
    }
    const stamped = Buffer.alloc(BODY_BYTES)
    stamped.writeDoubleLE(dueMs)
    void queue.publish(stamped)
    sent += 1
  }
  await until('all are delivered', () => latencies.length >= timed, DONE)
  const sorted = Float64Array.from(latencies).toSorted()
  return {
    one: one.rate,
    many: many.rate,
    consumed,
    p50Ms: quantile(sorted, 0.5)!,
    p99Ms: quantile(sorted, 0.99)!,
  }
}
