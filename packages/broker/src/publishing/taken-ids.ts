// Hot: sees every message of a batch with headers.

import type { Publisher } from './publisher.ts'

/** Consecutive messages of a batch that one publisher has forwarded. */
interface Forwarded {
  readonly publisher: Publisher
  readonly firstIndex: number
  readonly firstNumber: number
  count: number
}

/**
 * Finds the messages of a call that were refused because their ids belong to other content. A log
 * tells that at once, and a partition's leader with its acknowledgement.
 */
export class TakenIds {
  #count = 0
  readonly #indexes: number[] = []
  readonly #forwarded: Forwarded[] = []

  /** For a call of one message, which `publisher` has just published. */
  static ofLast(publisher: Publisher): TakenIds {
    const taken = new TakenIds()
    taken.note(publisher)
    return taken
  }

  /** Must follow the publish of each message. */
  note(publisher: Publisher): void {
    const index = this.#count++
    if (publisher.intake.wasTaken) this.#indexes.push(index)
    if (publisher.isTaken === undefined) return
    const last = this.#forwarded.at(-1)
    if (last?.publisher === publisher) last.count += 1
    else {
      const firstNumber = publisher.endSequence - 1
      this.#forwarded.push({ publisher, firstIndex: index, firstNumber, count: 1 })
    }
  }

  /** Whether a refusal is known before the acknowledgement. */
  get hasKnown(): boolean {
    return this.#indexes.length > 0
  }

  /** Whether {@link indexes} may have any. */
  get mayHaveAny(): boolean {
    return this.hasKnown || this.#forwarded.length > 0
  }

  /** The positions of the refused messages, ascending. Valid once the messages are acknowledged. */
  indexes(): number[] {
    const all = [...this.#indexes]
    for (const { publisher, firstIndex, firstNumber, count } of this.#forwarded) {
      if (publisher.hasTakenIds !== true) continue
      for (let i = 0; i < count; i++)
        if (publisher.isTaken!(firstNumber + i)) all.push(firstIndex + i)
    }
    return all
  }
}
