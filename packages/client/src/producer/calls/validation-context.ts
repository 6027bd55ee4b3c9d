// Tells whether a publish comes from inside a schema. Before Node 24, an enabled AsyncLocalStorage
// slows down every promise in the process, so it is enabled only while a validation is in progress.

import { AsyncLocalStorage } from 'node:async_hooks'

const context = new AsyncLocalStorage<{ hasEnded: boolean }>()
let running = 0

export function runValidation(
  validate: () => Promise<void> | undefined,
): Promise<void> | undefined {
  const validation = { hasEnded: false }
  const end = (): void => {
    validation.hasEnded = true
    if (--running === 0) context.disable()
  }
  let result: Promise<void> | undefined
  running++
  try {
    return (result = context.run(validation, validate))
  } finally {
    if (result === undefined) end()
    else result.then(end, end)
  }
}

export function isInValidation(): boolean {
  return context.getStore()?.hasEnded === false
}
