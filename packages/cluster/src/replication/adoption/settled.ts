import type { AdoptedStream } from '../stats.ts'

/** How long a settled stream stays in `/stats`. */
const RETENTION_MS = 3_600_000
const MAX_LISTED = 20

/** Adopted streams that have been fully delivered, newest first. */
export class SettledStreams {
  #settled: readonly { readonly atMs: number; readonly stream: AdoptedStream }[] = []

  add({ streamName, from, messageCount, bytes, isDrained }: AdoptedStream, nowMs: number): void {
    const settled = { streamName, from, messageCount, bytes, readBytes: bytes, depth: 0 }
    this.#settled = [
      { atMs: nowMs, stream: { ...settled, isDrained, state: 'settled' } as const },
      ...this.#settled,
    ].slice(0, MAX_LISTED)
  }

  list(nowMs: number): AdoptedStream[] {
    return this.#settled
      .filter(({ atMs }) => nowMs - atMs < RETENTION_MS)
      .map(({ stream }) => stream)
  }
}
