// NATS routes a direct read to any replica, including one whose machine has failed: its route is dropped only after a minute.
// Reads are idempotent, so one that gets no response is sent again at once, and probably reaches another replica.

import type { Msg, NatsConnection } from '@nats-io/transport-node'

/** How long each attempt waits for its first response. */
const ATTEMPT_MS = [200, 200, 300, 500, 800, 1_500, 3_000, 6_000]
/** A batch that stalls for this long is cut short. */
const STALL_MS = 2_000
const BATCH_MS = 15_000

type Requester = Pick<NatsConnection, 'requestMany'>

/** Returns the responses to a read, or their beginning if the replica fails meanwhile. */
export async function requestBatch(nats: Requester, subject: string, body: string): Promise<Msg[]> {
  for (const firstMs of ATTEMPT_MS) {
    const responses = await attempt(nats, subject, body, firstMs)
    if (responses.length > 0) return responses
  }
  throw new Error('NATS does not respond')
}

async function attempt(
  nats: Requester,
  subject: string,
  body: string,
  firstMs: number,
): Promise<Msg[]> {
  const options = { strategy: 'sentinel', maxWait: BATCH_MS } as const
  // The library returns its queued iterator, whose `stop` cancels the request.
  const batch = (await nats.requestMany(subject, body, options)) as AsyncIterable<Msg> & {
    stop(): void
  }
  const responses: Msg[] = []
  let timer: NodeJS.Timeout | undefined
  let isOver = false
  const watch = (ms: number): void => {
    const count = responses.length
    // After a busy event loop, timers fire before the socket is read.
    timer = setTimeout(() => {
      setImmediate(() => {
        if (isOver) return
        if (responses.length === count) batch.stop()
        else watch(STALL_MS)
      })
    }, ms)
  }
  watch(firstMs)
  try {
    for await (const response of batch) responses.push(response)
  } finally {
    isOver = true
    clearTimeout(timer)
  }
  return responses
}
