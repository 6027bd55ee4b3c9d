// Hot. A ring buffer of recent publishes, for matching a delivery to its publish. nsqd's timestamp on a message lies
// between the publish and its response.

import type { NsqEvent, SessionState } from '../nsq/event.ts'

/** Older entries are overwritten. */
const CAPACITY = 1 << 17

export interface Publish {
  readonly session: SessionState
  readonly command: string
  readonly beganAt: number
  /** The time of its response; NaN if none was seen. */
  readonly respondedAt: number
  readonly bytes: number
  readonly count: number
}

export class Publishes {
  readonly #sessions: SessionState[] = []
  readonly #topics: string[] = []
  readonly #commands: string[] = []
  readonly #beganAt = new Float64Array(CAPACITY)
  readonly #respondedAt = new Float64Array(CAPACITY)
  readonly #bytes = new Float64Array(CAPACITY)
  readonly #counts = new Float64Array(CAPACITY)
  #next = 0

  /** Call it for each `pub` and `ok` event. */
  add(event: NsqEvent): void {
    if (event.kind === 'ok') {
      // The tag is the publish's sequence number, from 1. Its entry may have been overwritten since.
      if (event.tag > this.#next - CAPACITY && event.tag > 0) {
        this.#respondedAt[(event.tag - 1) % CAPACITY] = event.at
      }
      return
    }
    const at = this.#next % CAPACITY
    this.#sessions[at] = event.session
    this.#topics[at] = event.topic
    this.#commands[at] = event.command
    this.#beganAt[at] = event.beganAt
    this.#respondedAt[at] = Number.NaN
    this.#bytes[at] = event.bytes
    this.#counts[at] = event.count
    this.#next++
    event.tag = this.#next
  }

  /**
   * Returns the publishes that could have carried a message: usually one.
   *
   * @param bytes the size of its body
   * @param stamp nsqd's timestamp on it
   */
  of(topic: string, bytes: number, stamp: number): Publish[] {
    const found: Publish[] = []
    for (let number = Math.max(0, this.#next - CAPACITY); number < this.#next; number++) {
      const at = number % CAPACITY
      const isInTime = this.#beganAt[at]! <= stamp && !(this.#respondedAt[at]! < stamp)
      if (!isInTime || this.#topics[at] !== topic) continue
      const isAlone = this.#commands[at] === 'PUB' || this.#commands[at] === 'DPUB'
      if (isAlone ? this.#bytes[at] !== bytes : this.#bytes[at]! < bytes) continue
      found.push({
        session: this.#sessions[at]!,
        command: this.#commands[at]!,
        beganAt: this.#beganAt[at]!,
        respondedAt: this.#respondedAt[at]!,
        bytes: this.#bytes[at]!,
        count: this.#counts[at]!,
      })
    }
    return found
  }
}
