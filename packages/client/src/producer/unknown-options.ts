import type { PublishOptions } from './producer.ts'

const KNOWN: Readonly<Record<keyof PublishOptions, true>> = {
  signal: true,
  key: true,
  id: true,
  ttlMs: true,
  delayMs: true,
  headers: true,
}

let hasWarned = false

/** Warns once per process. It does not throw, because existing programs may pass objects with other fields. */
export function warnOfUnknownOptions(options: object): void {
  if (hasWarned) return
  for (const name in options) {
    if (Object.hasOwn(KNOWN, name)) continue
    hasWarned = true
    const text = `unknown publish option ${JSON.stringify(name)} is ignored; the options are ${Object.keys(KNOWN).join(', ')} (printed once)`
    process.emitWarning(text, { type: 'TsqWarning' })
    return
  }
}
