import { CaptureAccount } from './account.ts'
import { CapturedPackets } from './capture/captured-packets.ts'
import { CheckedSegments } from './capture/checked-segments.ts'
import { CaptureReader } from './capture/capture-reader.ts'
import { type ExchangeListener, HttpDecoder } from './http/decoder.ts'
import { NsqDecoder } from './nsq/decoder.ts'
import { type NsqEvent, UNKNOWN } from './nsq/event.ts'
import { NsqSession } from './nsq/session.ts'
import { KeyLog } from './nsq/tls/key-log.ts'
import type { Ports } from './tcp/classifier.ts'
import { Reassembly } from './tcp/reassembly.ts'
import type { Connection, OnConnection } from './tcp/stream.ts'

/** How late packets can arrive in a live capture, in microseconds. */
const MAX_PACKET_DELAY_US = 1_000_000

export interface SnifferOptions {
  readonly ports: Ports
  /** See `SessionOptions.keptBytes`. */
  readonly keptBytes: number
  readonly decapsulate: boolean
  /** Whether to skip segments with a wrong checksum. */
  readonly verifiesChecksums?: boolean
  /** Connections with this client id are left out of the account. */
  readonly ownClientId?: string | undefined
  /** Treats the two sides of a NAT as separate connections. */
  readonly keepsNatCopies?: boolean | undefined
  readonly findClient?: (connection: Connection) => KnownClient | undefined
}

/** What nsqd's `/stats` reports about a connection that was open before the capture. */
export interface KnownClient {
  readonly topic: string
  readonly channel: string
  readonly readyCount: number
  readonly clientId: string
  readonly hostname: string
  readonly userAgent: string
}

/** Its type selects the protocol. A function gets the same reused object for every event of NSQ. */
export type Listener = ((event: NsqEvent) => void) | ExchangeListener

/** From the bytes of captures to events or exchanges. */
export class Sniffer {
  readonly account = new CaptureAccount()
  readonly packets: CapturedPackets
  /** TLS secrets, including those embedded in captures. */
  readonly keyLog = new KeyLog()
  readonly #decoder: NsqDecoder | HttpDecoder
  readonly #reassembly: Reassembly
  readonly #findClient: SnifferOptions['findClient']
  readonly #checked: CheckedSegments | undefined

  constructor(options: SnifferOptions, listener: Listener) {
    const { keptBytes, ownClientId, findClient } = options
    const { account } = this
    this.#findClient = findClient
    const decoding = { keptBytes, ownClientId, secrets: this.keyLog }
    this.#decoder =
      typeof listener === 'function'
        ? new NsqDecoder(listener, decoding, account)
        : new HttpDecoder(listener, decoding, account)
    const onConnection: OnConnection = (connection) => {
      const session = this.#decoder.onConnection(connection)
      if (connection.isMidStream && session instanceof NsqSession) {
        session.readyCount = Number.NaN
        this.#applyKnownClient(session)
      }
      return session
    }
    this.#reassembly = new Reassembly(options.ports, onConnection, account, options.keepsNatCopies)
    if (options.verifiesChecksums === true) this.#checked = new CheckedSegments(this.#reassembly)
    const segments = this.#checked ?? this.#reassembly
    const tunnelled = options.decapsulate ? segments : this.#reassembly.tunnelled
    this.packets = new CapturedPackets(segments, tunnelled, (text) => this.keyLog.add(`${text}\n`))
  }

  /** Packets skipped for a wrong checksum. */
  get badChecksums(): number {
    return this.#checked?.wrong ?? 0
  }

  /** For connections that come from the proxy instead of a capture. */
  get onConnection(): OnConnection {
    return this.#decoder.onConnection
  }

  /** Returns a reader for one capture file. Connections continue from one file to the next. */
  newReader(): CaptureReader {
    return new CaptureReader(this.packets)
  }

  /** Sets which of several merged captures the next packets come from. */
  setPart(part: number): void {
    this.#reassembly.setPart(part)
  }

  /** Advances the clock, even without packets. @param at microseconds since 1970 */
  tick(at: number): void {
    this.#reassembly.tick(at)
    // A FIN that was sent in time may not have been captured yet.
    this.#decoder.advanceTo(at - MAX_PACKET_DELAY_US)
  }

  /** The ports with the most payload among those that are not watched. */
  busiestOtherPorts(count: number): number[] {
    return this.#reassembly.otherPorts.busiest(count)
  }

  /** See {@link Reassembly.overlookedPorts}. */
  get overlookedPorts(): number[] {
    return this.#reassembly.overlookedPorts
  }

  /** Repeats the lookup for the connections whose subscription is still unknown. */
  refreshNames(): void {
    if (this.#decoder instanceof HttpDecoder) return
    for (const session of this.#decoder.sessions) {
      const isUnnamed = session.topic === '' && session.identity === undefined
      if (isUnnamed || session.topic === UNKNOWN) this.#applyKnownClient(session)
    }
  }

  #applyKnownClient(session: NsqSession): void {
    const known = this.#findClient?.(session.connection)
    if (known === undefined) return
    if (Number.isNaN(session.readyCount)) session.readyCount = known.readyCount
    session.topic = known.topic
    session.channel = known.channel
    const { clientId, hostname, userAgent } = known
    session.identity ??= { clientId, hostname, userAgent, requestsLayer: false }
  }

  /** There are no more captures. */
  end(): void {
    this.#reassembly.end()
  }
}
