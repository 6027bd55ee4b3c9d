// Hot: every frame from nsqd. All bytes are borrowed for the call.

import {
  ATTEMPTS_OFFSET,
  extensionBytesAt,
  isFatalErrorCode,
  MESSAGE_FRAME_HEADER_BYTES,
  MESSAGE_ID_BYTES,
  MESSAGE_ID_OFFSET,
  readUint32,
  TIMESTAMP_OFFSET,
} from '@tsq/protocol'

import type { Body } from '../body.ts'
import type { CommandName } from '../command-names.ts'
import { type NsqEvent, UNKNOWN } from '../event.ts'
import { readNegotiated } from '../identity.ts'
import type { SessionParts } from './session-parts.ts'

const US_PER_MS = 1_000
const NS_PER_US = 1_000
const WORD = 2 ** 32

/** Turns nsqd's frames into events. */
export class FrameHandler {
  readonly #session: SessionParts
  /** Whether messages are delivered with headers. */
  #isExtended = false
  /** Whether nsqd's last response was an error after which it closes the connection. */
  #hasFailed = false

  constructor(session: SessionParts) {
    this.#session = session
  }

  /** A message whose frame begins at `frameAt`. The body may be in another buffer than the header. */
  onMessage(header: Buffer, frameAt: number, body: Body, at: number): void {
    const session = this.#session
    const { isSure } = session.server
    const idAt = frameAt + MESSAGE_ID_OFFSET
    const attemptsAt = frameAt + ATTEMPTS_OFFSET
    const attempts = (header[attemptsAt]! << 8) | header[attemptsAt + 1]!
    const headerBytes =
      this.#isExtended && body.start < body.end ? extensionBytesAt(body.source, body.start) : 0
    const bytes = body.size - headerBytes
    // A missing FIN proves a timeout only if both sides are in sync.
    const isCertain = isSure && session.client.isSure
    session.deliveries.deliver(header, idAt, at, body.isTimed, attempts, bytes, isCertain)
    if (!isSure) return this.#holdDelivery(header, frameAt, body, at)
    session.account.messages += 1
    if (session.topic === '') session.topic = session.channel = UNKNOWN
    const stampAt = frameAt + TIMESTAMP_OFFSET
    const stampNs = readUint32(header, stampAt) * WORD + readUint32(header, stampAt + 4)
    const event = session.events.begin('deliver', at)
    event.attempts = attempts
    if (body.isTimed) event.age = at - stampNs / NS_PER_US
    event.bytes = bytes
    session.events.setId(header, idAt)
    session.events.setBody(body, headerBytes)
    if (headerBytes <= body.end - body.start) event.extensionBytes = headerBytes
    session.events.emit()
  }

  onHeartbeat(at: number): void {
    const session = this.#session
    if (!session.server.isSure) {
      return session.resync.hold('nsqd', 'heartbeat', at, () => this.onHeartbeat(at))
    }
    session.heartbeatAt = at
    session.events.begin('heartbeat', at)
    session.events.emit()
  }

  onResponse(data: Body, at: number): void {
    const session = this.#session
    if (!data.isWhole) return this.loseResponse(at)
    if (session.isResyncing) {
      session.resync.confidence.countResponse()
      if (this.#holdResponse('onResponse', data, at)) return
    }
    this.#hasFailed = false
    if (!session.layers.takeResponse(at)) {
      const event = session.events.begin('ok', at)
      session.events.describeResponse(at)
      const isIdentified = event.command === 'IDENTIFY'
      session.events.emit()
      if (isIdentified) this.#negotiate(data, at)
    }
  }

  onError(data: Body, at: number): void {
    const session = this.#session
    if (!data.isWhole) return this.loseResponse(at)
    if (session.isResyncing && this.#holdResponse('onError', data, at)) return
    const text = Buffer.from(data.source.subarray(data.start, data.end)).toString('utf8')
    const codeEnd = text.includes(' ') ? text.indexOf(' ') : text.length
    const code = text.slice(0, codeEnd)
    const event = session.events.begin('error', at)
    if (isFatalErrorCode(code)) {
      if (session.responses.isUncertain && text.includes('PUB'))
        session.account.unmatchedErrors += 1
      this.#hasFailed = true
      session.events.describeResponse(at)
    } else if (code === 'E_ID_TAKEN') session.events.describeResponse(at)
    else this.#describeSettled(event, text)
    event.reason = code
    event.text = text.slice(codeEnd + 1)
    session.events.emit()
    if (session.client.isStopped) session.fromClient.resume(undefined, at)
  }

  /** A response may be missing from the capture. */
  loseResponse(at: number): void {
    const session = this.#session
    session.responses.lose()
    session.heartbeatAt = Number.NaN
    session.layers.loseResponse(at)
  }

  takeUnreadTags(): number[] {
    const { pending } = this.#session.responses
    const tags: number[] = []
    while (this.#hasFailed && pending.size > 0) tags.push(pending.tag[pending.shift()]!)
    return tags
  }

  /** Takes the command and id from an error such as `E_FIN_FAILED FIN 0000000000000000 failed ID not in flight`. */
  #describeSettled(event: NsqEvent, text: string): void {
    const [, command, id = ''] = text.split(' ', 3)
    const bytes = Buffer.from(id, 'latin1')
    if (bytes.length !== MESSAGE_ID_BYTES) return
    event.command = command as CommandName
    this.#session.events.setId(bytes, 0)
  }

  /** Applies nsqd's response to IDENTIFY. */
  #negotiate(data: Body, at: number): void {
    const session = this.#session
    const negotiated = readNegotiated(data.source.subarray(data.start, data.end))
    if (negotiated.msgTimeoutMs !== undefined)
      session.deliveries.msgTimeout = negotiated.msgTimeoutMs * US_PER_MS
    if (negotiated.maxMsgTimeoutMs !== undefined) {
      session.deliveries.maxMsgTimeout = negotiated.maxMsgTimeoutMs * US_PER_MS
    }
    this.#isExtended = negotiated.isExtended
    session.layers.negotiate(negotiated, at)
  }

  // A guessed frame is copied, and handled again once the guess is confirmed. These are separate methods because a
  // closure in a hot method costs an allocation on every call.

  #holdDelivery(source: Buffer, frameAt: number, body: Body, at: number): void {
    const { deliveries, heldBodyBytes, resync } = this.#session
    const flight = deliveries.table.find(source, frameAt + MESSAGE_ID_OFFSET)
    const header = Buffer.from(source.subarray(frameAt, frameAt + MESSAGE_FRAME_HEADER_BYTES))
    const copy = body.clone(heldBodyBytes)
    const emit = (): void => this.onMessage(header, 0, copy, at)
    resync.hold('nsqd', 'delivery', at, emit, { bodyBytes: copy.end, flight })
  }

  /** Returns false, and holds nothing, if the response is certain and follows no held publish. */
  #holdResponse(method: 'onResponse' | 'onError', data: Body, at: number): boolean {
    const { resync } = this.#session
    if (resync.passesResponse()) return false
    const copy = data.clone(data.size)
    resync.hold('nsqd', 'response', at, () => this[method](copy, at), { bodyBytes: copy.end })
    return true
  }
}
