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

/** @param handler gets the number of SIGINT and SIGTERM signals so far */
export function onSignals(handler: (count: number) => void): Disposable {
  let count = 0
  const onSignal = (): void => handler(++count)
  for (const signal of SIGNALS) process.on(signal, onSignal)
  return {
    [Symbol.dispose]: () => {
      for (const signal of SIGNALS) process.removeListener(signal, onSignal)
    },
  }
}
