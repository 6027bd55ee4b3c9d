import type { Cancelled } from '@tsq/broker'

import { mustBePresent, mayHaveExpired } from './limits.ts'
import type { Message } from './message.ts'
import type { ExpectedMessage } from './expected-message.ts'
import type { TopicModel } from './topics.ts'
import type { Model } from './model.ts'

const INVARIANT = 'cancelling removes a message from the channels where it waits'

/** The expected result for one channel. */
interface Expected {
  readonly name: string
  readonly tracked: ExpectedMessage | undefined
  readonly outcome: 'cancelled' | 'late' | 'either'
}

/** A cancellation in progress. Until the response arrives, a kill may undo it. */
export class Cancellation {
  readonly #model: Model
  readonly #message: Message
  readonly #expected: readonly Expected[]

  /** Call when the request is sent to nsqd. */
  constructor(model: Model, topicModel: TopicModel, message: Message) {
    this.#model = model
    this.#message = message
    const isHeldBack = topicModel.unreleased.delete(message)
    if (isHeldBack) {
      // Channels created later do not get it, unless a crash undoes the cancellation.
      message.mayBeLost = true
      topicModel.maybeReleased.add(message)
    }
    this.#expected = [...topicModel.channels.keys()].map((name) => {
      const tracked = model.channel(topicModel.topic, name).tracked.get(message)
      const outcome = expectedOf(tracked, isHeldBack, model)
      if (outcome === 'cancelled') tracked!.settle(model.nowMs, isHeldBack)
      else if (outcome === 'either' && tracked !== undefined) tracked.isUncertain = true
      return { name, tracked, outcome }
    })
    const outcomes = this.#expected.map(({ outcome }) => outcome)
    if (outcomes.every((outcome) => outcome === 'late')) return
    message.cancellation ??= 'possible'
    // nsqd writes the record of the cancellation at once, so no kill undoes it.
    if (outcomes.every((outcome) => outcome === 'cancelled')) message.isIdFree = true
    else message.isIdFree ||= 'maybe'
  }

  /** @param response undefined if there is no such message. */
  answered(response: Cancelled | undefined): void {
    if (response !== undefined && response.cancelled.length > 0)
      this.#message.cancellation = 'confirmed'
    for (const { name, tracked, outcome } of this.#expected) {
      const actual = response?.cancelled.some((one) => one === name) === true ? 'cancelled' : 'late'
      if (actual !== outcome && outcome !== 'either') {
        const what = `${this.#message.name} was ${actual} in ${this.#message.topic}/${name}`
        this.#model.violate(INVARIANT, `${what} instead of ${outcome}`)
      }
      // The cancellation now survives a kill.
      if (outcome === 'cancelled') tracked!.isCancelled = true
    }
  }
}

function expectedOf(
  tracked: ExpectedMessage | undefined,
  isHeldBack: boolean,
  model: Model,
): Expected['outcome'] {
  if (tracked === undefined) return 'either'
  if (isHeldBack) return mayHaveExpired(tracked, model) ? 'either' : 'cancelled'
  const isInFlight = tracked.holder !== undefined
  if (!isInFlight)
    return mustBePresent(tracked, model) ? 'cancelled' : tracked.isAllowed ? 'either' : 'late'
  return tracked.deadlineMs > model.nowMs ? 'late' : 'either'
}
