const KNOWN = new Set(['signal', 'key', 'id', 'ttlMs', 'delayMs', 'headers'])

let hasWarned = false

/** Warns once per process. It does not throw, because existing programs may pass objects with other fields. */
export function warnOfUnknownOptions(options: object): void {
  if (hasWarned) return
  for (const name in options) {
    if (KNOWN.has(name)) continue
    hasWarned = true
    const text = `unknown publish option ${JSON.stringify(name)} is ignored; the options are ${[...KNOWN].join(', ')} (printed once)`
    process.emitWarning(text, { type: 'TsqWarning' })
    return
  }
}
