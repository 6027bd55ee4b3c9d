import { deadTopicName } from '@tsq/broker'

import { DEAD_LETTER_INVARIANTS } from '../invariants/dead-letters.ts'
import type { Message } from './message.ts'
import type { ExpectedMessage } from './expected-message.ts'
import type { Model } from './model.ts'

const INVARIANTS = Object.entries(DEAD_LETTER_INVARIANTS)

/** Precedes the channel's epoch in `##dead_id`. The epoch changes when the channel is reset. */
const EPOCH = '/'

/** What a dead letter records about its original message. */
export interface DeadLetterOrigin {
  /** The dead letter's id. */
  readonly id: string
  /** The original message's id. */
  readonly of: string
  readonly epoch: number
}

/** @param headers the dead letter's headers. */
export function originOf(id: string, headers: unknown): DeadLetterOrigin {
  const deadId = (headers as Record<string, string>)['##dead_id']!
  const [of, epoch] = deadId.split(EPOCH) as [string, string]
  return { id, of, epoch: Number(epoch) }
}

/** Tracks and checks the dead letters that consumers and operators see. */
export class DeadLetters {
  readonly #model: Model
  /** Ids of dead letters whose return nsqd has confirmed. */
  readonly #returned = new Set<string>()

  constructor(model: Model) {
    this.#model = model
  }

  /** A consumer of the dead-letter topic `dead` has received the dead letter of `message`. */
  arrived(message: Message, dead: string, id: string): void {
    const model = this.#model
    if (this.#returned.has(id) && model.isClean) {
      model.violate('a returned dead letter is removed', `message ${message.name} is in ${dead}`)
    }
    for (const { topic, name, tracked: all } of model.channels) {
      const tracked = all.get(message)
      if (tracked !== undefined && deadTopicName(topic, name) === dead) {
        this.#take(tracked, id, `message ${message.name} of ${topic}/${name}`)
        return
      }
    }
    model.violate('only published messages are delivered', `message ${message.name} is in ${dead}`)
  }

  #take(tracked: ExpectedMessage, id: string, what: string): void {
    const model = this.#model
    if (tracked.deadLetters.has(id)) return
    tracked.deadLetters.add(id)
    for (const [invariant, holds] of INVARIANTS)
      if (!holds(tracked, model)) model.violate(invariant, what)
    if (tracked.deadLetters.size <= tracked.earlierDeadLetters) {
      // Probably from before the channel was reset. But a reset discards dead letters that are not written yet, so this may
      // be the current one.
      tracked.isUncertain = true
      return
    }
    if (tracked.settledMs === undefined) tracked.settle(model.nowMs)
    // After a power cut, the channel may not know that the message was dead-lettered.
    if (!model.isClean) tracked.mayBeRedelivered = true
  }

  returned(ids: readonly string[]): void {
    for (const id of ids) this.#returned.add(id)
  }
}
