// Tells whether a handler is waiting for `close()` in a way that an async stack trace does not
// show.
//
// The trace ends at a promise with two reactions, and where a callback resolves a `new Promise`.
// The second is how timeout wrappers work, and async functions that were compiled for ES2016. From
// outside, a handler that waits like this differs from one that has only started a shutdown in what
// it does next: it starts nothing else to wait for. So the promises that are created right after
// the call are watched, until the microtask queue is empty.

import { asyncStack } from './async-stack.ts'

/** Code that creates more promises than this is doing something else. */
const MAX_PROMISES = 100

/**
 * Call it after `close()` has created its own promises, and before it returns.
 *
 * @returns a test that is true once the watch has ended, if it found such a wait.
 */
export function watchForHiddenAwait(): () => boolean {
  /** Created since the call, and not from the result of `close()`. */
  const unrelated = new Set<object>()
  const reactedTo = new Set<object>()
  let count = 0
  let isHidden = false
  let hasOtherWork = false
  let hasEnded = false
  const stop = onPromise((promise, parent) => {
    hasOtherWork ||= ++count > MAX_PROMISES || (parent !== undefined && unrelated.has(parent))
    if (hasOtherWork) return
    if (parent === undefined) {
      unrelated.add(promise)
      return
    }
    const isWrapped = isWrapping(asyncStack(), unrelated.size > 0)
    // The promise under construction is a wrapper, so waiting for it is no other work.
    if (isWrapped) unrelated.clear()
    isHidden ||= isWrapped || reactedTo.has(parent)
    reactedTo.add(parent)
  })
  queueMicrotask(() =>
    process.nextTick(() => {
      stop()
      hasEnded = true
    }),
  )
  return () => hasEnded && isHidden && !hasOtherWork
}

/**
 * Whether the `then` or `await` on top of the stack may serve to resolve another promise. An async
 * function that an older executor has merely called does not: that is how a handler with callbacks
 * starts a shutdown.
 *
 * @param mayBeNew whether the executor may have begun after the call of `close()`.
 */
function isWrapping(stack: readonly NodeJS.CallSite[], mayBeNew: boolean): boolean {
  const frames = stack.filter((frame) => frame.getFileName()?.startsWith('node:') !== true)
  const isThen = frames[0]?.getFunctionName() === 'then'
  const isInThenable = frames.slice(1).some((frame) => frame.getFunctionName() === 'then')
  const depth = frames.findIndex(
    (frame) => frame.isConstructor() && frame.getFunctionName() === 'Promise',
  )
  return isInThenable || (depth > 0 && (isThen || depth === 1 || mayBeNew))
}

/**
 * `parent` is the promise on which `then` or `await` has created this one. Returns the function
 * that ends the calls.
 */
function onPromise(listener: (promise: object, parent: object | undefined) => void): () => void {
  try {
    return process.getBuiltinModule('node:v8').promiseHooks.onInit(listener) as () => void
  } catch {
    // Other runtimes lack these hooks. There, only the stack trace counts.
    return () => {}
  }
}
