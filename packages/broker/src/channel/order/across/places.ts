// Hot while a topic has retired partitions: a place is looked up for each message that is chosen.

// Where a key's first message stands among the first messages that other logs have of that key. The
// lowest place goes first. Any other place is the message's publish or due time, in Unix ms.

/** The log has the key, and its next message keeps it if that is {@link BACKLOG} too. */
export const PASSED_ON = -3
/** Like {@link GRANTED}, for a message whose place was {@link BACKLOG}. */
export const GRANTED_BACKLOG = -2
/** All other logs have let the message go first. It keeps its key until it is settled. */
export const GRANTED = -1
/** The message has been delivered before. */
export const STARTED = 0
/** The message was waiting when its log was retired. */
export const BACKLOG = 1
/** No message of a log that takes publishes has a lower place, unless it has started. */
export const EARLIEST_TIME = 2

const MIN_KEYS = 64

/** The place of each key's first message, as far as it is known. Keys go by the ids of their records. */
export class Places {
  /** For each key, a sequence number and its place. */
  #slots = new Float64Array(0)

  /** Undefined unless the place was set for this message. */
  get(key: number, sequence: number): number | undefined {
    return this.#slots[2 * key] === sequence ? this.#slots[2 * key + 1] : undefined
  }

  set(key: number, sequence: number, place: number): void {
    if (2 * key >= this.#slots.length) {
      const slots = new Float64Array(2 * Math.max(MIN_KEYS, Math.ceil(1.5 * key)))
      slots.set(this.#slots)
      this.#slots = slots
    }
    this.#slots[2 * key] = sequence
    this.#slots[2 * key + 1] = place
  }
}
