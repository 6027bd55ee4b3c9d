import { deadBody } from '../../wire/messages/bodies.ts'
import type { Clock } from '../environment.ts'
import type { MemberRecord } from '../members/member.ts'
import type { Members } from '../members/members.ts'
import type { Settings } from '../settings.ts'
import type { Sender } from './sender.ts'

/**
 * Sends queued updates to a few members at a time. Go picks them independently each time, and
 * occasionally misses a member until the next push/pull. Here they are random too, but each is
 * picked once per round.
 */
export class Gossip {
  readonly #members: Members
  readonly #sender: Sender
  readonly #settings: Settings
  readonly #clock: Clock
  #round = 1

  constructor(members: Members, sender: Sender, settings: Settings, clock: Clock) {
    this.#members = members
    this.#sender = sender
    this.#settings = settings
    this.#clock = clock
  }

  spread(): void {
    for (const member of this.#nextTargets()) {
      if (member.state === 'dead') this.#reportDeathTo(member)
      else if (!this.#sender.gossipTo(member)) return
      member.gossipRound = this.#round
    }
  }

  /**
   * Lets the member refute its death. It gets no other gossip, because another cluster may have the
   * address by now.
   */
  #reportDeathTo(member: MemberRecord): void {
    const { name: node, incarnation } = member
    this.#sender.sendTo(member, [deadBody.encode({ from: this.#settings.name, incarnation, node })])
  }

  #nextTargets(): MemberRecord[] {
    const { gossipNodes } = this.#settings
    const targets = this.#members.pick(
      gossipNodes,
      (member) => member.gossipRound !== this.#round && this.#isEligible(member),
    )
    const missing = gossipNodes - targets.length
    if (missing === 0) return targets
    this.#round++
    const others = this.#members.pick(
      missing,
      (member) => !targets.includes(member) && this.#isEligible(member),
    )
    return [...targets, ...others]
  }

  /** Recently dead members are included, because they may be alive and refute. */
  #isEligible({ state, changedAtMs }: MemberRecord): boolean {
    if (state === 'alive' || state === 'suspect') return true
    return state === 'dead' && this.#clock.now() - changedAtMs <= this.#settings.gossipToTheDeadMs
  }
}
