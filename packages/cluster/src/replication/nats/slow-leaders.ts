// A stream whose NATS leader is on a slow machine is slow for every node, and NATS has no reason to
// elect another. A node tells that from its own slowness, and from a stall of all servers, by its
// writes to other streams.

/** A shard's mandate of 4 s must cover two writes and the pause between them. */
const SLOW_MS = 1_000
const SLOW_WRITES = 2
/** A larger record may be slow because of its size. */
const SMALL_BYTES = 64 * 1024
/** Other streams work if one took a write within this time, which is less than the 3 s that make a leader silent. */
const OTHERS_WORK_MS = 2_000
/** This node still writes to a stream if its last attempt is no older. */
const WRITING_MS = 5_000

/** A slow server may take this long to get to a request for a handover. */
export const HANDOVER_REQUEST_MS = 20_000

/** Watches the writes of one node to all streams, and decides when a NATS leader should hand over. */
export class SlowLeaders {
  /** When the last write was acknowledged. */
  acknowledgedMs = -Infinity
  /** When the last write that was acknowledged quickly began. */
  #quickMs = -Infinity
  /** The streams that this node has written to. */
  readonly #streams = new Map<string, WrittenStream>()

  /** Call before each attempt to write. */
  writing(stream: string, nowMs: number): void {
    const state = this.#stateOf(stream)
    state.writtenMs = nowMs
    state.isAttemptOutdated = false
  }

  /** Takes the name of a stream's NATS leader from a listing. */
  listed(stream: string, leader: string | undefined): void {
    const state = this.#streams.get(stream)
    if (state !== undefined) state.leader = leader
  }

  leaderOf(stream: string): string | undefined {
    return this.#streams.get(stream)?.leader
  }

  /** Returns whether the stream's leader should hand over. */
  acknowledged(stream: string, bytes: number, startMs: number, nowMs: number): boolean {
    const state = this.#stateOf(stream)
    const tookMs = nowMs - startMs
    this.acknowledgedMs = nowMs
    if (tookMs < SLOW_MS / 4) this.#quickMs = startMs
    if (tookMs < SLOW_MS) state.slowWrites = 0
    if (tookMs < SLOW_MS || bytes > SMALL_BYTES || this.#quickMs < startMs) return false
    return ++state.slowWrites % SLOW_WRITES === 0
  }

  /**
   * Whether the leader of a stream that has fallen silent should hand over. If the streams of
   * several servers stall, their leaders are not at fault, and might hand over to a worse one.
   */
  isAtFault(stream: string, nowMs: number): boolean {
    if (nowMs - this.acknowledgedMs < OTHERS_WORK_MS) return true
    const { leader } = this.#stateOf(stream)
    const written = [...this.#streams.values()].filter((one) => nowMs - one.writtenMs < WRITING_MS)
    return leader !== undefined && written.every((one) => one.leader === leader)
  }

  /**
   * Sends the request for a handover, unless an earlier one may still be queued: each takes a slow
   * server seconds, even after it has handed over. Once NATS has responded, the next request needs
   * a new attempt to write, since an earlier one says nothing about the successor.
   */
  replace(stream: string, nowMs: number, request: () => Promise<unknown>): void {
    const state = this.#stateOf(stream)
    if (nowMs - state.askedMs < HANDOVER_REQUEST_MS || state.isAttemptOutdated) return
    state.askedMs = nowMs
    const onResponse = (): void => {
      state.askedMs = -Infinity
      state.isAttemptOutdated = true
    }
    request().then(onResponse, () => undefined)
  }

  #stateOf(stream: string): WrittenStream {
    let state = this.#streams.get(stream)
    if (state === undefined) this.#streams.set(stream, (state = new WrittenStream()))
    return state
  }
}

class WrittenStream {
  /** As last listed. */
  leader: string | undefined
  writtenMs = -Infinity
  /** The slow writes that were overtaken since its last quick one. */
  slowWrites = 0
  /** When a handover was requested, until NATS responds. */
  askedMs = -Infinity
  /** Whether NATS has responded to such a request since the last attempt to write began. */
  isAttemptOutdated = false
}
