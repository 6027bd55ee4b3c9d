import type { AdoptedStream } from '../stats.ts'

/** How long a settled stream stays in `/stats`. */
const KEPT_MS = 3_600_000
const MAX_KEPT = 20

/** Adopted streams that have been fully delivered, newest first. */
export class SettledStreams {
  #replicaStreams: readonly { readonly atMs: number; readonly home: AdoptedStream }[] = []

  add({ home, from, messageCount, bytes }: AdoptedStream, nowMs: number): void {
    const settled = { home, from, messageCount, bytes, readBytes: bytes, depth: 0 }
    this.#replicaStreams = [
      { atMs: nowMs, home: { ...settled, state: 'settled' } as const },
      ...this.#replicaStreams,
    ].slice(0, MAX_KEPT)
  }

  list(nowMs: number): AdoptedStream[] {
    return this.#replicaStreams.filter(({ atMs }) => nowMs - atMs < KEPT_MS).map(({ home }) => home)
  }
}
