const UNSEEN = 0
const SEEN = 1
const STORED_TWICE = 2

/**
 * Counts what a replicated topic rules out, from the deliveries alone. Message `n` belongs to key `n % keys`, and is
 * published after message `n - keys` was acknowledged.
 */
export class Anomalies {
  /** Messages that were delivered under more than one message id. */
  storedTwice = 0
  /** Messages that were first delivered before an earlier message of their key. */
  outOfOrder = 0
  readonly #states: Uint8Array
  /** The message id of each first delivery. */
  readonly #ids: BigUint64Array
  /** By key: its lowest number that has not been delivered. */
  readonly #expected: Uint32Array

  constructor(messages: number, keys: number) {
    this.#states = new Uint8Array(messages)
    this.#ids = new BigUint64Array(messages)
    this.#expected = Uint32Array.from({ length: keys }, (_, key) => key)
  }

  /** @param messageId 16 hexadecimal digits. */
  deliver(number: number, messageId: string): void {
    const id = BigInt(`0x${messageId}`)
    if (this.#states[number] === UNSEEN) {
      this.#states[number] = SEEN
      this.#ids[number] = id
      this.#checkOrder(number)
    } else if (this.#states[number] === SEEN && this.#ids[number] !== id) {
      this.#states[number] = STORED_TWICE
      this.storedTwice++
    }
  }

  #checkOrder(number: number): void {
    const keys = this.#expected.length
    const key = number % keys
    if (number !== this.#expected[key]) this.outOfOrder++
    let next = this.#expected[key]!
    while (next < this.#states.length && this.#states[next] !== UNSEEN) next += keys
    this.#expected[key] = next
  }
}
