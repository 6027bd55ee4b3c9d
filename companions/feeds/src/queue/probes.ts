// Some responses depend on what the store has: an import reports what exists, and deleting a missing record is a 404.
// That is right only if no earlier write is still queued, which may come from another process, or from before a restart.
// So a probe is sent through the command topic first. The writer answers it once it has applied all commands before it.

import type { CommandBody } from '../commands/command.ts'
import type { FeedId } from '../feed-id.ts'

/** A command that changes no feed. */
export const PROBE = { op: 'visit', feed: 'tsq:probe' as FeedId } as const

export function isProbe(command: CommandBody): boolean {
  return command.op === PROBE.op && command.feed === PROBE.feed
}

/** Longer than a request waits for a probe, plus the delay of a requeue. */
const EXPIRY_MS = 10_000

interface Entry {
  readonly isProbe: boolean
  expiresMs: number
}

/** The writer's side: holds each probe back until the commands that arrived before it are applied. */
export class ProbeGate {
  readonly #answer: (stamps: string[]) => void
  readonly #nowMs: () => number
  /** Unapplied commands and unanswered probes by stamp, in the order of their first delivery. */
  readonly #entries = new Map<string, Entry>()
  #probes = 0

  constructor(answer: (stamps: string[]) => void, nowMs = (): number => performance.now()) {
    this.#answer = answer
    this.#nowMs = nowMs
  }

  /** Runs a command. If it fails, it is requeued, and keeps its place until it is delivered again. */
  async track(at: string, apply: () => Promise<void>): Promise<void> {
    const entry = { isProbe: false, expiresMs: Infinity }
    this.#entries.set(at, entry)
    try {
      await apply()
    } catch (error) {
      entry.expiresMs = this.#nowMs() + EXPIRY_MS
      throw error
    }
    this.#entries.delete(at)
    if (this.#probes > 0) this.#release()
  }

  probe(at: string): void {
    // A probe that a request still waits for was published after an expired command became due, and so is delivered
    // after it. If that command has not come back, it has left the channel, as when an operator empties it.
    const nowMs = this.#nowMs()
    for (const [stamp, { expiresMs }] of this.#entries) {
      if (expiresMs < nowMs) this.#entries.delete(stamp)
    }
    this.#entries.set(at, { isProbe: true, expiresMs: nowMs + EXPIRY_MS })
    this.#probes = [...this.#entries.values()].filter((entry) => entry.isProbe).length
    this.#release()
  }

  #release(): void {
    const stamps: string[] = []
    for (const [stamp, entry] of this.#entries) {
      if (!entry.isProbe) break
      this.#entries.delete(stamp)
      stamps.push(stamp)
    }
    this.#probes -= stamps.length
    if (stamps.length > 0) this.#answer(stamps)
  }
}
