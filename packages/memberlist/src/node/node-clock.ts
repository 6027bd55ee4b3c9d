import type { Clock, Timer } from '../core/environment.ts'

/** Timers don't keep the process running; the sockets do. */
export const nodeClock: Clock = {
  now: () => performance.now(),

  after(delayMs, run): Timer {
    let immediate: NodeJS.Immediate | undefined
    const timeout = setTimeout(() => {
      // Node runs immediates after polling sockets, so a response that arrived during a stall is
      // handled before its timeout.
      immediate = setImmediate(run)
    }, Math.ceil(delayMs))
    timeout.unref()
    return {
      cancel: () => {
        clearTimeout(timeout)
        if (immediate !== undefined) clearImmediate(immediate)
      },
    }
  },
}
