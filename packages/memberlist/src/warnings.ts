import type { WarningCode } from './core/application.ts'

/** Of each kind, one warning is told in this time. */
const QUIET_MS = 10_000

interface Told {
  atMs: number
  /** How many more there were since. */
  others: number
}

/** Keeps those who send nonsense from filling somebody's log. */
export class Warnings {
  readonly #tell: (text: string, code: WarningCode) => void
  readonly #told = new Map<WarningCode, Told>()

  constructor(tell: (text: string, code: WarningCode) => void) {
    this.#tell = tell
  }

  add(code: WarningCode, text: string): void {
    const nowMs = performance.now()
    const last = this.#told.get(code)
    if (last !== undefined && nowMs - last.atMs < QUIET_MS) {
      last.others++
      return
    }
    this.#told.set(code, { atMs: nowMs, others: 0 })
    const others = last?.others ?? 0
    this.#tell(others === 0 ? text : `${text} (${others} similar warnings suppressed)`, code)
  }
}
