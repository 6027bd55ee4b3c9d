// Tells whether a publish comes from inside a schema.

import { AsyncLocalStorage } from 'node:async_hooks'

const context = new AsyncLocalStorage<{ hasEnded: boolean }>()

export function runValidation(
  validate: () => Promise<void> | undefined,
): Promise<void> | undefined {
  const validation = { hasEnded: false }
  const end = (): void => {
    validation.hasEnded = true
  }
  let result: Promise<void> | undefined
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
