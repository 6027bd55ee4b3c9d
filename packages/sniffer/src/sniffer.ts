import { CaptureAccount } from './account.ts'
import { CapturedPackets } from './capture/captured-packets.ts'
import { CheckedSegments } from './capture/checked-segments.ts'
import { CaptureReader } from './capture/capture-reader.ts'
import { NsqDecoder } from './nsq/decoder.ts'
import type { NsqEvent } from './nsq/event.ts'
import { type Session, UNKNOWN } from './nsq/session.ts'
import { KeyLog } from './nsq/tls/key-log.ts'
import type { Ports } from './tcp/introduction.ts'
import { Reassembly } from './tcp/reassembly.ts'
import type { Connection, OnConnection } from './tcp/stream.ts'

/** Live, packets come up to a second late. In microseconds. */
const LATEST_PACKETS = 1_000_000

export interface SnifferOptions {
  readonly ports: Ports
  /** How much of a body must be at hand. */
  readonly keptBytes: number
  readonly looksIntoTunnels: boolean
  /** Whether segments with wrong checksums are passed over. */
  readonly checksSums?: boolean
  /** Connections with this client id are left out of the account. */
  readonly ownClientId?: string | undefined
  /** Treats the two sides of a NAT as separate connections. */
  readonly keepsNatCopies?: boolean | undefined
  readonly before?: (connection: Connection) => Before | undefined
}

/** What somebody else knows of a connection that was open before the capture. */
export interface Before {
  readonly topic: string
  readonly channel: string
  readonly readyCount: number
  readonly clientId: string
  readonly hostname: string
  readonly userAgent: string
}

/** From the bytes of captures to events. */
export class Sniffer {
  readonly account = new CaptureAccount()
  readonly packets: CapturedPackets
  /** The secrets of TLS connections. Captures may bring some along. */
  readonly keyLog = new KeyLog()
  readonly #decoder: NsqDecoder
  readonly #reassembly: Reassembly
  readonly #before: SnifferOptions['before']
  readonly #checked: CheckedSegments | undefined

  /** @param listener gets the same object each time, changed */
  constructor(options: SnifferOptions, listener: (event: NsqEvent) => void) {
    const { keptBytes, ownClientId, before } = options
    const { account } = this
    this.#before = before
    this.#decoder = new NsqDecoder(
      listener,
      { keptBytes, ownClientId, secrets: this.keyLog },
      account,
    )
    const onConnection = (connection: Connection): Session => {
      const session = this.#decoder.onConnection(connection)
      if (connection.isMidStream) {
        session.readyCount = Number.NaN
        this.#recall(session)
      }
      return session
    }
    this.#reassembly = new Reassembly(options.ports, onConnection, account, options.keepsNatCopies)
    if (options.checksSums === true) this.#checked = new CheckedSegments(this.#reassembly)
    const segments = this.#checked ?? this.#reassembly
    const tunnelled = options.looksIntoTunnels ? segments : this.#reassembly.tunnelled
    this.packets = new CapturedPackets(segments, tunnelled, (text) => this.keyLog.add(`${text}\n`))
  }

  /** Packets that were passed over since their checksums were wrong. */
  get wrongSums(): number {
    return this.#checked?.wrong ?? 0
  }

  /** For connections that were not in a capture, but are heard otherwise. */
  get onConnection(): OnConnection {
    return this.#decoder.onConnection
  }

  /** Reads a capture. Those that follow each other need one each: connections go on from one to the next. */
  newReader(): CaptureReader {
    return new CaptureReader(this.packets)
  }

  /** Of several captures that are read at once, the next packets are from this one. */
  goOnWith(part: number): void {
    this.#reassembly.goOnWith(part)
  }

  /** @param at time has passed up to here, in microseconds since 1970, though perhaps no packet came */
  tick(at: number): void {
    this.#reassembly.tick(at)
    // An answer in time may still be on its way here.
    this.#decoder.passTime(at - LATEST_PACKETS)
  }

  /** The ports with the most payload among those that are not watched. */
  busiestOtherPorts(count: number): number[] {
    return this.#reassembly.otherPorts.busiest(count)
  }

  /** See {@link Reassembly.overlookedPorts}. */
  get overlookedPorts(): number[] {
    return this.#reassembly.overlookedPorts
  }

  /** Asks `before` again about the connections whose subscription is still unknown. */
  recallNames(): void {
    for (const session of this.#decoder.sessions) {
      const isUnnamed = session.topic === '' && session.identity === undefined
      if (isUnnamed || session.topic === UNKNOWN) this.#recall(session)
    }
  }

  #recall(session: Session): void {
    const before = this.#before?.(session.connection)
    if (before === undefined) return
    if (Number.isNaN(session.readyCount)) session.readyCount = before.readyCount
    session.topic = before.topic
    session.channel = before.channel
    const { clientId, hostname, userAgent } = before
    session.identity ??= {
      clientId,
      hostname,
      userAgent,
      heartbeatMs: undefined,
      asksForLayer: false,
    }
  }

  /** There are no more captures. */
  end(): void {
    this.#reassembly.end()
  }
}
