// A publisher or a consumer of the soak, as a process of its own: node worker.js publish|consume <job as JSON>

import { setTimeout as sleep } from 'node:timers/promises'

import { Consumer, Producer } from '@tsq/client'

export interface PublishJob {
  readonly nsqd: string
  readonly topic: string
  /** Messages per second; 0 for unlimited. */
  readonly rate: number
}

export interface ConsumeJob {
  readonly nsqd: string
  readonly topic: string
  readonly channel: string
}

/** A process reports how many messages it has published or finished, and ends when its parent does. */
export type Report = number

const BODY = Buffer.alloc(200, 'm')
const BATCH = 200
const EVERY_MS = 20
/** The longest stall that a publisher catches up on, in ms. */
const MAX_LAG_MS = 1_000
/** One message in this many is deferred, by this long. */
const DEFERRED_EVERY = 50
const DEFERRED_MS = 5_000
/** One message in this many fails. */
const FAILS_EVERY = 200

let done = 0
setInterval(() => process.send?.(done satisfies Report), 100)
process.on('disconnect', () => process.exit())

async function publish({ nsqd, topic, rate }: PublishJob): Promise<void> {
  const producer = new Producer({ nsqd })
  const ending = new AbortController()
  process.once('message', () => ending.abort())
  const batch = Array.from({ length: BATCH }, () => BODY)
  let dueMs = performance.now()
  for (let round = 1; !ending.signal.aborted; round++) {
    if (round % DEFERRED_EVERY === 0) {
      await producer.publish(topic, BODY, { delayMs: DEFERRED_MS })
      done += 1
    }
    await producer.publishMany(topic, batch)
    done += BATCH
    if (rate === 0) continue
    dueMs = Math.max(dueMs, performance.now() - MAX_LAG_MS) + (BATCH / rate) * 1_000
    const earlyMs = dueMs - performance.now()
    if (earlyMs > EVERY_MS) await sleep(earlyMs)
  }
  await producer.close()
  process.send?.(done, () => process.exit())
}

function consume({ nsqd, topic, channel }: ConsumeJob): void {
  const consumer = new Consumer({ topic, channel, nsqd: [nsqd], maxInFlight: 1_000 })
  let count = 0
  consumer.run((message) => {
    count += 1
    if (count % FAILS_EVERY === 0) {
      message.requeue(100, { backoff: false })
      return
    }
    done += 1
  })
}

const [role, job = ''] = process.argv.slice(2)
if (role === 'publish') void publish(JSON.parse(job) as PublishJob)
else consume(JSON.parse(job) as ConsumeJob)
