import { setTimeout as sleep } from 'node:timers/promises'

import { getOnce } from '@tsq/daemon'

const POLL_MS = 100

/** A replicated node listens before it has reached NATS. This waits for that, and leaves other faults to the caller's next request. */
export async function untilReady(
  address: string,
  limitMs: number,
  stop: AbortSignal,
): Promise<void> {
  const endMs = performance.now() + limitMs
  while (performance.now() < endMs) {
    const response = await getOnce(`http://${address}/ready`, limitMs, stop).catch(() => undefined)
    if (response?.status !== 503) return
    await sleep(POLL_MS)
  }
}
