// Warns of a listener that would never run, or would misread its arguments, and refuses an `emit` that is meant to send.

import { type Advice, adviceOn } from './advice.ts'
import { warnOnce } from './warnings.ts'

export interface Events {
  /** The names of each event's arguments. */
  readonly emits: Readonly<Record<string, readonly string[]>>
  readonly advice?: Advice
  /** The call that sends something, for a class whose `emit` a program may take for that call. */
  readonly sendsWith?: string
}

/** Node's own helpers, such as `events.once`, listen for these on any emitter. */
const UNIVERSAL = ['error', 'newListener', 'removeListener']
/** The name of the first parameter in a function's source, without a leading `_`. */
const FIRST_PARAMETER = /^(?:async\b\s*)?(?:[\w\s]*\(\s*)?_?(\w+)/

export function checkListener(
  emitter: string,
  { emits, advice }: Events,
  event: unknown,
  listener: unknown,
): void {
  if (typeof event === 'symbol' || typeof listener !== 'function') return
  const name = String(event)
  const subject = `${emitter}.on`
  const known = Object.keys(emits)
  if (!known.includes(name)) {
    if (UNIVERSAL.includes(name)) return
    const instead = adviceOn(name, known, advice) ?? `its events are ${known.join(', ')}`
    warnOnce(subject, `a ${emitter} never emits ${JSON.stringify(name)}; ${instead}`)
    return
  }
  // `once` passes a wrapper, which has the program's function as `listener`.
  const own = (listener as { listener?: typeof listener }).listener ?? listener
  const names = emits[name]!
  // Other tools pass the same arguments in another order, as in `failed(job, error)`. Nothing but
  // the parameter's name shows which order the programmer expects.
  const first = FIRST_PARAMETER.exec(Function.prototype.toString.call(own))?.[1] ?? ''
  if (own.length > names.length || names.indexOf(first) > 0) {
    const text = `a ${emitter} calls its listeners for '${name}' with (${names.join(', ')}), but this listener expects other arguments`
    warnOnce(`${subject} ${name}`, text)
  }
}

/** Returns why an event cannot be emitted, if it cannot. */
export function emitProblem(
  emitter: string,
  { emits, sendsWith }: Events,
  event: unknown,
): string | undefined {
  if (typeof event !== 'string' || Object.hasOwn(emits, event) || UNIVERSAL.includes(event))
    return undefined
  return `${emitter}.emit only calls listeners in this process, and sends nothing to nsqd; call ${sendsWith}`
}
