// Decides when a guessed position is trusted, and then emits the events that were held meanwhile.

import type { Reader } from '../reader.ts'
import { otherProtocolOf } from '../others/other-protocols.ts'
import { Backlog, type BacklogMemory, type HeldEvent, type Side } from './backlog.ts'
import { ResyncConfidence } from './confidence.ts'
import { OtherRequest } from './other-request.ts'

const SIDES = ['client', 'nsqd'] as const

type Readers = Readonly<Record<Side, Reader & { isSure: boolean }>>
type OnResync = (side: Side, skippedBytes: number, at: number) => void

export class Resync {
  readonly confidence = new ResyncConfidence()
  readonly backlog: Backlog
  readonly #readers: Readers
  readonly #memory: BacklogMemory
  readonly #onResync: OnResync
  #request: OtherRequest | undefined

  constructor(readers: Readers, memory: BacklogMemory, onResync: OnResync) {
    this.#readers = readers
    this.#memory = memory
    this.#onResync = onResync
    this.backlog = new Backlog(memory)
  }

  /** Holds the event that a side's reader has just parsed. @param emit must not use borrowed bytes */
  hold(
    side: Side,
    kind: HeldEvent['kind'],
    at: number,
    emit: () => void,
    { bodyBytes = 0, flight = -1 } = {},
  ): void {
    const { cursor, isSure } = this.#readers[side]
    const { offset, lostAt } = this.#readers.client.cursor
    const event = { side, kind, start: cursor.start, at, isSure, bodyBytes, flight, emit }
    this.backlog.add(event, offset, lostAt)
  }

  /** Whether a response can be emitted at once. If so it is counted, and otherwise it must be held. */
  passesResponse(): boolean {
    const { client, nsqd } = this.#readers
    if (!nsqd.isSure || this.backlog.hasPublishes) return false
    this.backlog.countResponse(client.cursor.offset)
    return true
  }

  /** Call it before each of the client's reads. */
  beforeClientRead(view: Buffer, at: number): void {
    const { isSure, cursor } = this.#readers.client
    const protocol = isSure || this.#request !== undefined ? undefined : otherProtocolOf(view)
    if (protocol !== undefined) {
      this.#request = new OtherRequest(protocol, cursor.offset, this.#memory)
    }
    this.#request?.add(view, at)
    this.confidence.beforeClientRead()
    if (this.confidence.isSure) this.confirm(at)
    else if (this.backlog.isDecided) this.#join(at)
    if (this.backlog.isFull) this.settle(at)
  }

  /** Call it before each of nsqd's guessed reads. Returns the request of another protocol that the read responds to. */
  takeRequest(view: Buffer, at: number): OtherRequest | undefined {
    const request = this.#request
    this.#request = undefined
    if (request?.protocol.isResponse(view) === true) return request
    request?.release()
    if (this.backlog.isFull) this.settle(at)
    return undefined
  }

  /** Both sides are guessed right from here on. @param isProof see {@link Backlog.confirm} */
  confirm(at: number, isProof?: (event: HeldEvent) => boolean): void {
    this.backlog.confirm(isProof)
    if (this.backlog.isDecided) this.#join(at)
  }

  beforeHole(at: number): void {
    this.#dropRequest()
    if (this.backlog.isLikelyBeforeHole) this.#join(at)
  }

  advanceTo(now: number): void {
    if (this.backlog.isDue(now)) this.#join(now)
    else if (this.backlog.isExpired(now)) this.drop()
  }

  /** Empties the backlog by the evidence so far. */
  settle(at: number): void {
    this.#dropRequest()
    if (this.backlog.isLikely) this.#join(at)
    else this.drop()
  }

  /** Discards the guessed events of one side, or of both. */
  drop(side?: Side): void {
    this.confidence.restart()
    const responses = this.backlog.drop(side)
    if (this.#readers.nsqd.isSure) for (const { emit } of responses) emit()
  }

  #dropRequest(): void {
    this.#request?.release()
    this.#request = undefined
  }

  #join(at: number): void {
    this.confidence.restart()
    this.#dropRequest()
    const events = this.backlog.release()
    for (const side of SIDES) {
      const reader = this.#readers[side]
      if (reader.isSure) continue
      reader.isSure = true
      const first = events.find((event) => event.side === side)
      const skippedBytes = reader.cursor.resume(first?.start ?? reader.cursor.start)
      this.#onResync(side, skippedBytes, first?.at ?? at)
    }
    for (const { emit } of events) emit()
  }
}
