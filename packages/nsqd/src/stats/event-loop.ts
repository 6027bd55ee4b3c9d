import { Histogram } from '@tsq/broker'

const EVERY_MS = 20

const delays = new Histogram()
let isWatched = false

/**
 * How late the event loop ran a timer, measured every 20 ms. Starts with the first call, once per process.
 *
 * `monitorEventLoopDelay` is unsuitable: it only has percentiles, which two scrapers with different intervals cannot share.
 */
export function eventLoopDelays(): Histogram {
  if (isWatched) return delays
  isWatched = true
  let last = performance.now()
  setInterval(() => {
    const now = performance.now()
    delays.record(Math.max(0, now - last - EVERY_MS))
    last = now
  }, EVERY_MS).unref()
  return delays
}
