import { deadTopicName } from '@tsq/broker'

import { OF_LETTERS } from '../invariants/letters.ts'
import type { Message } from './message.ts'
import type { Owed } from './owed.ts'
import type { Truth } from './truth.ts'

const RULES = Object.entries(OF_LETTERS)

/** Precedes the channel's epoch in `##dead_id`. The epoch changes when the channel is reset. */
const EPOCH = '/'

/** What a dead letter records about its original message. */
export interface Death {
  /** The dead letter's id. */
  readonly id: string
  /** The original message's id. */
  readonly of: string
  readonly epoch: number
}

/** @param headers the dead letter's headers. */
export function deathIn(id: string, headers: unknown): Death {
  const deadId = (headers as Record<string, string>)['##dead_id']!
  const [of, epoch] = deadId.split(EPOCH) as [string, string]
  return { id, of, epoch: Number(epoch) }
}

/** Tracks and checks the dead letters that consumers and operators see. */
export class Letters {
  readonly #truth: Truth
  /** Ids of dead letters whose return nsqd has confirmed. */
  readonly #returned = new Set<string>()

  constructor(truth: Truth) {
    this.#truth = truth
  }

  /** A consumer of the dead-letter topic `dead` has received the dead letter of `message`. */
  arrived(message: Message, dead: string, id: string): void {
    const truth = this.#truth
    if (this.#returned.has(id) && truth.isClean) {
      truth.break('a letter that was returned is gone', `message ${message.name} is in ${dead}`)
    }
    for (const { topic, name, owed: all } of truth.channels) {
      const owed = all.get(message)
      if (owed !== undefined && deadTopicName(topic, name) === dead) {
        this.#take(owed, id, `message ${message.name} of ${topic}/${name}`)
        return
      }
    }
    truth.break('nothing is invented', `message ${message.name} is in ${dead}`)
  }

  #take(owed: Owed, id: string, what: string): void {
    const truth = this.#truth
    if (owed.letters.has(id)) return
    owed.letters.add(id)
    for (const [rule, holds] of RULES) if (!holds(owed, truth)) truth.break(rule, what)
    if (owed.letters.size <= owed.earlierDeaths) {
      // Probably from before the channel was reset. But a reset discards dead letters that are not written yet, so this may
      // be the current one.
      owed.isUnsure = true
      return
    }
    if (owed.settledMs === undefined) owed.settle(truth.nowMs)
    // After a power cut or an adoption, the channel may not know that the message was dead-lettered.
    if (!truth.isClean) owed.mayComeAgain = true
  }

  returned(ids: readonly string[]): void {
    for (const id of ids) this.#returned.add(id)
  }
}
