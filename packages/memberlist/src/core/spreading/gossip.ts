import { deadBody } from '../../wire/messages/bodies.ts'
import type { Clock } from '../environment.ts'
import type { MemberRecord } from '../members/member.ts'
import type { Members } from '../members/members.ts'
import type { Settings } from '../settings.ts'
import type { Sender } from './sender.ts'

/**
 * Tells a few members at a time what is new. Go takes random ones each time, and now and then misses a member until tables
 * are compared. Here they are random too, but all have their turn before one is told again.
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
      member.toldInRound = this.#round
    }
  }

  /** It can refute that. Other news is withheld, because another cluster may have the address by now. */
  #reportDeathTo(member: MemberRecord): void {
    const { name: node, incarnation } = member
    this.#sender.sendTo(member, [deadBody.encode({ from: this.#settings.name, incarnation, node })])
  }

  #nextTargets(): MemberRecord[] {
    const { gossipNodes } = this.#settings
    const targets = this.#members.pick(
      gossipNodes,
      (member) => member.toldInRound !== this.#round && this.#isTold(member),
    )
    const missing = gossipNodes - targets.length
    if (missing === 0) return targets
    this.#round++
    const others = this.#members.pick(
      missing,
      (member) => !targets.includes(member) && this.#isTold(member),
    )
    return [...targets, ...others]
  }

  /** Those who died lately are told too: they may live and want to object. */
  #isTold({ state, changedAtMs }: MemberRecord): boolean {
    if (state === 'alive' || state === 'suspect') return true
    return state === 'dead' && this.#clock.now() - changedAtMs <= this.#settings.gossipToTheDeadMs
  }
}
