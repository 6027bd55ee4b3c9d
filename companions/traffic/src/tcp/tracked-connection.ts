import { HalfStream } from './half-stream.ts'
import type { Fingerprint } from './fingerprint.ts'
import { isWaiting, type Progress, settle } from './ordering.ts'
import type { Endpoint, StreamEnd } from './stream.ts'

export type Side = 0 | 1

export class TrackedConnection {
  /** The addresses of source and destination, then their ports, as in the packets of side 0. */
  key: Buffer
  /** The connection's key on each other side of a NAT on which it was captured. */
  readonly aliases: Buffer[] = []
  /** Set once the connection has been classified. */
  nsqd: { readonly side: Side; readonly aliases: Endpoint[] } | undefined
  /** Payload bytes in its segments, with duplicates. */
  segmentBytes = 0
  readonly halves: readonly [HalfStream, HalfStream] = [new HalfStream(), new HalfStream()]
  readonly openedAt: number
  /** The fingerprint of the connection's first packet. */
  readonly fingerprint: Fingerprint
  /** Which of several captures brought the last new bytes. */
  part: number
  lastAt: number
  /** The side that sent the first SYN; undefined until one is seen. */
  opener: Side | undefined
  /** Whether bytes may have been sent before the first captured ones. */
  isMidStream = true
  /** Set if it is not NSQ. */
  isIgnored = false

  // Links in the table's list of connections by their latest packet.
  older: TrackedConnection | undefined
  newer: TrackedConnection | undefined

  constructor(key: Buffer, fingerprint: Fingerprint, part: number, at: number) {
    this.fingerprint = fingerprint
    this.key = key
    this.part = part
    this.openedAt = at
    this.lastAt = at
  }

  get isWaiting(): boolean {
    return isWaiting(this.halves[0]) || isWaiting(this.halves[1])
  }

  /** Records a SYN or SYN-ACK. @param by the side that opened the connection */
  opened(by: Side): void {
    this.opener = by
    this.isMidStream = false
  }

  /** Delivers what has become deliverable, and ends each direction that has reached its FIN. */
  settle(at: number, progress: Progress): void {
    const [a, b] = this.halves
    if (this.isWaiting) settle(a, b, at, progress)
    this.#endIfDone(a, b, at)
    this.#endIfDone(b, a, at)
  }

  /** Delivers all held segments, with holes for what is missing. */
  giveUp(at: number, progress: Progress): void {
    settle(this.halves[0], this.halves[1], at, progress, true)
  }

  /** Delivers all held segments, and ends both directions. */
  end(at: number, how: StreamEnd, progress: Progress): void {
    this.giveUp(at, progress)
    for (const half of this.halves) half.end(at, half.position >= half.finAt ? 'fin' : how)
  }

  #endIfDone(half: HalfStream, other: HalfStream, at: number): void {
    // A FIN that was only guessed waits for the other side: there may be more to come.
    const isSure = half.isFinSeen || other.isEnded
    if (half.position >= half.finAt && isSure) half.end(at, 'fin')
  }
}
