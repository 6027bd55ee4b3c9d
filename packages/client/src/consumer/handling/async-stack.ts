/**
 * The frames of the call stack above the caller, then those of the async functions that are
 * awaiting them.
 *
 * AsyncLocalStorage shows who called, and not who awaits.
 * V8's async stack trace costs nothing until it is captured. It ends at a timer, an event, or a
 * promise with two reactions.
 */
export function asyncStack(): NodeJS.CallSite[] {
  // oxlint-disable-next-line typescript/unbound-method -- it is only put back
  const { prepareStackTrace, stackTraceLimit } = Error
  // Reflect.set does not throw under --frozen-intrinsics.
  Reflect.set(Error, 'stackTraceLimit', Infinity)
  Reflect.set(Error, 'prepareStackTrace', (_: Error, frames: NodeJS.CallSite[]) => frames)
  const frames: unknown = new Error().stack
  Reflect.set(Error, 'prepareStackTrace', prepareStackTrace)
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  return Array.isArray(frames) ? (frames as NodeJS.CallSite[]).slice(2) : []
}

/** Identifies a frame's function by where it is defined. Undefined on engines that do not say. */
export function definitionOf(frame: NodeJS.CallSite | undefined): string | undefined {
  const line = frame?.getEnclosingLineNumber?.()
  if (frame === undefined || typeof line !== 'number') return undefined
  return `${frame.getFileName()}:${line}:${frame.getEnclosingColumnNumber()}:${frame.getFunctionName()}`
}
