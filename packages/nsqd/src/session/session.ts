// Hot: every command and every delivery of a connection passes through here.

import { severalNodesReason } from '@tsq/admin/queue-settings'
import {
  type AckWaiter,
  type Broker,
  checkRoomFrom,
  type Clock,
  doAll,
  resolvePosition,
  type Flusher,
  type Lender,
  type Position,
  PublishFailure,
  type ResolvedPosition,
  Switchover,
  type Topic,
  type Turn,
  type TakenIds,
} from '@tsq/broker'
import {
  type BodyReader,
  type ConnectionMemory,
  FREE_BODY_BYTES,
  hostPort,
  type Logger,
  type MemoryHolder,
} from '@tsq/daemon'
import {
  HeaderError,
  type ChannelName,
  encodeError,
  encodeResponse,
  isEphemeralName,
  withLimitHint,
  ProtocolError,
  RESPONSE_HEARTBEAT,
  RESPONSE_STOPPING,
  type TopicName,
} from '@tsq/protocol'

import type { Authenticator } from '../auth/authenticator.ts'
import { SessionAuth } from '../auth/session-auth.ts'
import type { Refusals } from '../flow/refusals.ts'
import type { NsqdOptions } from '../options/options.ts'
import { localityOf } from '../topology.ts'
import type { CommandContext, SessionState, SubscriptionReport } from './command-context.ts'
import { CommandReader } from './command-reader.ts'
import { execute, executeWithoutTls } from './commands.ts'
import { type PublishCommand, recordRefusal } from './commands/publishing.ts'
import { EchoError } from './echo-error.ts'
import { FastHeartbeat, Heartbeat } from './heartbeat.ts'
import { defaultIdentity, type Identity, sharesLeases } from './identify/identity.ts'
import { isOwnLibrary, isOwnTool, subscribesEverywhere } from './identify/libraries.ts'
import type { Input } from './input.ts'
import { MpubWalk } from './mpub-walk.ts'
import { OK_FRAME, SendBuffer } from './send-buffer.ts'
import { PublishTargets } from './publish-targets.ts'
import { type SubscriberConnection, SessionSubscriber } from './session-subscriber.ts'
import type { Transport, Upgrades } from './transport.ts'
import { checkMissedStart, type GivenPosition, startOfChannel } from '../positions.ts'

const STALLED = encodeError('E_STALLED nsqd was paused and has not read the later commands')
const HEARTBEAT = encodeResponse(RESPONSE_HEARTBEAT)
const STOPPING = encodeResponse(RESPONSE_STOPPING)
const BAD_PROTOCOL = encodeError('E_BAD_PROTOCOL')
const INTERNAL_ERROR = encodeError('E_INVALID internal error, see the nsqd log')
const MAGIC_TIMEOUT_MS = 10_000
/** While more than this many bytes of output wait for a peer, nsqd does not read its commands. */
const MAX_UNREAD_BYTES = 1024 * 1024
/**
 * Roughly how many bytes of messages are sent per turn. More follow once these have been written.
 */
const MAX_TURN_BYTES = 1024 * 1024
/** How long a peer may take to read a fatal error and close the connection. */
const LINGER_MS = 1_000
/** How long a fatal error waits behind the responses to earlier publishes. */
const MAX_REPLY_WAIT_MS = 60_000

/** What sessions need from their nsqd. */
export interface SessionHost {
  readonly options: NsqdOptions
  readonly turn: Turn
  readonly clock: Clock
  /** The clock for the heartbeat timers; `clock` by default. Both must report the same time. */
  readonly heartbeatClock?: Pick<Clock, 'now' | 'after'> | undefined
  readonly memory: ConnectionMemory
  readonly logger: Logger
  readonly refusals?: Refusals
  /** Checks clients' permissions; undefined if nsqd does not require AUTH. */
  readonly auth: Authenticator | undefined
  /** Whether connections without TLS may only send IDENTIFY. */
  readonly isTlsRequired: boolean
  /** Takes over a connection from another nsqd, or returns false. */
  acceptNode?(transport: Transport): boolean
  /** Returns a topic, and creates it if there is none. */
  topic(name: TopicName, isUnlisted?: boolean): Topic
  /** See `Broker.topicForEvents`. */
  topicForEvents(name: TopicName): Topic
  /**
   * What a command for this topic must wait for, while nsqd is opening the topic. See
   * `Replication.holdOf`.
   */
  readonly holdOf?: ((topic: string) => Switchover | undefined) | undefined
  /** See `Broker.leaseRoute`. */
  readonly leaseRoute?: Broker['leaseRoute']
  maxDelayOf(topic: string): number
  /** See `whyKeyIsUnused`. */
  whyKeyIsUnused(topic: TopicName): string | Promise<void> | undefined
  /**
   * Whether a `Queue`'s declaration or an operator has set `track_ids` on the topic.
   *
   * @param orConfigured whether `track_ids` in the configuration file counts as a declaration.
   */
  isDeclared(topic: string, orConfigured: boolean): boolean
  /**
   * Turns on the settings that a job needs, according to its headers at `start`. Returns undefined
   * if the topic already has them.
   */
  readonly prepareForJob?: (
    topic: string,
    source: Buffer,
    start: number,
    end: number,
  ) => Promise<void> | undefined
}

/**
 * The phases of a connection.
 *
 *            SUB               its OK was sent
 *          ┌─────► subscribing ─────┐
 *   ──► open ◄──────────────────────┤
 *          └─────► upgrading ───────┘
 *            IDENTIFY          TLS and compression are in place
 *
 * Any of these may be followed by ending, failed or closed. Those three can follow each other only
 * in that order.
 */
type Phase =
  | 'open'
  /** The OK for SUB must be sent before any message. */
  | 'subscribing'
  /** IDENTIFY granted TLS or compression. No commands are read until they are in place. */
  | 'upgrading'
  /**
   * The peer has finished sending, or nsqd is stopping. The connection closes once all responses
   * have been sent.
   */
  | 'ending'
  /**
   * A fatal error was sent, and the peer has a moment to read it. Anything it still sends is thrown
   * away.
   */
  | 'failed'
  | 'closed'

/** One client connection: its protocol state, its commands and its output. */
export class Session
  implements CommandContext, SubscriberConnection, AckWaiter, Flusher, MemoryHolder, BodyReader
{
  readonly id: number
  readonly options: NsqdOptions
  readonly mpubWalk = new MpubWalk()
  /** When the connection was accepted, in Unix ms. */
  readonly connectedAtMs: number
  /**
   * The peer's `host:port`; `@` if it has none, as over a Unix socket. Go prints it the same way.
   */
  readonly remoteAddress: string
  readonly publishTargets: PublishTargets
  readonly subscriber: SessionSubscriber
  /** Checks clients' permissions; undefined if nsqd does not require AUTH. */
  readonly auth: SessionAuth | undefined
  state: SessionState = 'init'
  identity: Identity
  /**
   * The time since which the peer has read none of the output that waits for it; undefined while no
   * output waits.
   */
  stuckSinceMs: number | undefined
  heldBytes = 0
  readonly #transport: Transport
  readonly #host: SessionHost
  readonly #onClosed: () => void
  readonly #sendBuffer: SendBuffer
  readonly #reader: CommandReader
  readonly #heartbeat: Heartbeat
  #fastHeartbeat: FastHeartbeat | undefined
  /**
   * The size of the IDENTIFY body, which estimates the memory that {@link identity} takes; 0 before
   * IDENTIFY.
   */
  #identityBytes = 0
  /** The unhandled input that is counted as a large body; 0 if there is none. */
  #bodyBytes = 0
  #phase: Phase = 'open'
  /** What IDENTIFY granted, until its response has been sent and the upgrade begins. */
  #granted: Upgrades | undefined
  /** Whether the session is scheduled to be flushed at the end of this turn. */
  #isDirty = false
  /** Whether a publish to a replicated topic awaits its response. Tracked only with `stopsAtFirstError`. */
  #awaitsReplica = false
  #onAnswered: (() => void) | undefined
  /**
   * Cancels the running timeout: the wait for the protocol's magic, or a wait after a fatal error.
   */
  #cancelTimer: () => void

  /** @param transport must not have been started. The session starts it. */
  constructor(id: number, transport: Transport, host: SessionHost, onClosed: () => void) {
    this.id = id
    this.connectedAtMs = host.clock.wallMs()
    this.#transport = transport
    this.#host = host
    this.#onClosed = onClosed
    this.options = host.options
    this.publishTargets = new PublishTargets(
      (name, isAgain) => {
        if (this.identity.declaredOnly === 'all') {
          this.#checkDeclared(name)
          // The topic was replaced since the last publish. Another `Queue` may have declared the
          // new topic without this client's options, so make the client declare it again.
          if (isAgain) throw new ProtocolError('E_UNDECLARED', `topic ${name} was opened again`)
        }
        const topic = this.#openTopic(name)
        if (this.identity.publishesEvents) this.#host.topicForEvents(name)
        return topic.openPublisher()
      },
      (name) => {
        this.#checkChannel(name)
        if (this.identity.stopsAtFirstError) this.#checkNotBehindReplicated(name)
      },
    )
    const { remoteHost, remotePort } = transport
    this.remoteAddress = remoteHost === '' ? '@' : hostPort(remoteHost, remotePort ?? 0)
    this.identity = defaultIdentity(remoteHost, host.options)
    this.subscriber = new SessionSubscriber(id, this, host.clock)
    this.auth = host.auth && new SessionAuth(host.auth, transport, () => this.#reader.retry())
    this.#sendBuffer = new SendBuffer(transport, {
      onPublishFailed: () => void this.#stopCommands(),
      onRefused: ({ name }, failure) => host.refusals?.failed(name, failure),
      onFlushed: () => this.#flushed(),
    })
    this.#reader = this.#makeReader()
    this.#heartbeat = new Heartbeat(host.heartbeatClock ?? host.clock, this)
    const giveUp = (): void => this.drop('did not send the protocol magic in time')
    this.#cancelTimer = host.clock.after(MAGIC_TIMEOUT_MS, giveUp)
    transport.start({
      onBytes: (bytes, isWhole) => this.#read(bytes, isWhole === true),
      onEnd: () => this.#reader.end(),
      onBroken: (why) => this.drop(`sent invalid data: ${why}`),
      onError: (error) => this.#log('debug', `connection failed - ${error.message}`),
      onClosed: () => this.#closed(),
      isMemoryShort: () => host.memory.isShort,
    })
  }

  #makeReader(): CommandReader {
    const { isTlsRequired, turn, clock, refusals } = this.#host
    const lacksTls = (): boolean => isTlsRequired && this.#transport.tls === undefined
    const executor = {
      onMagic: () => {
        this.#cancelTimer()
        this.#heartbeat.start(this.heartbeatIntervalMs)
      },
      refuseProtocol: () => {
        refusals?.turnedAway('bad_protocol', 'E_BAD_PROTOCOL')
        this.#fail(BAD_PROTOCOL)
      },
      execute: (input: Input) =>
        lacksTls() ? executeWithoutTls(this, input) : execute(this, input),
      refuse: (error: unknown, input: Input) => {
        const client = { host: this.#transport.remoteHost, lacksTls: lacksTls() }
        if (refusals !== undefined) recordRefusal(refusals, input, error, client)
        this.#refuse(error)
      },
      refuseLine: () => {
        refusals?.turnedAway('bad_protocol', 'an overlong or truncated command line')
        this.#log('info', 'closing, the client sent an overlong or truncated command line')
        this.#fail(undefined)
      },
      ended: () => this.#ended(),
      pauseReading: () => this.#transport.pause(),
      resumeReading: () => this.#transport.resume(),
    }
    return new CommandReader(executor, turn, clock)
  }

  /**
   * @throws {Switchover} while nsqd is opening this topic. The command then waits, and runs again.
   */
  #checkNotHeld(topic: string): void {
    const hold = this.#host.holdOf?.(topic)
    if (hold !== undefined) throw hold
  }

  /**
   * Delays a publish to a local topic until earlier publishes to replicated topics have their
   * responses. This is for clients that ignore all responses after an error: if the replicated
   * publish failed, such a client would repeat the local publishes behind it, and duplicate them.
   *
   * @throws {Switchover} to make the command wait.
   */
  #checkNotBehindReplicated(topic: TopicName): void {
    if (!this.#sendBuffer.hasReplies) this.#awaitsReplica = false
    if (this.#host.topic(topic).isReplicated) this.#awaitsReplica = true
    else if (this.#awaitsReplica) {
      const answered = new Promise<void>((resolve) => (this.#onAnswered = resolve))
      throw new Switchover('an earlier publish waits for NATS', answered)
    }
  }

  maxDelayOf(topic: string): number {
    this.#checkNotHeld(topic)
    // `max_delay` is part of a `Queue`'s declaration, so an undeclared topic has the wrong limit.
    if (this.identity.declaredOnly === 'all') this.#checkDeclared(topic)
    return this.#host.maxDelayOf(topic)
  }

  /** A job from the outbox is stored only once its topic has the settings for it. */
  admitJob(topic: string, source: Buffer, start: number, end: number): boolean {
    this.#checkDeclared(topic)
    if (this.identity.hasSeveralNodes && this.#host.topic(topic as TopicName).router === undefined)
      throw new ProtocolError('E_UNDECLARED', severalNodesReason(topic))
    const preparing = this.#host.prepareForJob?.(topic, source, start, end)
    if (preparing !== undefined) this.#retryAfter(preparing, 'E_PUB_FAILED', 'PUB_EXT')
    return preparing === undefined
  }

  admitKey(topic: string): boolean {
    this.#checkNotHeld(topic)
    // A queue has checked the key of a job when it wrote the job to the outbox.
    if (this.identity.declaredOnly === 'jobs' && this.#host.isDeclared(topic, false)) return true
    const reason = this.#host.whyKeyIsUnused(topic as TopicName)
    if (typeof reason === 'string') throw new HeaderError(reason)
    if (reason !== undefined) this.#retryAfter(reason, 'E_PUB_FAILED', 'PUB_EXT')
    return reason === undefined
  }

  /**
   * Runs the waiting command again when `change` resolves, or refuses the command if `change`
   * rejects.
   */
  #retryAfter(change: Promise<unknown>, code: ProtocolError['code'], command: string): void {
    change.then(
      () => this.#reader.retry(),
      ({ message }: Error) => this.#refuse(new ProtocolError(code, `${command} failed ${message}`)),
    )
  }

  /** @throws {ProtocolError} `E_UNDECLARED` if the topic lacks `track_ids` on this nsqd. */
  #checkDeclared(topic: string): void {
    this.#checkNotHeld(topic)
    if (!this.#host.isDeclared(topic, this.identity.declaredOnly === 'jobs'))
      throw new ProtocolError(
        'E_UNDECLARED',
        `topic ${topic} lacks track_ids on this nsqd, until a Queue declares it`,
      )
  }

  /** @throws {ProtocolError} `E_UNDECLARED` if a job would miss the channel of the client's queue. */
  #checkChannel(topic: TopicName): void {
    const channel = this.identity.declaredChannel
    if (channel === '' || this.#host.topic(topic).channels.has(channel as ChannelName)) return
    throw new ProtocolError(
      'E_UNDECLARED',
      `topic ${topic} lacks the queue's channel on this nsqd, until a Queue declares it`,
    )
  }

  /** The time now, in Unix ms. */
  get wallMs(): number {
    return this.#host.clock.wallMs()
  }

  get heartbeatIntervalMs(): number {
    return this.identity.heartbeatIntervalMs
  }

  /** The TLS and compression of this connection. */
  get layers(): Pick<Transport, 'tls' | 'compression' | 'offersTls'> {
    return this.#transport
  }

  // ---- Input ----------------------------------------------------------------------------------------------------

  #read(bytes: Buffer, isWhole: boolean): void {
    this.#fastHeartbeat?.checkForStall()
    const { turn } = this.#host
    const isAlone = isWhole && turn.beginAlone(this.id)
    try {
      this.subscriber.heard()
      this.#reader.read(bytes)
      this.#countMemory()
    } finally {
      if (isAlone) turn.run()
    }
  }

  #refuse(error: unknown): void {
    if (!(error instanceof ProtocolError)) {
      this.#host.logger.error(`client ${this.remoteAddress}: ${(error as Error).stack}`)
      this.#fail(INTERNAL_ERROR)
      return
    }
    this.#log('info', withLimitHint(error.message))
    this.#fail(encodeError(error instanceof EchoError ? error.bytes : error.message))
  }

  /**
   * Called when the peer has finished sending. The peer may still be reading, so its responses are
   * sent before the connection closes.
   */
  #ended(): void {
    this.#phase = 'ending'
    this.#leave()
    this.#changed()
  }

  // ---- Operations for command handlers --------------------------------------------------------------------------

  /**
   * Applies the options of an IDENTIFY.
   *
   * @param bytes the size of the command's body.
   */
  identify(identity: Identity, bytes: number): void {
    this.#reader.checkClockSoon()
    if (this.#identityBytes === 0) this.subscriber.locality = localityOf(identity, this.options)
    this.#identityBytes = bytes
    this.identity = identity
    this.#sendBuffer.sendsPartitionTags = identity.takesPartitionTags
    this.#sendBuffer.closesAtTakenId = !identity.knowsTakenIds
    this.#heartbeat.start(this.heartbeatIntervalMs)
    if (!identity.takesFastHeartbeats) return
    const send = (): void => this.sendHeartbeat()
    this.#fastHeartbeat ??= new FastHeartbeat(this.#host.clock, send, () => this.#fail(STALLED))
  }

  handOverToCluster(): boolean {
    if (this.#sendBuffer.hasReplies || this.#reader.isPaused) return false
    if (this.#host.acceptNode?.(this.#transport) !== true) return false
    this.#closed()
    return true
  }

  /** Responds to IDENTIFY, and starts TLS and compression once that response has been sent. */
  upgrade(response: Buffer, upgrades: Upgrades): void {
    this.#reader.setUpgrading(true)
    this.#phase = 'upgrading'
    this.#granted = upgrades
    this.reply(response)
  }

  /**
   * Responds to the last publish once its topic has acknowledged it.
   *
   * @param from the lowest sequence number that the response depends on; by default that of the
   *   last message.
   * @param receipt builds the frame that is sent instead of `OK`.
   */
  replyWhenAcked(command: PublishCommand, from?: number, receipt?: () => Buffer): void {
    const topic = this.publishTargets.lastTopic
    this.#sendBuffer.replyWhenAcked(topic, command, from ?? topic.endSequence - 1, receipt)
    this.#changed()
  }

  /** Like {@link replyWhenAcked}, but responds with an error if nsqd has refused any of the messages for its id. */
  replyUnlessTaken(command: PublishCommand, from: number, taken: TakenIds): void {
    const topic = this.publishTargets.lastTopic
    this.#sendBuffer.replyWhenAcked(topic, command, from, undefined, taken)
    if (taken.hasKnown && this.#sendBuffer.closesAtTakenId) this.#fail(undefined)
    else this.#changed()
  }

  reply(frame: Buffer): void {
    this.#sendBuffer.reply(frame)
    this.#changed()
  }

  replyError(text: Buffer): void {
    this.reply(encodeError(text))
  }

  /**
   * Subscribes the connection to a channel, and creates the topic and the channel if necessary.
   *
   * @param given where the channel begins if it has to be created.
   * @returns undefined if the cluster must first find that position or create the channel. The
   * command then runs again.
   * @throws {ChannelFull | TopicFull}
   */
  subscribe(
    topicName: TopicName,
    channelName: ChannelName,
    given?: GivenPosition,
  ): SubscriptionReport | undefined {
    const isWatching = subscribesEverywhere(this.identity.userAgent)
    const topic = this.#openTopic(topicName, isWatching)
    // Announce an unlisted topic, so that other consumers find it too. Otherwise only this channel
    // would get the topic's first messages.
    if (!isWatching && !isEphemeralName(channelName)) topic.list()
    const hold = topic.holdOfChannel(channelName)
    if (hold !== undefined) throw hold
    const from = given && startOfChannel(topic, channelName, given)
    if (from instanceof Promise) {
      this.#retryAfter(from, 'E_SUB_FAILED', 'SUB')
      return undefined
    }
    const isOfTool = isOwnTool(this.identity.userAgent)
    const creating = topic.router?.ensureChannel(channelName, from, isOfTool)
    if (creating !== undefined) {
      this.#retryAfter(creating, 'E_SUB_FAILED', 'SUB')
      return undefined
    }
    const isNew = !topic.channels.has(channelName)
    const start = isNew && from !== undefined ? this.#find(topic, from) : undefined
    if (start !== undefined) checkRoomFrom(topic, channelName, start)
    const leavesBacklog =
      isOfTool || (isEphemeralName(channelName) && isOwnLibrary(this.identity.userAgent))
    const channel = topic.channel(channelName, start, leavesBacklog ? 'copy' : 'take')
    this.subscriber.join(channel, sharesLeases(this.options), (sender) =>
      this.#host.leaseRoute?.(topic, channel, sender),
    )
    topic.subscribed(channel, isNew ? from : undefined)
    this.state = 'subscribed'
    if (this.#phase === 'open') this.#phase = 'subscribing'
    return {
      cluster: topic.router !== undefined && !isEphemeralName(channelName),
      missed: from !== undefined && checkMissedStart(topic, channelName, from),
    }
  }

  #find(topic: Topic, position: Position): ResolvedPosition {
    // The search is synchronous, since responses must stay in order. It typically takes a few small
    // reads.
    this.#reader.checkClockSoon()
    const start = doAll(resolvePosition(topic, position))
    if (start !== undefined) return start
    throw new ProtocolError('E_INVALID', `SUB from: ${position.kind} not found`)
  }

  /**
   * Returns a topic, and creates it if there is none. Creating a topic may be slow, so the reader
   * checks its share of the turn after this command.
   */
  #openTopic(name: TopicName, isUnlisted = false): Topic {
    this.#checkNotHeld(name)
    this.#reader.checkClockSoon()
    return this.#host.topic(name, isUnlisted)
  }

  beginClosing(): void {
    this.state = 'closing'
    this.subscriber.isClosing = true
    this.subscriber.readyCount = 0
  }

  // ---- Output ---------------------------------------------------------------------------------------------------

  get takesMessages(): boolean {
    const isOpen = this.#phase === 'open'
    return (
      isOpen && this.#sendBuffer.frameBytes < MAX_TURN_BYTES && !this.#sendBuffer.isPushedBack()
    )
  }

  get hasPendingReplies(): boolean {
    return this.#sendBuffer.hasReplies
  }

  send(frames: Uint8Array, lender: Lender | undefined): void {
    this.#sendBuffer.push(frames, lender)
    this.#changed()
  }

  acked(): void {
    this.#changed()
  }

  #changed(): void {
    if (this.#isDirty) return
    this.#isDirty = true
    this.#host.turn.addSession(this)
  }

  /** Writes the responses and messages that are ready. Runs at the end of a turn. */
  flush(): void {
    this.#isDirty = false
    if (this.#phase === 'closed') return
    const blocking = this.#sendBuffer.flush()
    blocking?.intake.awaitAck(this)
    if (this.#onAnswered !== undefined && blocking === undefined) {
      this.#onAnswered()
      this.#onAnswered = undefined
    }
    const isPushedBack = this.#sendBuffer.isPushedBack()
    if (isPushedBack) this.#holdBack()
    if (this.#phase !== 'open' && !this.#sendBuffer.hasReplies) this.#onAllResponsesSent()
    if (isPushedBack || this.heldBytes > this.#identityBytes) this.#countMemory()
  }

  /** Continues whatever was waiting for all responses to be sent. */
  #onAllResponsesSent(): void {
    switch (this.#phase) {
      case 'subscribing':
        this.#phase = 'open'
        this.subscriber.takeMore()
        break
      case 'upgrading':
        this.#beginUpgrade()
        break
      case 'failed':
        this.#destroyAfter(LINGER_MS)
        this.#transport.end()
        break
      case 'ending':
        this.#transport.end()
        break
      case 'open':
      case 'closed':
    }
  }

  #holdBack(): void {
    this.stuckSinceMs ??= this.#host.clock.now()
    if (this.#transport.unreadBytes > MAX_UNREAD_BYTES) this.#reader.setPeerStuck(true)
  }

  /**
   * Starts TLS or compression, but only once all earlier output is written. The peer would
   * otherwise read that output as encrypted or compressed data.
   */
  #beginUpgrade(): void {
    const granted = this.#granted
    if (granted === undefined || this.#sendBuffer.hasReplies || this.#sendBuffer.isPushedBack())
      return
    this.#granted = undefined
    this.#transport.upgrade(granted, {
      confirm: () => {
        this.#sendBuffer.reply(OK_FRAME)
        this.#sendBuffer.flush()
      },
      succeeded: () => {
        if (this.#phase === 'upgrading') this.#phase = 'open'
        this.#reader.setUpgrading(false)
        this.#changed()
      },
      failed: (why) => {
        const error = new ProtocolError('E_IDENTIFY_FAILED', `IDENTIFY failed ${why}`)
        this.#host.refusals?.denied(
          'TLS_HANDSHAKE_FAILED',
          `TLS handshake failed (${why})`,
          this.#transport.remoteHost,
        )
        this.#log('info', error.message)
        this.#fail(encodeError(error.message))
      },
    })
  }

  /** Called when one write has been handed to the operating system. */
  #flushed(): void {
    if (this.stuckSinceMs !== undefined) this.#drained()
    if (this.#phase === 'upgrading') this.#beginUpgrade()
    this.subscriber.takeMore()
  }

  #drained(): void {
    this.stuckSinceMs = this.#sendBuffer.isPushedBack() ? this.#host.clock.now() : undefined
    if (this.#transport.unreadBytes < MAX_UNREAD_BYTES) this.#reader.setPeerStuck(false)
    this.#countMemory()
  }

  #countMemory(): void {
    const { memory } = this.#host
    if (this.#bodyBytes > 0 || this.#reader.heldBytes > FREE_BODY_BYTES) this.#countBody()
    if (this.#phase === 'closed') {
      memory.set(this, 0)
      return
    }
    const handshakeBytes = this.#identityBytes + (this.auth?.secretBytes ?? 0)
    const bytes = handshakeBytes + this.#reader.heldBytes + this.#transport.heldBytes
    const slices = this.#transport.heldSlices
    if (bytes !== this.heldBytes || slices !== undefined) memory.set(this, bytes, slices)
  }

  #countBody(): void {
    const { bodies } = this.#host.memory
    const bytes = this.#reader.heldBytes
    // Fewer bytes belong to the next command, which must take its own turn.
    if (bytes < this.#bodyBytes) {
      bodies.release(this)
      this.#bodyBytes = 0
    }
    // The input of a paused reader may be complete, and running it frees memory.
    if (bytes <= Math.max(this.#bodyBytes, FREE_BODY_BYTES) || this.#reader.isPaused) return
    this.#bodyBytes = bytes
    if (!bodies.received(this, bytes)) this.#reader.setMemoryShort(true)
  }

  resumeBody(): void {
    this.#reader.setMemoryShort(false)
    this.#countMemory()
  }

  closeForMemory(): void {
    this.#host.refusals?.turnedAway(
      'memory',
      'the buffers of its clients exceed --connection-bytes',
    )
    this.drop('has the largest buffers and --connection-bytes is exceeded')
  }

  // ---- Heartbeats -----------------------------------------------------------------------------------------------

  /**
   * When the client last sent a command. While reading is paused this is the current time, since
   * unread commands may be waiting.
   */
  get lastCommandMs(): number {
    return this.#reader.isPaused ? this.#host.clock.now() : this.#reader.lastCommandMs
  }

  get leasePeriodMs(): number {
    return this.subscriber.holdsLeases ? this.identity.msgTimeoutMs : 0
  }

  sendHeartbeat(): void {
    // During an upgrade the client expects only responses.
    const isOpen = this.#phase === 'open' || this.#phase === 'subscribing'
    // A closing connection still gets fast heartbeats while its last responses wait, as for a
    // failover. Silence would make the client send those publishes again.
    const isClosing = this.#phase === 'failed' || this.#phase === 'ending'
    const isAwaited = isClosing && this.#fastHeartbeat !== undefined && this.#sendBuffer.hasReplies
    if (isOpen || isAwaited) this.send(HEARTBEAT, undefined)
  }

  // ---- Closing --------------------------------------------------------------------------------------------------

  /**
   * Sends a last frame, if given, and closes the connection after a moment. Closing at once might
   * reset the connection before the peer has read the frame.
   */
  #fail(frame: Buffer | undefined): void {
    if (!this.#stopCommands()) return
    if (frame !== undefined) this.#sendBuffer.reply(frame)
    this.flush()
  }

  /**
   * Stops running commands after a fatal error. Returns false if the connection has already failed
   * or closed.
   */
  #stopCommands(): boolean {
    if (this.#phase === 'failed' || this.#phase === 'closed') return false
    this.#phase = 'failed'
    this.#reader.stop()
    this.#transport.discardInput()
    this.#leave()
    this.#heartbeat.stop()
    this.#cancelTimer()
    this.#cancelTimer = this.#host.clock.after(MAX_REPLY_WAIT_MS, () => this.stopWaiting())
    return true
  }

  /**
   * Fails the publishes that are still pending, so that the acknowledged publishes behind them get
   * their responses. No command may run afterwards.
   */
  stopWaiting(): void {
    if (!this.#sendBuffer.hasReplies) return
    this.#sendBuffer.stopWaiting(new PublishFailure('stopping', 'no acknowledgement in time'))
    this.flush()
  }

  #destroyAfter(ms: number): void {
    this.#cancelTimer()
    this.#cancelTimer = this.#host.clock.after(ms, () => this.#transport.destroy())
  }

  /** Removes a client that will send no more commands from its channel and from the statistics. */
  #leave(): void {
    this.publishTargets.clear()
    this.subscriber.leave()
  }

  dropSilent(why: string): void {
    this.subscriber.isSilent = true
    this.drop(why)
  }

  drop(why: string): void {
    this.#log('info', `closing, the client ${why}`)
    this.#transport.destroy()
  }

  /** Closes the connection at once. Called when its channel is deleted or nsqd stops. */
  close(): void {
    this.#transport.destroy()
    this.#closed()
  }

  /** Sends the outstanding responses and then closes, because nsqd is stopping. */
  end(): void {
    if (this.#phase === 'open' && this.subscriber.holder) this.#sendBuffer.push(STOPPING, undefined)
    if (this.#phase !== 'failed') this.#phase = 'ending'
    this.subscriber.readyCount = 0
    // Stop reading from a publisher, because a further publish would be stored without a response.
    // Keep reading from a consumer, whose last FINs and REQs still count.
    if (this.state === 'init' || this.#sendBuffer.hasReplies) {
      this.#reader.stop()
      this.#transport.discardInput()
    }
    this.flush()
  }

  #closed(): void {
    if (this.#phase === 'closed') return
    this.#phase = 'closed'
    this.#cancelTimer()
    this.#heartbeat.stop()
    this.#fastHeartbeat?.stop()
    this.#reader.stop()
    this.#sendBuffer.close()
    this.#countMemory()
    this.auth?.abandon()
    this.#leave()
    this.#onClosed()
  }

  #log(level: 'debug' | 'info', text: string): void {
    if (this.#host.logger.isEnabled(level)) {
      this.#host.logger[level](`client ${this.remoteAddress}: ${text}`)
    }
  }
}
