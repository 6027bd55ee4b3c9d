// A stream whose NATS leader is on a slow machine is slow for every node, and NATS has no reason to
// elect another. A node tells that from its own slowness, and from a stall of all servers, by its
// writes to other streams.

import { shouldVacate, Trust } from '../../detection/trust.ts'
import {
  ELECTION_MS,
  HANDOVER_REQUEST_MS,
  HEALTHY_MS,
  OTHERS_WORK_MS,
  SLOW_WRITE_MS,
  SLOW_WRITES,
  WRITE_RESPONSE_MS,
  WRITING_MS,
} from '../../detection/times.ts'

/** A larger record may be slow because of its size. */
const SMALL_BYTES = 64 * 1024

/** Watches the writes of one node to all streams, and decides when a NATS leader should hand over. */
export class SlowLeaders {
  /** The records of the NATS servers, by their names. The choice of a server shares them. */
  readonly trust = new Trust()
  /** When the last write was acknowledged. */
  #acknowledgedMs = -Infinity
  /** When the last write that was acknowledged quickly began. */
  #quickMs = -Infinity
  /** The streams that this node has written to. */
  readonly #streams = new Map<string, WrittenStream>()
  /** The servers that took long over a write which began during their probation. */
  readonly #stillSlow = new Set<string>()

  /** Call before each attempt to write. */
  writing(stream: string, nowMs: number): void {
    const state = this.#stateOf(stream)
    state.writtenMs = nowMs
    state.isAttemptOutdated = false
    if (state.leader === undefined) return
    state.beganOnProbation = this.trust.probationOf(state.leader, nowMs) !== undefined
    if (!state.beganOnProbation) this.#stillSlow.delete(state.leader)
  }

  /** Takes the names of a stream's NATS leader and its followers from a listing. */
  listed(stream: string, leader: string | undefined, followers: readonly string[]): void {
    const state = this.#streams.get(stream)
    if (state === undefined) return
    state.leader = leader
    state.followers = followers
  }

  leaderOf(stream: string): string | undefined {
    return this.#streams.get(stream)?.leader
  }

  /** Returns whether the stream's leader should hand over. */
  acknowledged(stream: string, bytes: number, startMs: number, nowMs: number): boolean {
    const state = this.#stateOf(stream)
    const tookMs = nowMs - startMs
    this.#acknowledgedMs = nowMs
    if (tookMs < SLOW_WRITE_MS / 4) this.#quickMs = startMs
    if (tookMs < SLOW_WRITE_MS) state.slowWrites = 0
    const isSlow = tookMs >= SLOW_WRITE_MS && bytes <= SMALL_BYTES
    const isOvertaken = this.#quickMs >= startMs
    const isLeaderSlow =
      isSlow &&
      (isOvertaken || this.#leadsAll(state, nowMs)) &&
      !this.#hasFollowerFailed(state, startMs, nowMs)
    if (isLeaderSlow && state.leader !== undefined) {
      this.trust.failed(state.leader, nowMs, { sinceMs: startMs, wasAnswered: true })
      if (state.beganOnProbation) this.#stillSlow.add(state.leader)
    }
    const endsStall = tookMs >= WRITE_RESPONSE_MS && state.tookMs < SLOW_WRITE_MS
    state.tookMs = tookMs
    state.isSilent = false
    if (isSlow && isOvertaken && ++state.slowWrites % SLOW_WRITES === 0) return true
    // A leader that has just woken up may not have heard from its followers yet. See `unanswered`.
    if (endsStall) return false
    return this.#shouldVacate(state, nowMs)
  }

  /** A failing follower may have been the write's way to the leader, or have caused an election. */
  #hasFollowerFailed({ followers }: WrittenStream, startMs: number, nowMs: number): boolean {
    return followers.some(
      (name) => (this.trust.probationOf(name, nowMs)?.healthyMs ?? Infinity) < nowMs - startMs,
    )
  }

  /** Whether the stream's leader keeps failing. An earlier request gets the time of an election to take effect. */
  #shouldVacate({ leader, followers, lastAskedMs }: WrittenStream, nowMs: number): boolean {
    const probation = leader === undefined ? undefined : this.trust.probationOf(leader, nowMs)
    if (probation === undefined || nowMs - lastAskedMs < ELECTION_MS) return false
    const others = followers.map((name) => this.trust.probationOf(name, nowMs))
    // Under packet loss a handover cannot wait for a relapse: by then the routes are too congested to carry it.
    const areOthersTrusted = others.filter((other) => other === undefined).length >= 2
    return (areOthersTrusted && this.#stillSlow.has(leader!)) || shouldVacate(probation, others)
  }

  /** Whether the stream's leader also leads all others that this node writes to. */
  #leadsAll({ leader }: WrittenStream, nowMs: number): boolean {
    const written = [...this.#streams.values()].filter((one) => nowMs - one.writtenMs < WRITING_MS)
    return leader !== undefined && written.every((one) => one.leader === leader)
  }

  /** Whether no stream has taken a write lately. One that has no leader must not drop the connection that the others use. */
  areAllStalled(nowMs: number): boolean {
    return nowMs - this.#acknowledgedMs >= HEALTHY_MS
  }

  /**
   * Call when an attempt to write has got no answer. Returns whether the stream's leader should hand over now.
   *
   * If the streams of several servers stall, their leaders are not at fault, and might hand over to a worse one.
   *
   * A leader that has not heard from its followers for 3 s steps down without a successor, which turns
   * a short stall into an election. So it gets a second attempt.
   */
  unanswered(stream: string, nowMs: number): boolean {
    const state = this.#stateOf(stream)
    const wasSilent = state.isSilent
    const isAtFault = nowMs - this.#acknowledgedMs < OTHERS_WORK_MS || this.#leadsAll(state, nowMs)
    state.isSilent ||= isAtFault
    return isAtFault && wasSilent
  }

  /**
   * Sends the request for a handover, unless an earlier one may still be queued: each takes a slow
   * server seconds, even after it has handed over. Once NATS has responded, the next request needs
   * a new attempt to write, since an earlier one says nothing about the successor.
   *
   * @param request gets the server that should take over, unless the stream has not been listed yet.
   */
  replace(stream: string, nowMs: number, request: (successor?: string) => Promise<unknown>): void {
    const state = this.#stateOf(stream)
    if (nowMs - state.askedMs < HANDOVER_REQUEST_MS || state.isAttemptOutdated) return
    const successor = this.#successorOf(state, nowMs)
    if (successor === undefined && state.followers.length > 0) return
    state.askedMs = state.lastAskedMs = nowMs
    const onResponse = (): void => {
      state.askedMs = -Infinity
      state.isAttemptOutdated = true
    }
    request(successor).then(onResponse, () => undefined)
  }

  /**
   * The listed follower that has failed least. If the listed leader has been replaced already, NATS
   * might otherwise hand the stream back to it. Equals take turns, since a single route to a server
   * that loses packets would be too slow for the heartbeats of all streams.
   *
   * A follower whose routes keep stalling is never chosen. To the node on its machine, it is the
   * one that seems to fail least.
   */
  #successorOf(state: WrittenStream, nowMs: number): string | undefined {
    const failures = (name: string): number => this.trust.probationOf(name, nowMs)?.failures ?? 0
    const steady = state.followers.filter((name) => !this.trust.keepsStalling(name, nowMs))
    const fewest = Math.min(...steady.map(failures))
    const best = steady.filter((name) => failures(name) === fewest).toSorted()
    return best[state.turn++ % best.length]
  }

  #stateOf(stream: string): WrittenStream {
    let state = this.#streams.get(stream)
    if (state === undefined)
      this.#streams.set(stream, (state = new WrittenStream(this.#streams.size)))
    return state
  }
}

class WrittenStream {
  /** Chooses among equal successors. Each stream starts with another value. */
  turn: number
  /** As last listed. */
  leader: string | undefined
  followers: readonly string[] = []
  writtenMs = -Infinity
  /** Whether its leader was on probation when the last attempt began. */
  beganOnProbation = false
  /** How long the last acknowledged write took. */
  tookMs = 0
  /** The slow writes that were overtaken since its last quick one. */
  slowWrites = 0
  /** Whether its leader has left an attempt unanswered since the last acknowledgement. */
  isSilent = false
  /** When a handover was requested, until NATS responds. */
  askedMs = -Infinity
  /** Likewise, whatever came of it. */
  lastAskedMs = -Infinity
  /** Whether NATS has responded to such a request since the last attempt to write began. */
  isAttemptOutdated = false

  constructor(turn: number) {
    this.turn = turn
  }
}
