// Hot: every command and every frame of a connection ends up here.

import {
  ATTEMPTS_OFFSET,
  extensionBytesAt,
  isFatalErrorCode,
  MESSAGE_ID_BYTES,
  MESSAGE_ID_OFFSET,
  readUint32,
  TIMESTAMP_OFFSET,
} from '@tsq/protocol'

import type { CaptureAccount, OpaqueEncoding } from '../account.ts'
import type { Connection, ConnectionListener, StreamEnd } from '../tcp/stream.ts'
import type { Body } from './body.ts'
import { ClientSide } from './client-side.ts'
import type { CommandName, LookupCommandName } from './command-names.ts'
import { Direction } from './direction.ts'
import type { EventKind, NsqEvent, SessionState } from './event.ts'
import { type Identity, readNegotiated, readIdentity } from './identity.ts'
import { InFlight } from './pending/in-flight.ts'
import type { BacklogMemory, Side } from './resync/backlog.ts'
import { SpeculativeEvents } from './resync/speculative-events.ts'
import type { ResyncConfidence } from './resync/confidence.ts'
import type { OtherRequest } from './resync/other-request.ts'
import { Resync } from './resync/resync.ts'
import { Layers } from './layers/layers.ts'
import type { Names } from './names.ts'
import { HTTP, type OtherProtocol } from './others/other-protocols.ts'
import type { ProtocolHandler } from './protocol-handler.ts'
import { ResponseMatcher } from './pending/response-matcher.ts'
import { ServerSide } from './server-side.ts'
import type { SessionOptions } from './session-options.ts'

const MS = 1_000
const NS = 1_000
const WORD = 2 ** 32
const ID_WORDS = MESSAGE_ID_BYTES / 4
const SIDES = 2
/** The topic and channel of a consumer whose SUB was not captured. */
export const UNKNOWN = '?'

const LOOKUP_EVENTS = { REGISTER: 'register', UNREGISTER: 'unregister', PING: 'ping' } as const

/** What all sessions of a decoder share. */
export interface SessionContext {
  readonly account: CaptureAccount
  readonly backlogMemory: BacklogMemory
  readonly names: Names
  readonly event: NsqEvent
  readonly listener: (event: NsqEvent) => void
  /** Called with the capture's time before bytes are read. */
  readonly onTime: (at: number) => void
  readonly options: SessionOptions
}

/**
 * The protocol state of one connection to nsqd. The two readers call it with commands and frames, and it emits events.
 * While a side's position is only guessed, its events are held: see `resync/`.
 */
export class Session implements ConnectionListener, ProtocolHandler, SessionState {
  readonly connection: Connection
  readonly names: Names
  identity: Identity | undefined
  topic = ''
  channel = ''
  readyCount = 0
  readonly fromClient: Direction
  readonly fromNsqd: Direction
  readonly confidence: ResyncConfidence
  isHttp = false
  readonly #resync: Resync
  readonly #speculative: SpeculativeEvents
  readonly #client: ClientSide
  readonly #server: ServerSide
  readonly #context: SessionContext
  readonly #event: NsqEvent
  readonly #inFlight = new InFlight((position, at) => this.#timeOut(position, at))
  readonly #responses: ResponseMatcher
  readonly #layers: Layers
  /** Whether messages are delivered with headers. */
  #isExtended = false
  #heartbeatAt = Number.NaN
  /** Whether nsqd's last response was an error after which it closes the connection. */
  #hasFailed = false
  #ends = 0

  constructor(connection: Connection, context: SessionContext) {
    const { names, event, onTime, options } = context
    this.connection = connection
    this.names = names
    this.#context = context
    this.#event = event
    this.#responses = new ResponseMatcher(!connection.isMidStream)
    this.#client = new ClientSide(this, options, connection.isMidStream)
    this.#server = new ServerSide(this, options, connection.isMidStream)
    const readers = { client: this.#client, nsqd: this.#server }
    this.#resync = new Resync(readers, context.backlogMemory, (side, skippedBytes, at) => {
      const resync = this.#begin('resync', at)
      resync.reason = side
      resync.bytes = skippedBytes
      this.#emit()
    })
    this.confidence = this.#resync.confidence
    this.#speculative = new SpeculativeEvents(this, this.#resync, options.keptBytes)
    const onOpaque = (encoding: OpaqueEncoding, matches: number): void => {
      this.suspect()
      // One match can be a coincidence.
      if (matches === 2) context.account.onOpaque(encoding)
    }
    const onHole = (length: number, at: number): void => {
      if (this.isResyncing) this.#resync.beforeHole(at)
      this.#begin('hole', at).bytes = length
      this.#emit()
    }
    const onEnd = (at: number, how: StreamEnd): void => this.#end(at, how)
    this.fromClient = new Direction(this.#client, { onTime, onHole, onOpaque, onEnd })
    this.fromNsqd = new Direction(this.#server, { onTime, onHole, onOpaque, onEnd })
    this.#layers = new Layers(
      { reader: this.#client, direction: this.fromClient },
      { reader: this.#server, direction: this.fromNsqd },
      options,
      (version, text, at, isReadable) => this.#encrypted(version, text, at, isReadable),
    )
    this.#begin('open', connection.openedAt)
    this.#emit()
  }

  get inFlight(): number {
    return this.#inFlight.count
  }

  /** Whether the position of either side is only guessed. */
  get isResyncing(): boolean {
    return !(this.#client.isSure && this.#server.isSure)
  }

  get account(): CaptureAccount {
    return this.#context.account
  }

  takeUnreadTags(): number[] {
    const { pending } = this.#responses
    const tags: number[] = []
    while (this.#hasFailed && pending.size > 0) tags.push(pending.tag[pending.shift()]!)
    return tags
  }

  /**
   * Switches the connection to HTTP or to nsqlookupd's protocol.
   *
   * @param request the client's held bytes, if this is called during a read of nsqd's side
   */
  switchProtocol(protocol: OtherProtocol, at: number, request?: OtherRequest): void {
    const { requests, responses } = protocol.layers(this, this.#context.options.maxBodyBytes)
    this.isHttp = protocol === HTTP
    this.#resync.drop()
    for (const reader of [this.#client, this.#server]) {
      const { cursor } = reader
      cursor.resume(reader === this.#client ? (request?.start ?? cursor.offset) : cursor.offset)
      cursor.start = cursor.offset
      reader.isSure = true
    }
    // These protocols have one request at a time, so none is outstanding.
    this.#responses.settle()
    if (request === undefined) {
      this.#client.isStopped = true
      this.fromClient.begin(requests)
      this.fromNsqd.resume(responses, at)
    } else {
      this.#server.isStopped = true
      this.fromNsqd.begin(responses)
      this.fromClient.resume(requests, at)
      request.release(requests)
    }
  }

  /** Whether a guessed read from the server shows that this is another kind of connection. */
  isOtherResponse(view: Buffer, at: number): boolean {
    const request = this.#resync.takeRequest(view, at)
    if (request !== undefined) this.switchProtocol(request.protocol, at, request)
    return request !== undefined
  }

  /** Notes that guessed publishes may be part of a message body. */
  suspect(): void {
    this.#resync.backlog.isSuspect = true
  }

  // Commands from the client.

  /** The client's first bytes are the magic. If nsqd has sent nothing yet, only the TCP handshake was missed. */
  onMagic(): void {
    if (this.fromNsqd.bytesSeen > 0) return
    for (const reader of [this.#client, this.#server]) {
      reader.isSure = true
      reader.cursor.resume(0)
    }
  }

  /** Called before each of the client's reads during a resync. */
  beforeClientRead(view: Buffer, at: number): void {
    this.#resync.beforeClientRead(view, at)
  }

  /** @param body borrowed for the call, like all bytes passed to a session */
  onIdentify(body: Body, at: number): void {
    this.#addCommand('IDENTIFY', '', at)
    if (!this.#client.isSure) return this.suspect()
    this.identity = readIdentity(body.source.subarray(body.start, body.end))
    this.#client.isStopped = this.identity.asksForLayer && !this.fromClient.hasLayer
    this.#begin('identify', at).command = 'IDENTIFY'
    this.#emit()
  }

  /** An IDENTIFY from nsqd to nsqlookupd. */
  onNodeIdentify(identity: Identity, at: number): void {
    this.#addCommand('IDENTIFY', '', at)
    this.identity = identity
    this.#begin('identify', at).command = 'IDENTIFY'
    this.#emit()
  }

  onLookupCommand(command: LookupCommandName, topic: string, channel: string, at: number): void {
    this.#addCommand(command, topic, at)
    const event = this.#begin(LOOKUP_EVENTS[command], at)
    event.command = command
    event.topic = topic
    event.channel = channel
    this.#emit()
  }

  /** The secret is never exposed. */
  onAuth(at: number): void {
    this.#addCommand('AUTH', '', at)
    if (!this.#client.isSure) return this.suspect()
    this.#begin('auth', at).command = 'AUTH'
    this.#emit()
  }

  onSub(topic: string, channel: string, at: number): void {
    this.#addCommand('SUB', '', at)
    if (!this.#client.isSure) return this.#speculative.subscribe(topic, channel, at)
    this.topic = topic
    this.channel = channel
    this.#begin('sub', at).command = 'SUB'
    this.#emit()
  }

  onPublish(
    command: CommandName,
    topic: string,
    delay: number,
    body: Body,
    beganAt: number,
    at: number,
  ): void {
    const position = this.#addCommand(command, topic, body.isTimed ? at : Number.NaN)
    if (!this.#client.isSure)
      return this.#speculative.publish(command, topic, delay, body, beganAt, at)
    const isBatch = command === 'MPUB' || command === 'MPUB_EXT'
    const event = this.#begin('pub', at)
    event.command = command
    event.topic = topic
    event.channel = ''
    event.beganAt = beganAt
    event.delay = delay
    event.bytes = body.size
    event.count = 1
    if (isBatch) event.count = body.end - body.start < 4 ? 0 : readUint32(body.source, body.start)
    this.#context.account.messages += event.count
    this.#setBody(body, 0)
    this.#emit()
    if (position === -1) return
    const { pending } = this.#responses
    pending.count[position] = event.count
    pending.bytes[position] = body.size
    pending.tag[position] = event.tag
  }

  onRdy(count: number, at: number): void {
    if (!this.#client.isSure) return this.#speculative.rdy(count, at)
    this.readyCount = count
    const event = this.#begin('rdy', at)
    event.command = 'RDY'
    event.count = count
    this.#emit()
  }

  /** FIN and REQ. @param delay NaN for FIN. */
  onFinOrReq(
    command: 'FIN' | 'REQ',
    source: Buffer,
    idAt: number,
    delay: number,
    at: number,
  ): void {
    const position = this.#inFlight.table.find(source, idAt)
    if (this.isResyncing && !this.#confirmBy(position, at)) {
      return this.#speculative.settle(command, source, idAt, delay, at)
    }
    const event = this.#begin(command === 'FIN' ? 'fin' : 'req', at)
    event.command = command
    event.delay = delay
    this.#setId(source, idAt)
    this.#describeFlight(position, at)
    if (position !== -1) {
      event.isLate = this.#inFlight.hasTimedOut(position)
      this.#inFlight.settle(position)
    }
    this.#emit()
  }

  onTouch(source: Buffer, idAt: number, at: number): void {
    const position = this.#inFlight.table.find(source, idAt)
    if (this.isResyncing && !this.#confirmBy(position, at)) {
      return this.#speculative.settle('TOUCH', source, idAt, Number.NaN, at)
    }
    const event = this.#begin('touch', at)
    event.command = 'TOUCH'
    this.#setId(source, idAt)
    if (position !== -1) this.#inFlight.touch(position, at)
    this.#describeFlight(position, at)
    this.#emit()
  }

  /** NOP and CLS. */
  onNopOrCls(command: 'NOP' | 'CLS', at: number): void {
    if (command === 'CLS') this.#addCommand(command, '', at)
    else if (this.isResyncing && this.#awaitsNop) {
      this.#resync.confirm(at, ({ kind }) => kind === 'heartbeat')
    }
    if (!this.#client.isSure) {
      return this.#resync.hold('client', 'other', at, () => this.onNopOrCls(command, at))
    }
    const event = this.#begin(command === 'CLS' ? 'cls' : 'nop', at)
    event.command = command
    if (command === 'NOP') {
      event.latency = at - this.#heartbeatAt
      this.#heartbeatAt = Number.NaN
    }
    this.#emit()
  }

  // Frames from nsqd.

  /** A message whose frame begins at `frameAt`. The body may be in another buffer than the header. */
  onMessage(header: Buffer, frameAt: number, body: Body, at: number): void {
    const { isSure } = this.#server
    const idAt = frameAt + MESSAGE_ID_OFFSET
    const attemptsAt = frameAt + ATTEMPTS_OFFSET
    const attempts = (header[attemptsAt]! << 8) | header[attemptsAt + 1]!
    const headerBytes =
      this.#isExtended && body.start < body.end ? extensionBytesAt(body.source, body.start) : 0
    const bytes = body.size - headerBytes
    // A missing FIN proves a timeout only if both sides are in sync.
    const isCertain = isSure && this.#client.isSure
    this.#inFlight.deliver(header, idAt, at, body.isTimed, attempts, bytes, isCertain)
    if (!isSure) {
      const flight = this.#inFlight.table.find(header, idAt)
      return this.#speculative.delivery(header, frameAt, body, flight, at)
    }
    this.#context.account.messages += 1
    if (this.topic === '') this.topic = this.channel = UNKNOWN
    const stampAt = frameAt + TIMESTAMP_OFFSET
    const stampNs = readUint32(header, stampAt) * WORD + readUint32(header, stampAt + 4)
    const event = this.#begin('deliver', at)
    event.attempts = attempts
    if (body.isTimed) event.age = at - stampNs / NS
    event.bytes = bytes
    this.#setId(header, idAt)
    this.#setBody(body, headerBytes)
    this.#emit()
  }

  onHeartbeat(at: number): void {
    if (!this.#server.isSure) {
      return this.#resync.hold('nsqd', 'heartbeat', at, () => this.onHeartbeat(at))
    }
    this.#heartbeatAt = at
    this.#begin('heartbeat', at)
    this.#emit()
  }

  onResponse(data: Body, at: number): void {
    if (!data.isWhole) return this.#loseResponse(at)
    if (this.isResyncing) {
      this.confidence.countResponse()
      if (this.#speculative.response('onResponse', data, at)) return
    }
    this.#hasFailed = false
    if (!this.#layers.takeResponse(at)) {
      const event = this.#begin('ok', at)
      this.#describeResponse(at)
      const isIdentified = event.command === 'IDENTIFY'
      this.#emit()
      if (isIdentified) this.#negotiate(data, at)
    }
  }

  onError(data: Body, at: number): void {
    if (!data.isWhole) return this.#loseResponse(at)
    if (this.isResyncing && this.#speculative.response('onError', data, at)) return
    const text = Buffer.from(data.source.subarray(data.start, data.end)).toString('utf8')
    const codeEnd = text.includes(' ') ? text.indexOf(' ') : text.length
    const code = text.slice(0, codeEnd)
    const event = this.#begin('error', at)
    if (isFatalErrorCode(code)) {
      if (this.#responses.isUncertain && text.includes('PUB')) this.account.unmatchedErrors += 1
      this.#hasFailed = true
      this.#describeResponse(at)
    } else this.#describeSettled(text)
    event.reason = code
    event.text = text.slice(codeEnd + 1)
    this.#emit()
    if (this.#client.isStopped) this.fromClient.resume(undefined, at)
  }

  /** A response over HTTP or from nsqlookupd. @param reason empty on success */
  onOtherResponse(reason: string, text: string, at: number): void {
    const event = this.#begin(reason === '' ? 'ok' : 'error', at)
    this.#describeResponse(at)
    event.reason = reason
    event.text = text
    this.#emit()
  }

  // Holes and timeouts.

  /** An HTTP client has one request at a time, so none is outstanding after a hole. */
  clearPending(): void {
    this.#responses.settle()
  }

  /** One side has lost its command or frame boundaries. @param wasSure false if its position was only guessed */
  onDesync(side: Side, wasSure: boolean, at: number): void {
    this.#resync.drop(side)
    this.#loseResponse(at)
    if (side === 'client') this.#inFlight.markUncertain()
    else if (wasSure) this.#inFlight.keepGuesses()
    else this.#inFlight.dropGuesses()
    if (!wasSure) return
    this.#begin('desync', at).reason = side
    this.#emit()
  }

  /** Advances the clock and reports timed-out messages. */
  advanceTo(now: number): void {
    this.#layers.retryDeferred()
    if (this.isResyncing) this.#resync.advanceTo(now)
    this.#inFlight.advanceTo(now)
  }

  #timeOut(position: number, at: number): void {
    const event = this.#begin('timeout', at)
    this.#inFlight.table.copyId(position, event.id)
    event.hasId = true
    this.#describeFlight(position, at)
    this.#emit()
  }

  /** A response may be missing from the capture. */
  #loseResponse(at: number): void {
    this.#responses.lose()
    this.#heartbeatAt = Number.NaN
    this.#layers.loseResponse(at)
  }

  /** Confirms the guess if the client refers to a known delivery. Returns whether the client's side is now in sync. */
  #confirmBy(position: number, at: number): boolean {
    const isProof = position !== -1 && (this.#server.isSure || this.#inFlight.isGuessed(position))
    if (isProof) this.#resync.confirm(at, ({ flight }) => flight === position)
    return this.#client.isSure
  }

  /** Whether the last thing that nsqd sent is a heartbeat. */
  get #awaitsNop(): boolean {
    if (this.#server.isSure) return !Number.isNaN(this.#heartbeatAt)
    return this.#server.isBetween && this.#resync.backlog.endsWithHeartbeat
  }

  get #isOwn(): boolean {
    const { ownClientId } = this.#context.options
    return ownClientId !== undefined && this.identity?.clientId === ownClientId
  }

  #begin(kind: EventKind, at: number): NsqEvent {
    const event = this.#event
    event.begin(kind, this, at)
    event.topic = this.topic
    event.channel = this.channel
    return event
  }

  #emit(): void {
    this.#context.listener(this.#event)
  }

  #setId(source: Buffer, idAt: number): void {
    const { id } = this.#event
    for (let word = 0; word < ID_WORDS; word++) id[word] = readUint32(source, idAt + 4 * word)
    this.#event.hasId = true
  }

  /** @param skipped bytes at the beginning that are not shown. */
  #setBody(body: Body, skipped: number): void {
    const event = this.#event
    event.source = body.source
    event.start = Math.min(body.start + skipped, body.end)
    event.end = body.end
    event.isWhole = body.isWhole
  }

  #addCommand(command: CommandName, topic: string, at: number): number {
    if (!this.isResyncing) return this.#responses.addCommand(command, topic, at)
    this.confidence.countRequest()
    return -1
  }

  #describeFlight(position: number, at: number): void {
    if (position === -1) return
    const { table } = this.#inFlight
    const event = this.#event
    event.latency = at - table.deliveredAt[position]!
    event.attempts = table.attempts[position]!
    event.touches = table.touches[position]!
    event.bytes = table.bytes[position]!
  }

  /** Matches a response to its command, and copies the command's details into the event. */
  #describeResponse(at: number): void {
    const position = this.#responses.matchResponse(at)
    if (position === -1) return
    const { pending } = this.#responses
    const event = this.#event
    event.command = pending.command[position]!
    event.latency = at - pending.sentAt[position]!
    event.count = pending.count[position]!
    event.bytes = pending.bytes[position]!
    event.tag = pending.tag[position]!
    const topic = pending.topic[position]!
    if (topic === '') return
    event.topic = topic
    event.channel = ''
  }

  /** Takes the command and id from an error such as `E_FIN_FAILED FIN 0000000000000000 failed ID not in flight`. */
  #describeSettled(text: string): void {
    const [, command, id = ''] = text.split(' ', 3)
    const bytes = Buffer.from(id, 'latin1')
    if (bytes.length !== MESSAGE_ID_BYTES) return
    this.#event.command = command as CommandName
    this.#setId(bytes, 0)
  }

  /** Applies nsqd's response to IDENTIFY. */
  #negotiate(data: Body, at: number): void {
    const negotiated = readNegotiated(data.source.subarray(data.start, data.end))
    if (negotiated.msgTimeoutMs !== undefined)
      this.#inFlight.msgTimeout = negotiated.msgTimeoutMs * MS
    if (negotiated.maxMsgTimeoutMs !== undefined) {
      this.#inFlight.maxMsgTimeout = negotiated.maxMsgTimeoutMs * MS
    }
    this.#isExtended = negotiated.isExtended
    this.#layers.negotiate(negotiated, at)
  }

  #encrypted(version: string, text: string, at: number, isReadable: boolean): void {
    if (!isReadable && !this.#isOwn) this.account.onOpaque('tls')
    const event = this.#begin('encrypted', at)
    event.reason = version
    event.text = text
    this.#emit()
  }

  #end(at: number, how: StreamEnd): void {
    this.#ends += 1
    if (this.#ends < SIDES) return
    if (this.isResyncing) this.#resync.settle(at)
    this.advanceTo(at)
    const isClosed = how === 'fin' || how === 'rst'
    if (!this.#isOwn) {
      this.fromClient.addTo(this.account, isClosed)
      this.fromNsqd.addTo(this.account, isClosed)
    }
    const event = this.#begin('close', at)
    event.reason = how
    event.count = this.inFlight
    this.#emit()
  }
}
