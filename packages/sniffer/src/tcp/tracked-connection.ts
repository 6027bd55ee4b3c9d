// A connection in the capture, as reassembly keeps it.

import { Half } from './half.ts'
import type { Marks } from './marks.ts'
import { isWaiting, type Progress, settle } from './ordering.ts'
import type { Endpoint, StreamEnd } from './stream.ts'

export type Side = 0 | 1

export class TrackedConnection {
  /** The addresses of source and destination, then their ports, as in the packets of side 0. */
  key: Buffer
  /** The same for each other side of a NAT on which the connection was captured. */
  readonly aliases: Buffer[] = []
  /** Set once the connection has been introduced. */
  nsqd: { readonly side: Side; readonly aliases: Endpoint[] } | undefined
  /** Payload bytes in its segments, with duplicates. */
  segmentBytes = 0
  readonly halves: readonly [Half, Half] = [new Half(), new Half()]
  readonly openedAt: number
  /** Of its first packet. */
  readonly marks: Marks
  /** Which of several captures brought the last new bytes. */
  part: number
  lastAt: number
  /** Who sent the first SYN; undefined while none was seen. */
  opener: Side | undefined
  /** Whether it may have said something before the first bytes that are known. */
  isMidStream = true
  /** It isn't NSQ: nobody listens. */
  isIgnored = false

  // Its neighbours among all connections, by their last packets.
  older: TrackedConnection | undefined
  newer: TrackedConnection | undefined

  constructor(key: Buffer, marks: Marks, part: number, at: number) {
    this.marks = marks
    this.key = key
    this.part = part
    this.openedAt = at
    this.lastAt = at
  }

  get isWaiting(): boolean {
    return isWaiting(this.halves[0]) || isWaiting(this.halves[1])
  }

  /** A SYN of this side's connection, or the answer to it, was seen. */
  opened(by: Side): void {
    this.opener = by
    this.isMidStream = false
  }

  /** Tells what can be told by now, and the end of a direction that has nothing more to say. */
  settle(at: number, progress: Progress): void {
    const [a, b] = this.halves
    if (this.isWaiting) settle(a, b, at, progress)
    this.#endIfDone(a, b, at)
    this.#endIfDone(b, a, at)
  }

  /** Tells all that is held, with holes for what is missing. */
  giveUp(at: number, progress: Progress): void {
    settle(this.halves[0], this.halves[1], at, progress, true)
  }

  /** Tells all that is left, and the end of both directions. */
  end(at: number, how: StreamEnd, progress: Progress): void {
    this.giveUp(at, progress)
    for (const half of this.halves) half.end(at, half.position >= half.finAt ? 'fin' : how)
  }

  #endIfDone(half: Half, other: Half, at: number): void {
    // A FIN that was only guessed waits for the other side: there may be more to come.
    const isSure = half.isFinSeen || other.isEnded
    if (half.position >= half.finAt && isSure) half.end(at, 'fin')
  }
}
