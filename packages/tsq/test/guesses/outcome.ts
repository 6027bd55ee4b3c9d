// What a program is told when it makes a call.

import { setImmediate } from 'node:timers/promises'

import { forgetWarnings } from '@tsq/protocol/calls'

export interface Outcome {
  readonly error: Error | undefined
  readonly warnings: string[]
  /** The error's message and the warnings, one in each line. */
  readonly text: string
}

/** Runs a call, and keeps the warnings that it causes off standard error. */
export async function outcomeOf(call: () => unknown): Promise<Outcome> {
  forgetWarnings()
  const warnings: string[] = []
  const listeners = process.listeners('warning')
  process.removeAllListeners('warning').on('warning', ({ message }) => warnings.push(message))
  let error: Error | undefined
  try {
    await call()
  } catch (thrown) {
    error = thrown as Error
  }
  await setImmediate()
  process.removeAllListeners('warning')
  for (const listener of listeners) process.on('warning', listener)
  const lines = error === undefined ? warnings : [error.message, ...warnings]
  return { error, warnings, text: lines.join('\n') }
}

/** Whether the engine or Node has thrown it, because the library tripped over an argument. */
export function isRaw({ name, message }: Error): boolean {
  return (
    name === 'TypeError' &&
    /Cannot (read|destructure|convert|use 'in')|is not (a function|iterable)|must be (of type|an instance of)|Invalid time value/.test(
      message,
    )
  )
}
