import type { Taken } from '@tsq/broker'

import type { Death } from './letters.ts'
import { type Message, sentBack } from './message.ts'
import type { Owed } from './owed.ts'
import type { ChannelTruth } from './places.ts'
import type { Truth } from './truth.ts'

/**
 * A return of dead letters in progress. A kill before the response may keep the dead letters although their messages are
 * back.
 */
export class Returning {
  readonly #truth: Truth
  readonly #deaths: readonly Death[]
  readonly #messages: readonly Message[]
  /** Messages that were dead-lettered before the channel was reset. */
  readonly #earlier: Owed[] = []

  /**
   * Call once nsqd has republished the messages.
   *
   * @param epoch the channel's epoch.
   * @param ids the new ids of the messages.
   */
  constructor(
    truth: Truth,
    channel: ChannelTruth,
    epoch: number,
    deaths: readonly (Death & { readonly name: string })[],
    ids: readonly string[],
  ) {
    this.#truth = truth
    this.#deaths = deaths
    this.#messages = deaths.map((death, i) => {
      const dead = truth.messageOf(death.of) ?? truth.messages.get(death.name)!
      const owed = channel.owed.get(dead)
      // A power cut can damage the checkpoint and so reset the channel. The message was still dead-lettered only once.
      const diedOnce = !truth.isClean && owed?.earlierDeaths === 0
      const isCurrent = death.epoch === epoch || diedOnce
      if (!isCurrent && owed !== undefined) this.#earlier.push(owed)
      const message = sentBack(dead, ids[i]!, channel.name, isCurrent ? owed : undefined)
      truth.published(message, dead.nodeId)
      return message
    })
  }

  answered({ count }: Taken): void {
    // A partial result does not say which ones were returned.
    if (count < this.#messages.length) return
    this.#truth.letters.returned(this.#deaths.map(({ id }) => id))
    const { nowMs, isClean } = this.#truth
    for (const message of this.#messages) {
      message.outcome = 'acknowledged'
      message.ackedMs = nowMs
      const { died } = message
      if (died === undefined) continue
      // A message that is in flight again may be dead-lettered again.
      if (!died.isInFlight(nowMs)) died.isExhausted = false
      died.cameBack(nowMs, isClean)
    }
    for (const owed of this.#earlier) owed.earlierDeaths -= 1
  }
}
