import { MAX_COMPOUND_PARTS } from '../../wire/constants.ts'
import type { Members } from '../members/members.ts'
import { type BroadcastQueue, retransmitLimit } from './broadcast-queue.ts'

/** Both gossip queues. Membership updates take priority over application messages. */
export class Broadcasts {
  readonly updates: BroadcastQueue
  readonly user: BroadcastQueue
  readonly #members: Members
  readonly #retransmitMult: number

  constructor(
    updates: BroadcastQueue,
    user: BroadcastQueue,
    members: Members,
    retransmitMult: number,
  ) {
    this.updates = updates
    this.user = user
    this.#members = members
    this.#retransmitMult = retransmitMult
  }

  get length(): number {
    return this.updates.length + this.user.length
  }

  /**
   * Picks what fits into one packet.
   *
   * @param room the available bytes; each message needs two more than its length
   * @param reservedParts the number of messages that are already in the packet
   */
  take(room: number, reservedParts = 0): Buffer[] {
    if (this.length === 0) return []
    const limit = retransmitLimit(this.#retransmitMult, this.#members.size)
    const max = MAX_COMPOUND_PARTS - reservedParts
    const updates = this.updates.take(room, max, limit)
    const left = updates.reduce((sum, { length }) => sum - length - 2, room)
    return [...updates, ...this.user.take(left, max - updates.length, limit)]
  }
}
