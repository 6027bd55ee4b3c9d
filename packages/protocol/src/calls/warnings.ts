// Warnings for calls that are probably mistakes, but may be right. A call that is certainly wrong is refused.

/** The limit for one subject. Subjects are finite, but a text can contain a name that the program made up. */
const MAX_TEXTS = 20
const TYPE = 'TsqWarning'
const printed = new Map<string, Set<string>>()

function isFirst(subject: string, text: string): boolean {
  const texts = printed.get(subject) ?? new Set()
  if (texts.has(text) || texts.size >= MAX_TEXTS) return false
  printed.set(subject, texts.add(text))
  return true
}

/**
 * Emits a process warning, once for each text.
 *
 * @param subject the call or parameter that the warning is about.
 */
export function warnOnce(subject: string, text: string): void {
  if (isFirst(subject, text)) process.emitWarning(`${text} (printed once)`, { type: TYPE })
}

/**
 * As {@link warnOnce}, for a program that is probably about to crash. `process.emitWarning` waits
 * for the next tick, which does not come after an uncaught exception.
 */
export function warnOnceNow(subject: string, text: string): void {
  if (isFirst(subject, text))
    process.emit('warning', Object.assign(new Error(`${text} (printed once)`), { name: TYPE }))
}

/** For tests, which make the same mistake many times. */
export function forgetWarnings(): void {
  printed.clear()
}

/** Names a value's type, as in `a Date`. It leaves out the value, which may be a secret. */
export function kindOf(value: unknown): string {
  if (value === undefined || value === null) return String(value)
  if (typeof value === 'number' && !Number.isFinite(value)) return String(value)
  const tag = typeof value === 'object' ? tagOf(value) : typeof value
  const name = tag === 'Object' || tag === 'Array' ? tag.toLowerCase() : tag
  return `${/^[aeio]/i.test(name) ? 'an' : 'a'} ${name}`
}

/** Unlike `instanceof`, the tag also recognizes the objects of another realm, such as Jest's. */
export function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}
