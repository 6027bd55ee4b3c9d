import type { CaptureAccount, OpaqueEncoding } from '../account.ts'
import type { Connection, ConnectionListener, StreamEnd } from '../tcp/stream.ts'
import { ClientSide } from './client-side.ts'
import type { CommandName } from './command-names.ts'
import { Direction } from './direction.ts'
import type { NsqEvent, SessionState } from './event.ts'
import { CommandHandler } from './handlers/command-handler.ts'
import { EventWriter } from './handlers/event-writer.ts'
import { FrameHandler } from './handlers/frame-handler.ts'
import { OtherHandler } from './handlers/other-handler.ts'
import type { ProtocolHandler } from './handlers/protocol-handler.ts'
import type { SessionParts } from './handlers/session-parts.ts'
import type { Identity } from './identity.ts'
import { Layers } from './layers/layers.ts'
import type { Names } from './names.ts'
import { HTTP, type OtherProtocol } from './others/other-protocols.ts'
import { InFlight } from './pending/in-flight.ts'
import { ResponseMatcher } from './pending/response-matcher.ts'
import type { BacklogMemory, Side } from './resync/backlog.ts'
import type { OtherRequest } from './resync/other-request.ts'
import { Resync } from './resync/resync.ts'
import { ServerSide } from './server-side.ts'
import type { SessionOptions } from './session-options.ts'

const SIDES = 2
/** Enough of a body for the count of a batch, or the length of headers. */
const MIN_HELD_BODY_BYTES = 16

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
 * One connection to nsqd. Bytes pass through a `Direction` to a reader, which calls a handler with each command or
 * frame. The session holds their shared state, and handles holes, timeouts, protocol switches and the end.
 * While a side's position is only guessed, its events are held: see `resync/`.
 */
export class NsqSession implements ConnectionListener, ProtocolHandler, SessionParts, SessionState {
  readonly connection: Connection
  readonly names: Names
  identity: Identity | undefined
  topic = ''
  channel = ''
  readyCount = 0
  readonly fromClient: Direction
  readonly fromNsqd: Direction
  isHttp = false
  /** When nsqd sent the heartbeat that awaits a NOP; otherwise NaN. */
  heartbeatAt = Number.NaN
  readonly account: CaptureAccount
  readonly client: ClientSide
  readonly server: ServerSide
  readonly commands = new CommandHandler(this)
  readonly frames = new FrameHandler(this)
  readonly layers: Layers
  readonly deliveries = new InFlight((position, at) => this.#timeOut(position, at))
  readonly responses: ResponseMatcher
  readonly events: EventWriter
  readonly resync: Resync
  /** How much of a body a held event keeps. */
  readonly heldBodyBytes: number
  readonly #options: SessionOptions
  #ends = 0

  constructor(connection: Connection, context: SessionContext) {
    const { account, names, onTime, options } = context
    this.connection = connection
    this.names = names
    this.account = account
    this.#options = options
    this.heldBodyBytes = Math.max(MIN_HELD_BODY_BYTES, options.keptBytes)
    this.responses = new ResponseMatcher(!connection.isMidStream)
    this.events = new EventWriter(this, context.event, context.listener)
    this.client = new ClientSide(this, options, connection.isMidStream)
    this.server = new ServerSide(this, options, connection.isMidStream)
    const readers = { client: this.client, nsqd: this.server }
    this.resync = new Resync(readers, context.backlogMemory, (side, skippedBytes, at) => {
      const resync = this.events.begin('resync', at)
      resync.reason = side
      resync.bytes = skippedBytes
      this.events.emit()
    })
    const onOpaque = (encoding: OpaqueEncoding, matches: number): void => {
      this.suspect()
      // One match can be a coincidence.
      if (matches === 2) account.onOpaque(encoding)
    }
    const onHole = (length: number, at: number): void => {
      if (this.isResyncing) this.resync.beforeHole(at)
      this.events.begin('hole', at).bytes = length
      this.events.emit()
    }
    const onEnd = (at: number, how: StreamEnd): void => this.#end(at, how)
    this.fromClient = new Direction(this.client, { onTime, onHole, onOpaque, onEnd })
    this.fromNsqd = new Direction(this.server, { onTime, onHole, onOpaque, onEnd })
    this.layers = new Layers(
      { reader: this.client, direction: this.fromClient },
      { reader: this.server, direction: this.fromNsqd },
      options,
      (version, text, at, isReadable) => this.#encrypted(version, text, at, isReadable),
    )
    this.events.begin('open', connection.openedAt)
    this.events.emit()
  }

  get inFlight(): number {
    return this.deliveries.count
  }

  /** Whether the position of either side is only guessed. */
  get isResyncing(): boolean {
    return !(this.client.isSure && this.server.isSure)
  }

  takeUnreadTags(): number[] {
    return this.frames.takeUnreadTags()
  }

  /**
   * Switches the connection to HTTP or to nsqlookupd's protocol.
   *
   * @param request the client's held bytes, if this is called during a read of nsqd's side
   */
  switchProtocol(protocol: OtherProtocol, at: number, request?: OtherRequest): void {
    const handler = new OtherHandler(this, this.commands)
    const { requests, responses } = protocol.layers(handler, this.#options.maxBodyBytes)
    this.isHttp = protocol === HTTP
    this.resync.drop()
    for (const reader of [this.client, this.server]) {
      const { cursor } = reader
      cursor.resume(reader === this.client ? (request?.start ?? cursor.offset) : cursor.offset)
      cursor.start = cursor.offset
      reader.isSure = true
    }
    // These protocols have one request at a time, so none is outstanding.
    this.responses.settle()
    if (request === undefined) {
      this.client.isStopped = true
      this.fromClient.begin(requests)
      this.fromNsqd.resume(responses, at)
    } else {
      this.server.isStopped = true
      this.fromNsqd.begin(responses)
      this.fromClient.resume(requests, at)
      request.release(requests)
    }
  }

  /** Whether a guessed read from the server shows that this is another kind of connection. */
  isOtherResponse(view: Buffer, at: number): boolean {
    const request = this.resync.takeRequest(view, at)
    if (request !== undefined) this.switchProtocol(request.protocol, at, request)
    return request !== undefined
  }

  /** Notes that guessed publishes may be part of a message body. */
  suspect(): void {
    this.resync.backlog.isSuspect = true
  }

  /** The client's first bytes are the magic. If nsqd has sent nothing yet, only the TCP handshake was missed. */
  onMagic(): void {
    if (this.fromNsqd.bytesSeen > 0) return
    for (const reader of [this.client, this.server]) {
      reader.isSure = true
      reader.cursor.resume(0)
    }
  }

  /** Notes a command that nsqd responds to. Returns its position among the pending ones, or -1. */
  addCommand(command: CommandName, topic: string, at: number): number {
    if (!this.isResyncing) return this.responses.addCommand(command, topic, at)
    this.resync.confidence.countRequest()
    return -1
  }

  /** One side has lost its command or frame boundaries. @param wasSure false if its position was only guessed */
  onDesync(side: Side, wasSure: boolean, at: number): void {
    this.resync.drop(side)
    this.frames.loseResponse(at)
    if (side === 'client') this.deliveries.markUncertain()
    else if (wasSure) this.deliveries.keepGuesses()
    else this.deliveries.dropGuesses()
    if (!wasSure) return
    this.events.begin('desync', at).reason = side
    this.events.emit()
  }

  /** Advances the clock and reports timed-out messages. */
  advanceTo(now: number): void {
    this.layers.retryDeferred()
    if (this.isResyncing) this.resync.advanceTo(now)
    this.deliveries.advanceTo(now)
  }

  #timeOut(position: number, at: number): void {
    const event = this.events.begin('timeout', at)
    this.deliveries.table.copyId(position, event.id)
    event.hasId = true
    this.events.describeFlight(position, at)
    this.events.emit()
  }

  get #isOwn(): boolean {
    const { ownClientId } = this.#options
    return ownClientId !== undefined && this.identity?.clientId === ownClientId
  }

  #encrypted(version: string, text: string, at: number, isReadable: boolean): void {
    if (!isReadable && !this.#isOwn) this.account.onOpaque('tls')
    const event = this.events.begin('encrypted', at)
    event.reason = version
    event.text = text
    this.events.emit()
  }

  #end(at: number, how: StreamEnd): void {
    this.#ends += 1
    if (this.#ends < SIDES) return
    if (this.isResyncing) this.resync.settle(at)
    this.advanceTo(at)
    const isClosed = how === 'fin' || how === 'rst'
    if (!this.#isOwn) {
      this.fromClient.addTo(this.account, isClosed)
      this.fromNsqd.addTo(this.account, isClosed)
    }
    const event = this.events.begin('close', at)
    event.reason = how
    event.count = this.inFlight
    this.events.emit()
  }
}
