import { tagOf, warnOnce } from './warnings.ts'

/**
 * Returns why a function cannot be a handler, if it cannot. A second parameter only gets a warning:
 * it is usually a `done` callback, but it may be a parameter that the handler does not need.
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
  if (handler.length > 1) {
    const text = `${call} calls its handler with one argument and no callback, and the handler has succeeded as soon as it returns or its promise resolves; write async (${argument}) => { … }, await the work, and throw to fail`
    warnOnce(call, text)
  }
  return undefined
}

/**
 * Warns of a handler's result that shows unfinished or failed work, although its message is finished.
 * Hot: it allocates nothing for any other result.
 */
export function warnOfResult(result: unknown): void {
  let advice: string | undefined
  if (result instanceof Error) advice = 'an Error, which counts as a success; throw it'
  else if (typeof result === 'function')
    advice = 'a function, which is not called; call and await it'
  else if (Array.isArray(result) && result[0] instanceof Promise)
    advice = 'an array of promises, which are not awaited; return Promise.all() of them'
  if (advice !== undefined) warnOnce('handler', `a handler has returned ${advice}`)
}
