// Refuses a function that cannot be a handler, and reads what a handler has returned.

import { tagOf } from './warnings.ts'

/** How deep promises are looked for in nested arrays, as from a `map` within a `map`. */
const MAX_DEPTH = 3

/**
 * Returns why a function cannot be a handler, if it cannot.
 *
 * @param call the method that got the handler, such as `queue.work`.
 * @param argument what the handler gets, such as `job`.
 */
export function handlerProblem(
  call: string,
  argument: string,
  handler: (...given: never[]) => unknown,
): string | undefined {
  if (tagOf(handler).endsWith('GeneratorFunction'))
    return `${call} cannot take a generator, whose body would never run; write async (${argument}) => { … }`
  if (/^class\b/.test(Function.prototype.toString.call(handler)))
    return `${call} takes a function, not a class; write (${argument}) => instance.method(${argument})`
  if (handler.length > 1)
    return `${call} calls its handler with one argument and no callback, and the handler has succeeded as soon as it returns or its promise resolves; write async (${argument}) => { … }, await the work, and throw to fail`
  return undefined
}

/**
 * Reads a handler's result, once that is no promise. Returns a promise if the result is an array with
 * work in progress. Hot: it allocates nothing for any other result.
 *
 * @throws an Error that the handler has returned, or one that says that its work has not begun.
 */
export function workLeftIn(result: unknown): Promise<void> | undefined {
  if (typeof result === 'function')
    throw new TypeError('a handler has returned a function, which is not called; call and await it')
  if (typeof result !== 'object' || result === null) return undefined
  if (Array.isArray(result)) return hasPromise(result, MAX_DEPTH) ? allEnded(result) : undefined
  // Only the second test recognizes the errors of another realm, such as Jest's.
  if (result instanceof Error || Error.isError(result)) throw result
  return undefined
}

function hasPromise(values: readonly unknown[], depth: number): boolean {
  for (const value of values) {
    if (typeof (value as { then?: unknown } | null | undefined)?.then === 'function') return true
    if (depth > 1 && Array.isArray(value) && hasPromise(value, depth - 1)) return true
  }
  return false
}

/** Waits for all of them even after a failure, so that a retry does not run beside the rest. */
async function allEnded(values: readonly unknown[]): Promise<void> {
  for (const outcome of await Promise.allSettled(values.flat(MAX_DEPTH - 1)))
    if (outcome.status === 'rejected') throw outcome.reason
}
