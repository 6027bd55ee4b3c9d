// The protocol of one member, without I/O. Sockets, timers and randomness are injected
// (environment.ts), and events go out through application.ts.

import { MemberlistError } from '../errors.ts'
import {
  COMPOUND_PART_BYTES,
  MAX_USER_BYTES,
  MAX_USER_PACKET_BYTES,
  MessageType,
} from '../wire/constants.ts'
import type { Envelope } from '../wire/envelope.ts'
import {
  ackBody,
  aliveBody,
  deadBody,
  indirectPingBody,
  nackBody,
  pingBody,
  suspectBody,
} from '../wire/messages/bodies.ts'
import { PacketCodec } from '../wire/packet.ts'
import { encodeStreamUser } from '../wire/messages/stream-messages.ts'
import { WireError } from '../wire/wire-error.ts'
import type { Application } from './application.ts'
import { newCounters } from './counters.ts'
import type { Clock, Endpoint, Network, Random, Stream, StreamListener } from './environment.ts'
import { Awareness } from './members/awareness.ts'
import type { MemberRecord } from './members/member.ts'
import { Members } from './members/members.ts'
import { Membership } from './members/membership.ts'
import { AckHandlers } from './probing/ack-handlers.ts'
import { Prober } from './probing/prober.ts'
import { Responder } from './probing/responder.ts'
import { Schedule } from './schedule.ts'
import type { Settings } from './settings.ts'
import { BroadcastQueue } from './spreading/broadcast-queue.ts'
import { Broadcasts } from './spreading/broadcasts.ts'
import { Epidemic } from './spreading/epidemic.ts'
import { Gossip } from './spreading/gossip.ts'
import { Sender } from './spreading/sender.ts'
import { Acceptor } from './streams/acceptor.ts'
import { Dialer } from './streams/dialer.ts'
import { Joiner, type JoinResult } from './streams/joiner.ts'
import { Tables } from './streams/tables.ts'

const MAX_USER_BROADCASTS = 4_096

export interface CoreContext {
  readonly settings: Settings
  readonly clock: Clock
  readonly random: Random
  readonly network: Network
  readonly envelope: Envelope
  readonly application: Application
  /** This node's initial metadata. */
  readonly meta: Uint8Array
  /** 6 bytes that are unique to this run of this node. */
  readonly runId: Buffer
}

export class Core {
  readonly counters = newCounters()
  readonly members: Members
  readonly #context: CoreContext
  readonly #codec: PacketCodec
  readonly #broadcasts: Broadcasts
  readonly #membership: Membership
  readonly #awareness: Awareness
  readonly #ackHandlers: AckHandlers
  readonly #sender: Sender
  readonly #gossip: Gossip
  readonly #prober: Prober
  readonly #responder: Responder
  readonly #epidemic: Epidemic
  readonly #dialer: Dialer
  readonly #acceptor: Acceptor
  readonly #joiner: Joiner
  readonly #schedules: readonly Schedule[]

  /** Starts immediately, as a cluster of one. */
  constructor(context: CoreContext) {
    this.#context = context
    const { settings, clock, random, network, envelope, application } = context
    const counters = this.counters
    const members = new Members(random)
    this.members = members
    this.#codec = new PacketCodec(envelope)
    const updates = new BroadcastQueue(settings.maxMembers)
    const user = new BroadcastQueue(MAX_USER_BROADCASTS)
    this.#broadcasts = new Broadcasts(updates, user, members, settings.retransmitMult)
    this.#awareness = new Awareness(settings.awarenessMaxMultiplier, (score) =>
      application.onHealth(score),
    )
    const shared = { settings, clock, random, network, members, application, counters }
    const awareness = this.#awareness
    this.#membership = new Membership({ ...shared, awareness, queue: updates }, context.meta)
    const membership = this.#membership
    this.#ackHandlers = new AckHandlers(clock, random)
    this.#sender = new Sender(network, this.#codec, this.#broadcasts, counters)
    this.#gossip = new Gossip(members, this.#sender, settings, clock)
    this.#dialer = new Dialer(clock, network, envelope, counters)
    const probing = {
      ...shared,
      awareness,
      membership,
      ackHandlers: this.#ackHandlers,
      sender: this.#sender,
    }
    this.#prober = new Prober({
      ...probing,
      pingByStream: (member, timeoutMs, onResponse) =>
        this.#pingByStream(member, timeoutMs, onResponse),
    })
    this.#responder = new Responder(probing, this.#prober)
    this.#epidemic = new Epidemic(user, settings.name, context.runId)
    const tables = new Tables(members, membership, application)
    this.#joiner = new Joiner({ ...shared, tables, dialer: this.#dialer })
    this.#acceptor = new Acceptor({
      ...shared,
      envelope,
      tables,
      onUserMessage: (bytes, from) => this.#receiveUser(bytes, from, 'stream'),
    })
    this.#schedules = this.#startSchedules()
  }

  #startSchedules(): Schedule[] {
    const { settings, clock, random } = this.#context
    const every = (waitMs: () => number, run: (lateMs: number) => void): Schedule[] =>
      waitMs() > 0 ? [new Schedule(clock, random, waitMs, run)] : []
    return [
      ...every(
        () => settings.probeIntervalMs,
        (lateMs) => this.#prober.probeNext(lateMs),
      ),
      ...every(
        () => settings.gossipIntervalMs,
        () => this.#gossipTick(),
      ),
      ...every(
        () => this.#joiner.intervalMs(),
        () => this.#joiner.syncWithRandomMember(),
      ),
      ...every(
        () => settings.rejoinIntervalMs,
        () => {
          if (!this.#membership.hasLeft) this.#joiner.rejoin()
        },
      ),
    ]
  }

  get self(): MemberRecord {
    return this.#membership.self
  }

  get healthScore(): number {
    return this.#awareness.score
  }

  get waitingBroadcasts(): number {
    return this.#broadcasts.length
  }

  /** The maximum size of a broadcast and its subject together. */
  get maxBroadcastBytes(): number {
    return this.#codec.room - COMPOUND_PART_BYTES - this.#epidemic.overhead
  }

  /** @param packet borrowed until this returns */
  receivePacket(packet: Buffer, from: Endpoint): void {
    this.counters.packetsIn++
    this.counters.packetBytesIn += packet.length
    try {
      for (const message of this.#codec.open(packet)) {
        if (message[0] !== MessageType.ping) this.#receive(message, from)
        // The gossip that accompanies a ping for another member is not meant for this one either.
        else if (!this.#responder.handlePing(pingBody.decode(message), from)) return
      }
    } catch (error) {
      if (!(error instanceof WireError)) throw error
      this.counters.rejected++
      this.#context.application.onWarning('BAD_PACKET', `${from.address}: ${error.message}`)
    }
  }

  accept(stream: Stream, from: Endpoint): StreamListener {
    return this.#acceptor.accept(stream, from)
  }

  /** @throws {WireError} */
  #receive(message: Buffer, from: Endpoint): void {
    const type = message[0]!
    switch (type) {
      case MessageType.indirectPing:
        return this.#responder.relay(indirectPingBody.decode(message), from)
      case MessageType.ack: {
        const { seqNo, payload } = ackBody.decode(message)
        return this.#ackHandlers.ack(seqNo, Buffer.from(payload))
      }
      case MessageType.nack:
        return this.#ackHandlers.nack(nackBody.decode(message).seqNo)
      case MessageType.suspect:
        return this.#membership.suspect(suspectBody.decode(message))
      case MessageType.dead:
        return this.#membership.dead(deadBody.decode(message))
      case MessageType.alive: {
        const { allowed } = this.#context.settings
        const isAllowed = allowed.length === 0 || allowed.some((one) => one.includes(from.address))
        return isAllowed ? this.#membership.alive(aliveBody.decode(message)) : undefined
      }
      case MessageType.user:
        return this.#receiveUser(Buffer.from(message.subarray(1)), from, 'packet')
      default:
        throw new WireError(`invalid packet message type ${type}`)
    }
  }

  /** @param bytes ownership passes to the application */
  #receiveUser(bytes: Buffer, from: Endpoint, kind: 'packet' | 'stream'): void {
    const { application } = this.#context
    if (!Epidemic.isBroadcast(bytes)) {
      return application.onMessage(bytes, { kind, from: this.members.at(from)?.toMember() })
    }
    const broadcast = this.#epidemic.receive(bytes)
    if (broadcast === undefined) return
    const sender = this.members.get(broadcast.sender)?.toMember()
    application.onMessage(broadcast.bytes, { kind: 'broadcast', from: sender })
  }

  #gossipTick(): void {
    if (this.#broadcasts.length > 0) this.#gossip.spread()
  }

  join(targets: readonly string[], onDone: (result: JoinResult) => void): void {
    this.#joiner.join(targets, onDone)
  }

  /** Announces that this node is leaving. It keeps responding until it is closed. */
  leave(onDone: () => void): void {
    if (this.#membership.hasLeft) return onDone()
    this.#broadcastAndWait(onDone, (onSent) => this.#membership.leave(onSent))
  }

  /** @param meta at most 512 bytes */
  updateMeta(meta: Uint8Array, onDone: () => void): void {
    this.#broadcastAndWait(onDone, (onSent) => this.#membership.update(meta, onSent))
  }

  /** Calls `onDone` when the broadcast completes, or immediately if no other member is alive. */
  #broadcastAndWait(onDone: () => void, enqueue: (onSent: () => void) => void): void {
    const isAlone = this.members.others.every(({ state }) => state !== 'alive')
    enqueue(isAlone ? () => {} : onDone)
    if (isAlone) onDone()
  }

  ping(member: MemberRecord, onResponse: (roundTripMs: number | undefined) => void): void {
    this.#prober.ping(member, onResponse)
  }

  /** @throws {MemberlistError} `ERR_TOO_BIG` */
  broadcast(bytes: Uint8Array, subject: string): void {
    checkSize(bytes, this.maxBroadcastBytes - Buffer.byteLength(subject))
    this.#epidemic.send(bytes, subject)
  }

  /** @throws {MemberlistError} `ERR_TOO_BIG` */
  broadcastOnce(bytes: Uint8Array): void {
    checkSize(bytes, this.#codec.room - COMPOUND_PART_BYTES - 1)
    this.#broadcasts.user.add(userMessage(bytes))
  }

  /** @throws {MemberlistError} `ERR_TOO_BIG` */
  sendPacket(member: MemberRecord, bytes: Uint8Array): void {
    checkSize(bytes, MAX_USER_PACKET_BYTES)
    this.#sender.sendTo(member, [userMessage(bytes)])
  }

  /** @throws {MemberlistError} `ERR_TOO_BIG` */
  sendStream(
    member: MemberRecord,
    bytes: Uint8Array,
    onDone: (error: MemberlistError | undefined) => void,
  ): void {
    checkSize(bytes, MAX_USER_BYTES)
    const { tcpTimeoutMs } = this.#context.settings
    this.#dialer.call(member, encodeStreamUser(bytes), false, tcpTimeoutMs, (result) =>
      onDone(result instanceof MemberlistError ? result : undefined),
    )
  }

  #pingByStream(member: MemberRecord, timeoutMs: number, onResponse: () => void): void {
    const seqNo = 0
    const ping = this.#prober.pingFor(member.name, seqNo)
    this.#dialer.call(member, ping, true, timeoutMs, (result) => {
      if (result !== undefined && 'kind' in result && result.kind === 'ack') onResponse()
    })
  }

  /** Stops without notifying other members. */
  close(): void {
    for (const schedule of this.#schedules) schedule.stop()
    for (const { suspicion } of this.members.others) suspicion?.cancel()
    this.#ackHandlers.close()
    this.#dialer.close()
    this.#acceptor.close()
  }
}

function userMessage(bytes: Uint8Array): Buffer {
  return Buffer.concat([Buffer.of(MessageType.user), bytes])
}

function checkSize({ length }: Uint8Array, max: number): void {
  if (length <= max) return
  throw new MemberlistError('ERR_TOO_BIG', `${length} bytes > ${max}`)
}
