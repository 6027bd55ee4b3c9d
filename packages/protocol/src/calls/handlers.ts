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
  if (handler.length > 1) {
    const text = `${call} calls its handler with one argument and no callback, and the handler has succeeded as soon as it returns or its promise resolves; write async (${argument}) => { … }, await the work, and throw to fail`
    warnOnce(call, text)
  }
  return undefined
}
