/**
 * The names of the functions on the call stack, and of the async functions that are awaiting them.
 *
 * AsyncLocalStorage would work too, but before Node 24 it slows down every promise in the process. V8's async stack
 * trace costs nothing until it is captured. It ends at a timer, an event, or a promise with two reactions.
 */
export function awaitingFunctions(): ReadonlySet<string | null> {
  // oxlint-disable-next-line typescript/unbound-method -- it is only put back
  const { prepareStackTrace, stackTraceLimit } = Error
  // Reflect.set does not throw under --frozen-intrinsics.
  Reflect.set(Error, 'stackTraceLimit', Infinity)
  Reflect.set(Error, 'prepareStackTrace', (_: Error, frames: NodeJS.CallSite[]) => frames)
  const frames: unknown = new Error().stack
  Reflect.set(Error, 'prepareStackTrace', prepareStackTrace)
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  if (!Array.isArray(frames)) return new Set()
  return new Set(frames.map((frame: NodeJS.CallSite) => frame.getFunctionName()))
}
