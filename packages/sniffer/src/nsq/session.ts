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
import type { EventKind, NsqEvent } from './event.ts'
import { type Identity, readGranted, readIdentity } from './identity.ts'
import { InFlight } from './waiting/in-flight.ts'
import type { BacklogMemory, Side } from './joining/backlog.ts'
import { Holder } from './joining/holder.ts'
import type { Joining } from './joining/joining.ts'
import type { OtherRequest } from './joining/other-request.ts'
import { Resync } from './joining/resync.ts'
import { Layers } from './layers/layers.ts'
import type { Names } from './names.ts'
import { HTTP, type OtherProtocol } from './others/other-protocols.ts'
import { Questions } from './waiting/questions.ts'
import { ServerSide } from './server-side.ts'
import type { SessionOptions } from './session-options.ts'

const MS = 1_000
const NS = 1_000
const WORD = 2 ** 32
const ID_WORDS = MESSAGE_ID_BYTES / 4
const SIDES = 2
/** What a consumer is subscribed to where that was not seen. */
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
 * One connection to nsqd: what both sides said so far, and what follows from it. While it is only guessed where a side's commands or
 * frames begin, its events are held: see `joining/`.
 */
export class Session implements ConnectionListener {
  readonly connection: Connection
  readonly names: Names
  identity: Identity | undefined
  /** What it is subscribed to; empty if it is not, and `?` if that was not seen. */
  topic = ''
  channel = ''
  readyCount = 0
  readonly fromClient: Direction
  readonly fromNsqd: Direction
  readonly joining: Joining
  isHttp = false
  readonly #resync: Resync
  readonly #holder: Holder
  readonly #client: ClientSide
  readonly #server: ServerSide
  readonly #context: SessionContext
  readonly #event: NsqEvent
  readonly #inFlight = new InFlight((position, at) => this.#timeOut(position, at))
  readonly #questions: Questions
  readonly #layers: Layers
  /** Messages come with their headers. */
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
    this.#questions = new Questions(!connection.isMidStream)
    this.#client = new ClientSide(this, options, connection.isMidStream)
    this.#server = new ServerSide(this, options, connection.isMidStream)
    const readers = { client: this.#client, nsqd: this.#server }
    this.#resync = new Resync(readers, context.backlogMemory, (side, skippedBytes, at) => {
      const resync = this.#begin('resync', at)
      resync.reason = side
      resync.bytes = skippedBytes
      this.#tell()
    })
    this.joining = this.#resync.joining
    this.#holder = new Holder(this, this.#resync, options.keptBytes)
    const onOpaque = (encoding: OpaqueEncoding, matches: number): void => {
      this.suspect()
      // One match can be a coincidence.
      if (matches === 2) context.account.onOpaque(encoding)
    }
    const onHole = (length: number, at: number): void => {
      if (this.isJoining) this.#resync.beforeHole(at)
      this.#begin('hole', at).bytes = length
      this.#tell()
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
    this.#tell()
  }

  /** Messages that the client has and that have not timed out. */
  get inFlight(): number {
    return this.#inFlight.count
  }

  /** Whether it is only guessed what one of the sides says. */
  get isJoining(): boolean {
    return !(this.#client.isSure && this.#server.isSure)
  }

  get account(): CaptureAccount {
    return this.#context.account
  }

  /**
   * The tags of publishes that nsqd never read, because it closed the connection after an earlier error. Only valid
   * during the `close` event.
   */
  takeUnreadTags(): number[] {
    const { awaited } = this.#questions
    const tags: number[] = []
    while (this.#hasFailed && awaited.size > 0) tags.push(awaited.tag[awaited.shift()]!)
    return tags
  }

  /**
   * It is another kind of connection.
   *
   * @param request what was held of the client, if nsqd's side is being read. Otherwise the client's side is
   */
  speaks(protocol: OtherProtocol, at: number, request?: OtherRequest): void {
    const { requests, answers } = protocol.layers(this, this.#context.options.maxBodyBytes)
    this.isHttp = protocol === HTTP
    this.#resync.drop()
    for (const reader of [this.#client, this.#server]) {
      const { cursor } = reader
      cursor.resume(reader === this.#client ? (request?.start ?? cursor.offset) : cursor.offset)
      cursor.start = cursor.offset
      reader.isSure = true
    }
    // There clients ask one thing at a time.
    this.#questions.settle()
    if (request === undefined) {
      this.#client.isStopped = true
      this.fromClient.begin(requests)
      this.fromNsqd.goOn(answers, at)
    } else {
      this.#server.isStopped = true
      this.fromNsqd.begin(answers)
      this.fromClient.goOn(requests, at)
      request.release(requests)
    }
  }

  /** Whether a guessed read from the server shows that this is another kind of connection. */
  isOtherResponse(view: Buffer, at: number): boolean {
    const request = this.#resync.takeRequest(view, at)
    if (request !== undefined) this.speaks(request.protocol, at, request)
    return request !== undefined
  }

  /** Guessed publishes may be part of a body. */
  suspect(): void {
    this.#resync.backlog.isSuspect = true
  }

  // What the client says.

  /** It begins with the magic: the capture has all that was said. */
  greets(): void {
    if (this.fromNsqd.bytesSeen > 0) return
    for (const reader of [this.#client, this.#server]) {
      reader.isSure = true
      reader.cursor.resume(0)
    }
  }

  /** Its bytes are about to be read. Only called while joining. */
  clientSpeaks(view: Buffer, at: number): void {
    this.#resync.clientSpeaks(view, at)
  }

  /** @param body borrowed for the call, as all that is handed to a session. */
  identifies(body: Body, at: number): void {
    this.#ask('IDENTIFY', '', at)
    if (!this.#client.isSure) return this.suspect()
    this.identity = readIdentity(body.source.subarray(body.start, body.end))
    this.#client.isStopped = this.identity.asksForLayer && !this.fromClient.hasLayer
    this.#begin('identify', at).command = 'IDENTIFY'
    this.#tell()
  }

  /** An nsqd does so to nsqlookupd. */
  introduces(identity: Identity, at: number): void {
    this.#ask('IDENTIFY', '', at)
    this.identity = identity
    this.#begin('identify', at).command = 'IDENTIFY'
    this.#tell()
  }

  asksLookupd(command: LookupCommandName, topic: string, channel: string, at: number): void {
    this.#ask(command, topic, at)
    const event = this.#begin(LOOKUP_EVENTS[command], at)
    event.command = command
    event.topic = topic
    event.channel = channel
    this.#tell()
  }

  /** The secret goes nowhere. */
  authenticates(at: number): void {
    this.#ask('AUTH', '', at)
    if (!this.#client.isSure) return this.suspect()
    this.#begin('auth', at).command = 'AUTH'
    this.#tell()
  }

  subscribes(topic: string, channel: string, at: number): void {
    this.#ask('SUB', '', at)
    if (!this.#client.isSure) return this.#holder.subscribe(topic, channel, at)
    this.topic = topic
    this.channel = channel
    this.#begin('sub', at).command = 'SUB'
    this.#tell()
  }

  published(
    command: CommandName,
    topic: string,
    delay: number,
    body: Body,
    beganAt: number,
    at: number,
  ): void {
    const position = this.#ask(command, topic, body.isTimed ? at : Number.NaN)
    if (!this.#client.isSure) return this.#holder.publish(command, topic, delay, body, beganAt, at)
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
    this.#show(body, 0)
    this.#tell()
    if (position === -1) return
    const { awaited } = this.#questions
    awaited.count[position] = event.count
    awaited.bytes[position] = body.size
    awaited.tag[position] = event.tag
  }

  /** RDY */
  ready(count: number, at: number): void {
    if (!this.#client.isSure) return this.#holder.ready(count, at)
    this.readyCount = count
    const event = this.#begin('rdy', at)
    event.command = 'RDY'
    event.count = count
    this.#tell()
  }

  /** FIN and REQ. @param delay NaN for FIN. */
  settled(command: 'FIN' | 'REQ', source: Buffer, idAt: number, delay: number, at: number): void {
    const position = this.#inFlight.table.find(source, idAt)
    if (this.isJoining && !this.#joinBy(position, at)) {
      return this.#holder.settled(command, source, idAt, delay, at)
    }
    const event = this.#begin(command === 'FIN' ? 'fin' : 'req', at)
    event.command = command
    event.delay = delay
    this.#identify(source, idAt)
    this.#describeFlight(position, at)
    if (position !== -1) {
      event.isLate = this.#inFlight.hasTimedOut(position)
      this.#inFlight.settle(position)
    }
    this.#tell()
  }

  touched(source: Buffer, idAt: number, at: number): void {
    const position = this.#inFlight.table.find(source, idAt)
    if (this.isJoining && !this.#joinBy(position, at)) {
      return this.#holder.settled('TOUCH', source, idAt, Number.NaN, at)
    }
    const event = this.#begin('touch', at)
    event.command = 'TOUCH'
    this.#identify(source, idAt)
    if (position !== -1) this.#inFlight.touch(position, at)
    this.#describeFlight(position, at)
    this.#tell()
  }

  /** NOP and CLS. */
  plainCommand(command: 'NOP' | 'CLS', at: number): void {
    if (command === 'CLS') this.#ask(command, '', at)
    else if (this.isJoining && this.#awaitsNop) {
      this.#resync.confirm(at, ({ kind }) => kind === 'heartbeat')
    }
    if (!this.#client.isSure) {
      return this.#resync.hold('client', 'other', at, () => this.plainCommand(command, at))
    }
    const event = this.#begin(command === 'CLS' ? 'cls' : 'nop', at)
    event.command = command
    if (command === 'NOP') {
      event.latency = at - this.#heartbeatAt
      this.#heartbeatAt = Number.NaN
    }
    this.#tell()
  }

  // What nsqd says.

  /** A message whose frame begins at `frameAt`. The body need not lie behind the header. */
  delivered(header: Buffer, frameAt: number, body: Body, at: number): void {
    const { isSure } = this.#server
    const idAt = frameAt + MESSAGE_ID_OFFSET
    const attemptsAt = frameAt + ATTEMPTS_OFFSET
    const attempts = (header[attemptsAt]! << 8) | header[attemptsAt + 1]!
    const headerBytes =
      this.#isExtended && body.start < body.end ? extensionBytesAt(body.source, body.start) : 0
    const bytes = body.size - headerBytes
    // Without the client's side a message that is never finished says nothing.
    const isHeld = isSure && this.#client.isSure
    this.#inFlight.deliver(header, idAt, at, body.isTimed, attempts, bytes, isHeld)
    if (!isSure) {
      const flight = this.#inFlight.table.find(header, idAt)
      return this.#holder.delivery(header, frameAt, body, flight, at)
    }
    this.#context.account.messages += 1
    if (this.topic === '') this.topic = this.channel = UNKNOWN
    const stampAt = frameAt + TIMESTAMP_OFFSET
    const stampNs = readUint32(header, stampAt) * WORD + readUint32(header, stampAt + 4)
    const event = this.#begin('deliver', at)
    event.attempts = attempts
    if (body.isTimed) event.age = at - stampNs / NS
    event.bytes = bytes
    this.#identify(header, idAt)
    this.#show(body, headerBytes)
    this.#tell()
  }

  heartbeat(at: number): void {
    if (!this.#server.isSure) {
      return this.#resync.hold('nsqd', 'heartbeat', at, () => this.heartbeat(at))
    }
    this.#heartbeatAt = at
    this.#begin('heartbeat', at)
    this.#tell()
  }

  /** A response. */
  answered(data: Body, at: number): void {
    if (!data.isWhole) return this.#loseAnswer(at)
    if (this.isJoining) {
      this.joining.answers()
      if (this.#holder.response('answered', data, at)) return
    }
    this.#hasFailed = false
    if (!this.#layers.takeAnswer(at)) {
      const event = this.#begin('ok', at)
      this.#describeAnswered(at)
      const isIdentified = event.command === 'IDENTIFY'
      this.#tell()
      if (isIdentified) this.#grant(data, at)
    }
  }

  /** An error. */
  refused(data: Body, at: number): void {
    if (!data.isWhole) return this.#loseAnswer(at)
    if (this.isJoining && this.#holder.response('refused', data, at)) return
    const text = Buffer.from(data.source.subarray(data.start, data.end)).toString('utf8')
    const codeEnd = text.includes(' ') ? text.indexOf(' ') : text.length
    const code = text.slice(0, codeEnd)
    const event = this.#begin('error', at)
    if (isFatalErrorCode(code)) {
      if (this.#questions.isInDoubt && text.includes('PUB')) this.account.unmatchedErrors += 1
      this.#hasFailed = true
      this.#describeAnswered(at)
    } else this.#describeSettled(text)
    event.reason = code
    event.text = text.slice(codeEnd + 1)
    this.#tell()
    if (this.#client.isStopped) this.fromClient.goOn(undefined, at)
  }

  /** An answer over HTTP, or of nsqlookupd. @param reason empty where all is well */
  answeredPlainly(reason: string, text: string, at: number): void {
    const event = this.#begin(reason === '' ? 'ok' : 'error', at)
    this.#describeAnswered(at)
    event.reason = reason
    event.text = text
    this.#tell()
  }

  // What is missing.

  /** Over HTTP a client asks one thing at a time, so none is open when some are missing. */
  forgetQuestions(): void {
    this.#questions.settle()
  }

  /** It is not known any more where things begin in one direction. @param wasSure false if that was only a guess. */
  lost(side: Side, wasSure: boolean, at: number): void {
    this.#resync.drop(side)
    this.#loseAnswer(at)
    if (side === 'client') this.#inFlight.doubt()
    else if (wasSure) this.#inFlight.keepGuesses()
    else this.#inFlight.dropGuesses()
    if (!wasSure) return
    this.#begin('desync', at).reason = side
    this.#tell()
  }

  /** Finds messages that have timed out by then. */
  passTime(now: number): void {
    this.#layers.look()
    if (this.isJoining) this.#resync.passTime(now)
    this.#inFlight.passTime(now)
  }

  #timeOut(position: number, at: number): void {
    const event = this.#begin('timeout', at)
    this.#inFlight.table.copyId(position, event.id)
    event.hasId = true
    this.#describeFlight(position, at)
    this.#tell()
  }

  /** It is not known what nsqd answered, or whether it did. */
  #loseAnswer(at: number): void {
    this.#questions.lose()
    this.#heartbeatAt = Number.NaN
    this.#layers.loseAnswer(at)
  }

  /** The client names a message. Returns whether that shows that both sides were guessed right. */
  #joinBy(position: number, at: number): boolean {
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

  #tell(): void {
    this.#context.listener(this.#event)
  }

  #identify(source: Buffer, idAt: number): void {
    const { id } = this.#event
    for (let word = 0; word < ID_WORDS; word++) id[word] = readUint32(source, idAt + 4 * word)
    this.#event.hasId = true
  }

  /** @param skipped bytes at the beginning that are not shown. */
  #show(body: Body, skipped: number): void {
    const event = this.#event
    event.source = body.source
    event.start = Math.min(body.start + skipped, body.end)
    event.end = body.end
    event.isWhole = body.isWhole
  }

  #ask(command: CommandName, topic: string, at: number): number {
    if (!this.isJoining) return this.#questions.ask(command, topic, at)
    this.joining.asks()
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

  /** Says which command is answered. */
  #describeAnswered(at: number): void {
    const position = this.#questions.answer(at)
    if (position === -1) return
    const { awaited } = this.#questions
    const event = this.#event
    event.command = awaited.command[position]!
    event.latency = at - awaited.sentAt[position]!
    event.count = awaited.count[position]!
    event.bytes = awaited.bytes[position]!
    event.tag = awaited.tag[position]!
    const topic = awaited.topic[position]!
    if (topic === '') return
    event.topic = topic
    event.channel = ''
  }

  /** Errors such as `E_FIN_FAILED FIN 0000000000000000 failed ID not in flight` answer no command that waits. */
  #describeSettled(text: string): void {
    const [, command, id = ''] = text.split(' ', 3)
    const bytes = Buffer.from(id, 'latin1')
    if (bytes.length !== MESSAGE_ID_BYTES) return
    this.#event.command = command as CommandName
    this.#identify(bytes, 0)
  }

  /** nsqd's answer to IDENTIFY. */
  #grant(data: Body, at: number): void {
    const granted = readGranted(data.source.subarray(data.start, data.end))
    if (granted.msgTimeoutMs !== undefined) this.#inFlight.msgTimeout = granted.msgTimeoutMs * MS
    if (granted.maxMsgTimeoutMs !== undefined) {
      this.#inFlight.maxMsgTimeout = granted.maxMsgTimeoutMs * MS
    }
    this.#isExtended = granted.isExtended
    this.#layers.grant(granted, at)
  }

  #encrypted(version: string, text: string, at: number, isReadable: boolean): void {
    if (!isReadable && !this.#isOwn) this.account.onOpaque('tls')
    const event = this.#begin('encrypted', at)
    event.reason = version
    event.text = text
    this.#tell()
  }

  #end(at: number, how: StreamEnd): void {
    this.#ends += 1
    if (this.#ends < SIDES) return
    if (this.isJoining) this.#resync.settle(at)
    this.passTime(at)
    const isClosed = how === 'fin' || how === 'rst'
    if (!this.#isOwn) {
      this.fromClient.addTo(this.account, isClosed)
      this.fromNsqd.addTo(this.account, isClosed)
    }
    const event = this.#begin('close', at)
    event.reason = how
    event.count = this.inFlight
    this.#tell()
  }
}
