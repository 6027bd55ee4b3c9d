// Hot. The reassembly state of one direction of a connection.

import type { HeldParts } from './held.ts'
import type { StreamEnd, StreamListener } from './stream.ts'

/** Timestamps from several processors or interfaces can be out of order by less than this. */
const MAX_JITTER_US = 1_000_000

export const NULL_LISTENER: StreamListener = { bytes() {}, hole() {}, end() {} }

export class HalfStream {
  listener: StreamListener = NULL_LISTENER
  /** Whether it is known where the direction begins. */
  isStarted = false
  /** Whether an empty segment has started it, and nothing has shown yet if that was a keep-alive probe. */
  mayBeProbed = false
  isEnded = false
  /** Bytes so far, with those in holes. All positions count from the start of the direction. */
  position = 0
  /** The position that the other side has acknowledged. */
  acknowledged = 0
  /** The position of its FIN, which is a guess unless `isFinSeen`. */
  finAt = Infinity
  isFinSeen = false
  held: HeldParts | undefined
  /** The packet number and time at which acknowledged bytes were first found missing; 0 while none are. */
  lossPacket = 0
  lossTime = 0
  /** Bytes in holes. */
  missingBytes = 0

  /** The sequence number of the first byte, as a signed number. */
  first = 0
  /** The sequence number of the next byte. */
  #next = 0
  #lastTime = 0

  start(sequence: number): void {
    this.first = sequence | 0
    this.#next = this.first
    this.isStarted = true
  }

  /** A keep-alive probe has the number before the next. The peer's acknowledgement or the next data shows that. */
  checkProbe(sequence: number): void {
    const position = this.positionOf(sequence)
    if (position <= 0) return
    if (position === 1 && this.position === 0 && this.held === undefined && !this.isFinSeen)
      this.start(sequence)
    this.mayBeProbed = false
  }

  /** Converts a sequence number, which wraps at 4 GiB, to a position. */
  positionOf(sequence: number): number {
    return this.position + ((sequence - this.#next) | 0)
  }

  /** Whether bytes at this position are in order for this direction. */
  isNext(position: number): boolean {
    return position === this.position && this.held === undefined && position < this.finAt
  }

  /**
   * The other side has received everything before this sequence number.
   *
   * @returns that position
   */
  acknowledge(sequence: number): number {
    const position = this.positionOf(sequence)
    // A FIN takes one sequence number. An acknowledgement beyond that disproves a guessed FIN.
    if (!this.isFinSeen && position > this.finAt + 1) this.finAt = Infinity
    const bytes = Math.min(position, this.finAt)
    if (bytes > this.acknowledged) this.acknowledged = bytes
    return bytes
  }

  /** Records a FIN at this position. */
  finish(position: number): void {
    this.finAt = position
    this.isFinSeen = true
  }

  /** Takes the bytes of the packet that is being read. */
  takeCurrent(bytes: Uint8Array, at: number): void {
    // The clock was set back. Keeping the later time would give all further bytes the same one.
    if (at < this.#lastTime - MAX_JITTER_US) this.#lastTime = at
    this.take(bytes, at)
  }

  take(bytes: Uint8Array, at: number): void {
    this.#advance(bytes.length)
    // An out-of-order segment reached the application only with the one that it waited for.
    if (at > this.#lastTime) this.#lastTime = at
    this.listener.bytes(bytes, this.#lastTime)
  }

  /** Reports a hole up to this position. @param isTimed see {@link StreamListener.hole} */
  skipTo(position: number, at: number, isTimed: boolean): void {
    const length = position - this.position
    this.#advance(length)
    this.missingBytes += length
    this.listener.hole(length, Math.max(at, this.#lastTime), isTimed)
  }

  end(at: number, how: StreamEnd): void {
    if (this.isEnded) return
    this.isEnded = true
    this.held?.clear()
    this.held = undefined
    this.listener.end(Math.max(at, this.#lastTime), how)
    this.listener = NULL_LISTENER
  }

  #advance(length: number): void {
    this.position += length
    this.#next = (this.#next + length) | 0
    this.lossPacket = 0
  }
}
