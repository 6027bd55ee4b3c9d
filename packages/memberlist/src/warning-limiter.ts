import type { WarningCode } from './core/application.ts'

/** At most one warning per code is emitted in this time. */
const QUIET_MS = 10_000

interface LastWarning {
  atMs: number
  /** The number of warnings suppressed since then. */
  suppressed: number
}

/** Rate-limits warnings, so that invalid traffic cannot flood the log. */
export class WarningLimiter {
  readonly #emit: (text: string, code: WarningCode) => void
  readonly #last = new Map<WarningCode, LastWarning>()

  constructor(emit: (text: string, code: WarningCode) => void) {
    this.#emit = emit
  }

  add(code: WarningCode, text: string): void {
    const nowMs = performance.now()
    const last = this.#last.get(code)
    if (last !== undefined && nowMs - last.atMs < QUIET_MS) {
      last.suppressed++
      return
    }
    this.#last.set(code, { atMs: nowMs, suppressed: 0 })
    const suppressed = last?.suppressed ?? 0
    this.#emit(
      suppressed === 0 ? text : `${text} (${suppressed} similar warnings suppressed)`,
      code,
    )
  }
}
