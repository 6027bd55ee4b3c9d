// NATS has no pre-vote. A follower that hears nothing for 4 s campaigns in the next Raft term, and
// that alone deposes a healthy leader, at the cost of an election. A server whose routes keep stalling
// does so again and again.
//
// A request for votes is ignored unless its term is new. So meanwhile the two other servers take turns
// in leading. Each handover takes some milliseconds and starts a term, which keeps them ahead of the
// third. See docs/dev/failover.md#rotating-the-nats-leaders.
//
// This file loads no NATS library, so that the simulator runs it too.

import type { Clock } from '@tsq/broker'

import type { Trust } from '../../../detection/trust.ts'
import { PROBE_MS, ROTATION, SLOW_WRITE_MS } from '../../../detection/times.ts'
import type { Placement } from './leader-eviction.ts'

export interface RotationContext {
  readonly clock: Pick<Clock, 'after' | 'now'>
  readonly trust: Trust
  /** Resolves to false if the successor leads already. @throws if NATS refuses, or does not respond. */
  stepDown(stream: string, successor: string): Promise<boolean>
  /** Resolves once a leader has described the stream. @throws without one. */
  describe(stream: string): Promise<unknown>
}

interface Turn {
  readonly successor: string
  readonly startMs: number
}

export class LeaderRotation {
  readonly #context: RotationContext
  /** The NATS servers that hold each stream, with its leader first. */
  #servers = new Map<string, readonly string[]>()
  readonly #turns = new Map<string, Turn>()
  readonly #handovers = new Map<string, Promise<void>>()

  constructor(context: RotationContext) {
    this.#context = context
  }

  /** Takes every stream, since this node may claim one while no listing gets through. */
  listed(placements: readonly Placement[], unanswered: readonly string[]): void {
    const known = this.#servers
    this.#servers = new Map([...known].filter(([stream]) => unanswered.includes(stream)))
    for (const { stream, leader, followers } of placements) {
      // A server that has just lost the lead may answer too. It omits itself, and lists the leader as a follower.
      const isComplete = leader !== undefined && !followers.includes(leader)
      this.#servers.set(stream, isComplete ? [leader, ...followers] : (known.get(stream) ?? []))
    }
    for (const stream of this.#turns.keys())
      if (!this.#servers.has(stream)) this.#turns.delete(stream)
  }

  /** The next write must wait for this, since NATS drops what arrives during a handover. It never rejects. */
  handoverOf(stream: string): Promise<void> | undefined {
    return this.#handovers.get(stream)
  }

  /**
   * Call when a write has been acknowledged. Only a quick one shows that both servers are fit for a handover.
   *
   * @returns whether the stream rotates. Nothing else should move its leader then.
   */
  acknowledged(stream: string, tookMs: number): boolean {
    const { clock, trust } = this.#context
    const nowMs = clock.now()
    const unsteady = trust.findUnsteady(nowMs)
    if (unsteady === undefined || tookMs >= SLOW_WRITE_MS) return false
    const servers = this.#servers.get(stream) ?? []
    const pair = servers.filter((name) => name !== unsteady)
    if (pair.length !== 2 || !servers.includes(unsteady)) return false
    const turn = this.#turns.get(stream)
    if (turn !== undefined && nowMs - turn.startMs < ROTATION.turnMs) return true
    if (this.#handovers.has(stream)) return true
    // A listing may be older than the last turn.
    const successors = turn?.successor === pair[1] ? pair : pair.toReversed()
    this.#handovers.set(stream, this.#handOver(stream, successors))
    return true
  }

  /**
   * Ends when the stream has a leader again, when NATS refuses, or after `ROTATION.waitMs`. The
   * outcome does not matter for safety: a write that finds no leader is retried.
   */
  async #handOver(stream: string, successors: readonly string[]): Promise<void> {
    const { clock } = this.#context
    let isOver = false
    let cancelTimeout: (() => void) | undefined
    let cancelProbe: (() => void) | undefined
    await new Promise<unknown>((resolve) => {
      // The probes overlap, since one that is sent too early may get no response.
      const probeAfter = (ms: number): void => {
        cancelProbe = clock.after(ms, () => {
          this.#context.describe(stream).then(resolve, () => undefined)
          probeAfter(Math.min(2 * ms, PROBE_MS))
        })
      }
      const stepDown = async (): Promise<void> => {
        for (const successor of successors) {
          const hasSteppedDown = await this.#context.stepDown(stream, successor)
          if (isOver) return
          if (!hasSteppedDown) continue
          this.#turns.set(stream, { successor, startMs: clock.now() })
          return probeAfter(ROTATION.firstProbeMs)
        }
      }
      this.#turns.set(stream, { successor: successors[1]!, startMs: clock.now() })
      cancelTimeout = clock.after(ROTATION.waitMs, () => resolve(undefined))
      stepDown().catch(resolve)
    })
    isOver = true
    cancelTimeout?.()
    cancelProbe?.()
    this.#handovers.delete(stream)
  }
}
