// One member: the protocol without sockets, timers or chance of its own. What it needs of them is in environment.ts, what
// it tells the program in application.ts.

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
import { Answers } from './probing/answers.ts'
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

export interface CoreParts {
  readonly settings: Settings
  readonly clock: Clock
  readonly random: Random
  readonly network: Network
  readonly envelope: Envelope
  readonly application: Application
  /** What this node says about itself at first. */
  readonly meta: Uint8Array
  /** 6 bytes that no other run of any node has. */
  readonly runId: Buffer
}

export class Core {
  readonly counters = newCounters()
  readonly members: Members
  readonly #parts: CoreParts
  readonly #codec: PacketCodec
  readonly #broadcasts: Broadcasts
  readonly #membership: Membership
  readonly #awareness: Awareness
  readonly #answers: Answers
  readonly #sender: Sender
  readonly #gossip: Gossip
  readonly #prober: Prober
  readonly #responder: Responder
  readonly #epidemic: Epidemic
  readonly #dialer: Dialer
  readonly #acceptor: Acceptor
  readonly #joiner: Joiner
  readonly #schedules: readonly Schedule[]

  /** Begins at once; it is alone until it joins or is joined. */
  constructor(parts: CoreParts) {
    this.#parts = parts
    const { settings, clock, random, network, envelope, application } = parts
    const counters = this.counters
    const members = new Members(random)
    this.members = members
    this.#codec = new PacketCodec(envelope)
    const news = new BroadcastQueue(settings.maxMembers)
    const user = new BroadcastQueue(MAX_USER_BROADCASTS)
    this.#broadcasts = new Broadcasts(news, user, members, settings.retransmitMult)
    this.#awareness = new Awareness(settings.awarenessMaxMultiplier, (score) =>
      application.onHealth(score),
    )
    const shared = { settings, clock, random, network, members, application, counters }
    const awareness = this.#awareness
    this.#membership = new Membership({ ...shared, awareness, queue: news }, parts.meta)
    const membership = this.#membership
    this.#answers = new Answers(clock, random)
    this.#sender = new Sender(network, this.#codec, this.#broadcasts, counters)
    this.#gossip = new Gossip(members, this.#sender, settings, clock)
    this.#dialer = new Dialer(clock, network, envelope, counters)
    const probing = {
      ...shared,
      awareness,
      membership,
      answers: this.#answers,
      sender: this.#sender,
    }
    this.#prober = new Prober({
      ...probing,
      pingByStream: (member, timeoutMs, onAnswer) =>
        this.#pingByStream(member, timeoutMs, onAnswer),
    })
    this.#responder = new Responder(probing, this.#prober)
    this.#epidemic = new Epidemic(user, settings.name, parts.runId)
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
    const { settings, clock, random } = this.#parts
    const every = (waitMs: () => number, run: (lateMs: number) => void): Schedule[] =>
      waitMs() > 0 ? [new Schedule(clock, random, waitMs, run)] : []
    return [
      ...every(
        () => settings.probeIntervalMs,
        (lateMs) => this.#prober.probeNext(lateMs),
      ),
      ...every(
        () => settings.gossipIntervalMs,
        () => this.#passOn(),
      ),
      ...every(
        () => this.#joiner.intervalMs(),
        () => this.#joiner.compare(),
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

  /** How many bytes a broadcast may have, less those of its subject. */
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
        else if (!this.#responder.answer(pingBody.decode(message), from)) return
      }
    } catch (error) {
      if (!(error instanceof WireError)) throw error
      this.counters.rejected++
      this.#parts.application.onWarning('BAD_PACKET', `${from.address}: ${error.message}`)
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
        return this.#answers.acknowledge(seqNo, Buffer.from(payload))
      }
      case MessageType.nack:
        return this.#answers.refuse(nackBody.decode(message).seqNo)
      case MessageType.suspect:
        return this.#membership.suspect(suspectBody.decode(message))
      case MessageType.dead:
        return this.#membership.dead(deadBody.decode(message))
      case MessageType.alive: {
        const { allowed } = this.#parts.settings
        const isAllowed = allowed.length === 0 || allowed.some((one) => one.includes(from.address))
        return isAllowed ? this.#membership.alive(aliveBody.decode(message)) : undefined
      }
      case MessageType.user:
        return this.#receiveUser(Buffer.from(message.subarray(1)), from, 'packet')
      default:
        throw new WireError(`invalid packet message type ${type}`)
    }
  }

  /** @param bytes the program's own from here on */
  #receiveUser(bytes: Buffer, from: Endpoint, kind: 'packet' | 'stream'): void {
    const { application } = this.#parts
    if (!Epidemic.isBroadcast(bytes)) {
      return application.onMessage(bytes, { kind, from: this.members.at(from)?.toMember() })
    }
    const broadcast = this.#epidemic.receive(bytes)
    if (broadcast === undefined) return
    const sender = this.members.get(broadcast.sender)?.toMember()
    application.onMessage(broadcast.bytes, { kind: 'broadcast', from: sender })
  }

  #passOn(): void {
    if (this.#broadcasts.length > 0) this.#gossip.spread()
  }

  join(targets: readonly string[], onDone: (result: JoinResult) => void): void {
    this.#joiner.join(targets, onDone)
  }

  /** Tells the others that this node goes. It keeps answering until it is closed. */
  leave(onDone: () => void): void {
    if (this.#membership.hasLeft) return onDone()
    this.#tellOthers(onDone, (whenTold) => this.#membership.leave(whenTold))
  }

  /** @param meta at most 512 bytes */
  updateMeta(meta: Uint8Array, onDone: () => void): void {
    this.#tellOthers(onDone, (whenTold) => this.#membership.update(meta, whenTold))
  }

  /** Nobody is told by a node that is alone, so it needn't wait. */
  #tellOthers(onDone: () => void, tell: (whenTold: () => void) => void): void {
    const isAlone = this.members.others.every(({ state }) => state !== 'alive')
    tell(isAlone ? () => {} : onDone)
    if (isAlone) onDone()
  }

  ping(member: MemberRecord, onAnswer: (roundTripMs: number | undefined) => void): void {
    this.#prober.ping(member, onAnswer)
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
    const { tcpTimeoutMs } = this.#parts.settings
    this.#dialer.call(member, encodeStreamUser(bytes), false, tcpTimeoutMs, (result) =>
      onDone(result instanceof MemberlistError ? result : undefined),
    )
  }

  #pingByStream(member: MemberRecord, timeoutMs: number, onAnswer: () => void): void {
    const seqNo = 0
    const ping = this.#prober.pingFor(member.name, seqNo)
    this.#dialer.call(member, ping, true, timeoutMs, (result) => {
      if (result !== undefined && 'kind' in result && result.kind === 'ack') onAnswer()
    })
  }

  /** Stops without telling anybody. */
  close(): void {
    for (const schedule of this.#schedules) schedule.stop()
    for (const { suspicion } of this.members.others) suspicion?.cancel()
    this.#answers.close()
    this.#dialer.close()
    this.#acceptor.close()
  }
}

function userMessage(bytes: Uint8Array): Buffer {
  return Buffer.concat([Buffer.of(MessageType.user), bytes])
}

function checkSize({ length }: Uint8Array, most: number): void {
  if (length <= most) return
  throw new MemberlistError('ERR_TOO_BIG', `${length} bytes > ${most}`)
}
