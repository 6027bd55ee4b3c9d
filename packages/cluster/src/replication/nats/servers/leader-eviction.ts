// A stream's owner cannot be relied on to move it off an unsteady NATS server. The owner may be on the
// same machine, where that server seems best, or its only route there may have stalled. So every node
// asks for every stream, through all servers.

import type { Trust } from '../../../detection/trust.ts'
import { CAMPAIGN_MS } from '../../../detection/times.ts'

export interface EvictionContext {
  readonly trust: Trust
  now(): number
  /** Sends the request through every connection. A later listing shows the outcome. */
  stepDown(stream: string, successor: string): void
}

export interface Placement {
  readonly stream: string
  readonly leader: string | undefined
  readonly followers: readonly string[]
}

export class LeaderEviction {
  readonly #context: EvictionContext
  /** The streams as last listed, until they have been asked for. */
  #placements: readonly Placement[] = []
  #askedMs = -Infinity

  constructor(context: EvictionContext) {
    this.#context = context
  }

  /** @param unanswered streams whose leader has not described them. They are probably still where they were. */
  listed(placements: readonly Placement[], unanswered: readonly string[]): void {
    const kept = this.#placements.filter(({ stream }) => unanswered.includes(stream))
    this.#placements = [...placements, ...kept]
    this.check()
  }

  /** Call at each write too, since the listings are late while a server is unsteady. */
  check(): void {
    const { trust } = this.#context
    const nowMs = this.#context.now()
    const unsteady = trust.findUnsteady(nowMs)
    if (unsteady === undefined || nowMs - this.#askedMs < CAMPAIGN_MS) return
    for (const { stream, leader, followers } of this.#placements) {
      if (leader !== unsteady) continue
      // All nodes name the same successor, so that only the first request has an effect.
      const [successor] = followers.toSorted()
      if (successor === undefined) continue
      this.#askedMs = nowMs
      this.#context.stepDown(stream, successor)
    }
    this.#placements = []
  }
}
