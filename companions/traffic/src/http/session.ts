import type { CaptureAccount, Reason } from '../account.ts'
import type { TlsSecrets } from '../nsq/tls/key-log.ts'
import { TlsConnection } from '../nsq/tls/tls-connection.ts'
import type { TlsStream } from '../nsq/tls/tls-stream.ts'
import { addressOf } from '../tcp/address.ts'
import type { Connection, ConnectionListener, StreamEnd, StreamListener } from '../tcp/stream.ts'
import type { Exchange, Head, HttpConnection } from './exchange.ts'
import type { MessageReader } from './message-reader.ts'
import { Pairing } from './pairing.ts'

const TLS_HANDSHAKE = 0x16
/** The type and version of an application data record, from TLS 1.2 on. */
const TLS_DATA = 0x17_0303
/** The header of the PROXY protocol, which load balancers send first, in its text and binary forms. */
const PROXY_LINE = /^PROXY (?:TCP[46]|UNKNOWN)[^\n]*\n/
const PROXY_SIGNATURE = '\r\n\r\n\0\r\nQUIT\n'
const PROXY_BINARY_BYTES = 16
const MAX_PROXY_LINE_BYTES = 108

/** What all sessions of a decoder share. */
export interface HttpContext {
  readonly account: CaptureAccount
  readonly secrets: TlsSecrets | undefined
  readonly keptBytes: number
  readonly onExchange: (exchange: Exchange) => void
  /** Called after each read, with the change in the session's `heldBytes`. */
  readonly onRead: (session: HttpSession, addedBytes: number) => void
  readonly onEnd: (session: HttpSession) => void
}

interface Direction {
  readonly reader: MessageReader<Head>
  tls: TlsStream | undefined
  capturedBytes: number
  end: StreamEnd | undefined
}

const isClosed = (end: StreamEnd | undefined): boolean => end === 'fin' || end === 'rst'

/** One connection to an HTTP server. Passes its bytes through TLS, if it has that, and accounts for them. */
export class HttpSession implements ConnectionListener {
  readonly fromClient: StreamListener
  readonly fromNsqd: StreamListener
  /** The memory that its unfinished exchanges occupy, roughly. */
  heldBytes = 0
  readonly #connection: Connection
  readonly #context: HttpContext
  readonly #pairing: Pairing
  readonly #client: Direction
  readonly #server: Direction
  #described: HttpConnection | undefined
  #tls: TlsConnection | undefined
  /** Whether the client's next bytes are the first of HTTP or TLS. */
  #isAtStart = true
  /** Whether it looks like TLS whose handshake was not captured. */
  #isOpaque = false
  /** When the first of its directions ended. */
  #closedAt: number | undefined

  constructor(connection: Connection, context: HttpContext) {
    this.#connection = connection
    this.#context = context
    this.#pairing = new Pairing(
      (request, response) => {
        context.account.messages += 1
        context.onExchange({ connection: this.#describe(), request, response })
      },
      context.keptBytes,
      connection.isMidStream,
    )
    const { requests, responses } = this.#pairing
    this.#client = { reader: requests, tls: undefined, capturedBytes: 0, end: undefined }
    this.#server = { reader: responses, tls: undefined, capturedBytes: 0, end: undefined }
    this.fromClient = this.#listenerFor(this.#client)
    this.fromNsqd = this.#listenerFor(this.#server)
  }

  /** Retries TLS records that are waiting for their secrets. */
  retryDeferred(): void {
    this.#tls?.retryDeferred()
  }

  /** Frees its memory by emitting the unfinished exchanges as they are. */
  shed(): void {
    this.#pairing.lose()
    this.#reportMemory()
  }

  #listenerFor(direction: Direction): StreamListener {
    return {
      bytes: (view, at) => {
        this.#read(direction, Buffer.from(view.buffer, view.byteOffset, view.length), at)
        this.#reportMemory()
      },
      hole: (length, at) => {
        this.#context.account.undecodedBytes.missing += length
        const layer = direction.tls ?? direction.reader
        layer.skip(length, at)
      },
      end: (at, how) => this.#end(direction, how, at),
    }
  }

  #read(direction: Direction, segment: Buffer, at: number): void {
    direction.capturedBytes += segment.length
    const isFirst = this.#isAtStart && direction === this.#client
    const bytes = isFirst ? segment.subarray(proxyHeaderBytes(segment)) : segment
    if (isFirst && bytes.length > 0) {
      this.#isAtStart = false
      const isHello = bytes[0] === TLS_HANDSHAKE && (bytes[1] ?? 3) === 3
      if (isHello && this.#server.capturedBytes === 0) this.#decrypt()
    }
    const isUnknown = this.#tls === undefined && this.#described === undefined && !this.#isOpaque
    if (isUnknown && bytes.length >= 3 && bytes.readUIntBE(0, 3) === TLS_DATA) {
      this.#isOpaque = true
      if (this.#connection.isMidStream) this.#context.account.onOpaque('tls')
    }
    const layer = direction.tls ?? direction.reader
    layer.read(bytes, at)
  }

  #decrypt(): void {
    const { secrets, account } = this.#context
    this.#tls = new TlsConnection({
      secrets,
      inside: { client: this.#client.reader, nsqd: this.#server.reader },
      onEncrypted: (_version, _text, _at, isReadable) => {
        if (!isReadable) account.onOpaque('tls')
      },
    })
    this.#client.tls = this.#tls.fromClient
    this.#server.tls = this.#tls.fromNsqd
  }

  #reportMemory(): void {
    const before = this.heldBytes
    this.heldBytes = this.#pairing.heldBytes
    this.#context.onRead(this, this.heldBytes - before)
  }

  #end(direction: Direction, how: StreamEnd, at: number): void {
    direction.end = how
    this.#closedAt ??= at
    if (this.#client.end === undefined || this.#server.end === undefined) return
    this.retryDeferred()
    const directions = [this.#client, this.#server]
    const isClean = this.#server.end === 'fin'
    for (const { reader, end } of directions)
      reader.end(isClosed(end) ? 'aborted' : 'partial', isClean, this.#closedAt)
    this.#pairing.flush()
    for (const one of directions) this.#addToAccount(one, isClosed(one.end) ? 'aborted' : 'partial')
    this.#context.onEnd(this)
  }

  #addToAccount(direction: Direction, unfinished: Reason): void {
    const { account } = this.#context
    const { reader, tls } = direction
    const { successor, unpairedBytes } = this.#pairing
    let left = direction.capturedBytes
    const count = (reason: Reason, bytes = 0): void => {
      const counted = Math.min(left, bytes)
      account.undecodedBytes[reason] += counted
      left -= counted
    }
    if (this.#described === undefined && successor !== undefined) count(successor, left)
    if (this.#described === undefined && this.#isOpaque) count('tls', left)
    count('tls', tls?.skippedBytes)
    count('skipped', reader.skippedBytes + (direction === this.#server ? unpairedBytes : 0))
    count(successor ?? 'skipped', reader.unreadBytes)
    count(unfinished, reader.pendingBytes + (tls?.pendingBytes ?? 0))
    account.decodedBytes += left
  }

  #describe(): HttpConnection {
    const { number, client, nsqd, nsqdAliases = [] } = this.#connection
    if (this.#described !== undefined && nsqdAliases.length === 0) return this.#described
    const server = addressOf(nsqd)
    const aliases = nsqdAliases.map(addressOf).filter((alias) => alias !== server)
    const isTls = this.#tls !== undefined
    this.#described = { number, client: addressOf(client), server, aliases, hosts: [], isTls }
    return this.#described
  }
}

function proxyHeaderBytes(segment: Buffer): number {
  const start = segment.toString('latin1', 0, MAX_PROXY_LINE_BYTES)
  if (!start.startsWith(PROXY_SIGNATURE) || start.length < PROXY_BINARY_BYTES) {
    return PROXY_LINE.exec(start)?.[0].length ?? 0
  }
  return PROXY_BINARY_BYTES + segment.readUInt16BE(PROXY_BINARY_BYTES - 2)
}
