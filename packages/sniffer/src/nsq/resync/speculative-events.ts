// Copies what a guessing reader parsed, so that the session can process it again once the guess is confirmed.
// It is apart from the session also because a closure in a hot method costs an allocation on every call.

import { MESSAGE_FRAME_HEADER_BYTES, MESSAGE_ID_BYTES } from '@tsq/protocol'

import type { Body } from '../body.ts'
import type { CommandName } from '../command-names.ts'
import type { ProtocolHandler } from '../protocol-handler.ts'
import type { Resync } from './resync.ts'

/** Enough of a body for the count of a batch, or the length of headers. */
const MIN_KEPT_BYTES = 16

export class SpeculativeEvents {
  readonly #session: ProtocolHandler
  readonly #resync: Resync
  readonly #keptBytes: number

  constructor(session: ProtocolHandler, resync: Resync, keptBytes: number) {
    this.#session = session
    this.#resync = resync
    this.#keptBytes = Math.max(MIN_KEPT_BYTES, keptBytes)
  }

  publish(
    command: CommandName,
    topic: string,
    delay: number,
    body: Body,
    beganAt: number,
    at: number,
  ): void {
    const copy = body.clone(this.#keptBytes)
    const emit = (): void => this.#session.onPublish(command, topic, delay, copy, beganAt, at)
    this.#resync.hold('client', 'publish', at, emit, { bodyBytes: copy.end })
  }

  subscribe(topic: string, channel: string, at: number): void {
    // Its response would be counted for a publish.
    this.#session.suspect()
    this.#resync.hold('client', 'other', at, () => this.#session.onSub(topic, channel, at))
  }

  rdy(count: number, at: number): void {
    this.#resync.hold('client', 'other', at, () => this.#session.onRdy(count, at))
  }

  settle(
    command: 'FIN' | 'REQ' | 'TOUCH',
    source: Buffer,
    idAt: number,
    delay: number,
    at: number,
  ): void {
    const id = Buffer.from(source.subarray(idAt, idAt + MESSAGE_ID_BYTES))
    this.#resync.hold('client', 'other', at, () => {
      if (command === 'TOUCH') this.#session.onTouch(id, 0, at)
      else this.#session.onFinOrReq(command, id, 0, delay, at)
    })
  }

  /** @param flight its position in the table of messages in flight */
  delivery(source: Buffer, frameAt: number, body: Body, flight: number, at: number): void {
    const header = Buffer.from(source.subarray(frameAt, frameAt + MESSAGE_FRAME_HEADER_BYTES))
    const copy = body.clone(this.#keptBytes)
    const emit = (): void => this.#session.onMessage(header, 0, copy, at)
    this.#resync.hold('nsqd', 'delivery', at, emit, { bodyBytes: copy.end, flight })
  }

  /** Returns false, and holds nothing, if the response is certain and follows no held publish. */
  response(method: 'onResponse' | 'onError', data: Body, at: number): boolean {
    if (this.#resync.passesResponse()) return false
    const copy = data.clone(data.size)
    const emit = (): void => this.#session[method](copy, at)
    this.#resync.hold('nsqd', 'response', at, emit, { bodyBytes: copy.end })
    return true
  }
}
