const SIGNALS = ['SIGINT', 'SIGTERM'] as const

/** Handles SIGINT and SIGTERM once each, so that repeating one ends the process. */
export function onFirstSignal(handler: () => void): Disposable {
  for (const signal of SIGNALS) process.once(signal, handler)
  return {
    [Symbol.dispose]: () => {
      for (const signal of SIGNALS) process.removeListener(signal, handler)
    },
  }
}
