import type { Cancelled } from '@tsq/broker'

import { isThere, mayHaveExpired } from './limits.ts'
import type { Message } from './message.ts'
import type { Owed } from './owed.ts'
import type { TopicPlace } from './places.ts'
import type { Truth } from './truth.ts'

const RULE = 'cancelling takes a message from the channels where it waits'

/** The expected result for one channel. */
interface Expected {
  readonly name: string
  readonly owed: Owed | undefined
  readonly outcome: 'cancelled' | 'late' | 'either'
}

/** A cancellation in progress. Until the response arrives, a kill may undo it. */
export class Cancelling {
  readonly #truth: Truth
  readonly #message: Message
  readonly #expected: readonly Expected[]

  /** Call when the request is sent to nsqd. */
  constructor(truth: Truth, place: TopicPlace, message: Message) {
    this.#truth = truth
    this.#message = message
    const isHeldBack = place.unreleased.delete(message)
    if (isHeldBack) {
      // Channels created later do not get it, unless a crash undoes the cancellation.
      message.mayBeLost = true
      place.between.add(message)
    }
    this.#expected = [...place.channels.keys()].map((name) => {
      const owed = truth.channel(place.topic, name).owed.get(message)
      const outcome = expectedOf(owed, isHeldBack, truth)
      if (outcome === 'cancelled') owed!.settle(truth.nowMs, isHeldBack)
      else if (outcome === 'either' && owed !== undefined) owed.isUnsure = true
      return { name, owed, outcome }
    })
  }

  /** @param answer undefined if there is no such message. */
  answered(answer: Cancelled | undefined): void {
    for (const { name, owed, outcome } of this.#expected) {
      const said = answer?.cancelled.some((one) => one === name) === true ? 'cancelled' : 'late'
      if (said !== outcome && outcome !== 'either') {
        const what = `${this.#message.name} was ${said} in ${this.#message.topic}/${name}`
        this.#truth.break(RULE, `${what} instead of ${outcome}`)
      }
      // The cancellation now survives a kill.
      if (outcome === 'cancelled') owed!.isCancelled = true
    }
  }
}

function expectedOf(
  owed: Owed | undefined,
  isHeldBack: boolean,
  truth: Truth,
): Expected['outcome'] {
  if (owed === undefined) return 'either'
  if (isHeldBack) return mayHaveExpired(owed, truth) ? 'either' : 'cancelled'
  const isInFlight = owed.holder !== undefined
  if (!isInFlight) return isThere(owed, truth) ? 'cancelled' : owed.may ? 'either' : 'late'
  return owed.deadlineMs > truth.nowMs ? 'late' : 'either'
}
