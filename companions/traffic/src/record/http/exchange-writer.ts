// Writes exchanges in the format that the name of the file selects.

import { VERSION } from '@tsq/protocol'

import type { Exchange, HttpConnection } from '../../http/exchange.ts'
import { splitAddress } from '../../tcp/address.ts'
import { BlockWriter } from '../format/block-writer.ts'
import type { RecordedConnection } from '../format/recorded.ts'
import { isOwnHost } from '../this-machine.ts'
import { headsJson } from './exchange-json.ts'
import { encodeGor } from './gor.ts'
import { harEnd, harEntry, harStart } from './har.ts'

export const TRUNCATED = 'exchanges with a body that was truncated at --max-body'

const NO_BYTES = Buffer.alloc(0)
const PIECE_BYTES = 1 << 20
const PIECE_AGE_US = 1_000_000
/** The most that a record takes besides its contents, with a block header and gzip's framing. */
const RECORD_BYTES = 200

export type ExchangeFormat = 'tsqrec' | 'gor' | 'har'

export function formatOf(path: string): ExchangeFormat {
  const ending = /\.(gor|har)(?:\.gz)?$/i.exec(path)?.[1]
  return (ending?.toLowerCase() ?? 'tsqrec') as ExchangeFormat
}

/** The warning for NSQ's traffic with the name of another format. */
export function onlyForHttp(path: string): string {
  return `the output is a .tsqrec file despite its name; .${formatOf(path)} needs --protocol=http`
}

export interface ExchangeWriter {
  /** Why exchanges were left out or lack their response, one sentence each. */
  readonly losses: readonly string[]
  /** The exchanges written so far. */
  readonly count: number
  /** Returns false, and writes nothing, if the unwritten bytes would then exceed `room`. */
  write(exchange: Exchange, room?: number): boolean
  /** Flushes what is a second old. @param at the capture's time */
  tick(at: number): void
  /** @param notes losses, which the file keeps if its format can and they fit in `room` */
  end(notes: readonly string[], room?: () => number): void
}

/** @param onPiece gets bytes that are borrowed for the call. A file may be rotated between two pieces, except HAR. */
export function exchangeWriter(
  format: ExchangeFormat,
  onPiece: (piece: Buffer) => void,
): ExchangeWriter {
  if (format === 'tsqrec') return new RecordingWriter(onPiece)
  return format === 'gor' ? new GorWriter(onPiece) : new HarWriter(onPiece)
}

/** Adds the addresses of this machine if the server is on it. @param hosts its external addresses */
export function withHosts(exchange: Exchange, hosts: readonly string[]): Exchange {
  if (hosts.length === 0) return exchange
  const { connection } = exchange
  const isHere = [connection.server, ...connection.aliases].some((address) =>
    isOwnHost(splitAddress(address)?.host ?? '', hosts),
  )
  return isHere ? { ...exchange, connection: { ...connection, hosts } } : exchange
}

/** gzip makes random data up to a thousandth larger. */
function fits(bytes: number, room: number): boolean {
  return bytes * 1.001 + RECORD_BYTES <= room
}

class RecordingWriter implements ExchangeWriter {
  readonly losses = []
  count = 0
  readonly #blocks: BlockWriter
  #connection!: HttpConnection
  #lastAt = 0

  constructor(onBlock: (block: Buffer) => void) {
    this.#blocks = new BlockWriter(onBlock, () => this.#describe())
  }

  write(exchange: Exchange, room = Infinity): boolean {
    const { connection, request, response } = exchange
    const parts = [
      Buffer.from(headsJson(exchange)),
      request.body,
      response?.body ?? NO_BYTES,
    ] as const
    this.#connection = connection
    if (room !== Infinity) {
      const described = Buffer.byteLength(JSON.stringify(this.#describe()))
      const bytes = parts.reduce((sum, { length }) => sum + length, described)
      if (!fits(this.#blocks.pendingBytes + bytes, room)) return false
    }
    this.#lastAt = (response ?? request).endedAt
    this.#blocks.exchange(this.#lastAt, connection.number, parts)
    this.count += 1
    return true
  }

  tick(at: number): void {
    this.#blocks.tick(at)
  }

  end(notes: readonly string[], room = () => Infinity): void {
    for (const note of notes) {
      const bytes = this.#blocks.pendingBytes + Buffer.byteLength(note)
      if (fits(bytes, room())) this.#blocks.note(this.#lastAt, note)
    }
    this.#blocks.finish()
  }

  #describe(): Omit<RecordedConnection, 'number'> {
    const { client, server, aliases, hosts, isTls } = this.#connection
    const known = { isHttp: true, aliases, hosts, ...(isTls && { isTls }) }
    return { client, nsqd: server, clientId: '', server: known }
  }
}

/** Collects small writes into pieces, which end at 1 MiB or after a second. */
class Pieces {
  bytes = 0
  readonly #onPiece: (piece: Buffer) => void
  #parts: Buffer[] = []
  #beganAt = 0

  constructor(onPiece: (piece: Buffer) => void) {
    this.#onPiece = onPiece
  }

  add(bytes: Buffer, at: number): void {
    if (this.bytes + bytes.length > PIECE_BYTES) this.flush()
    if (this.bytes === 0) this.#beganAt = at
    this.#parts.push(bytes)
    this.bytes += bytes.length
  }

  tick(at: number): void {
    if (at - this.#beganAt >= PIECE_AGE_US) this.flush()
  }

  flush(): void {
    if (this.bytes > 0) this.#onPiece(Buffer.concat(this.#parts))
    this.#parts = []
    this.bytes = 0
  }
}

/** The format cannot mark a message as incomplete, and goreplay would send it as it is. */
class GorWriter implements ExchangeWriter {
  count = 0
  readonly #pieces: Pieces
  #requestsLeftOut = 0
  #responsesLeftOut = 0

  constructor(onPiece: (piece: Buffer) => void) {
    this.#pieces = new Pieces(onPiece)
  }

  get losses(): string[] {
    const counts = { requests: this.#requestsLeftOut, responses: this.#responsesLeftOut }
    return Object.entries(counts)
      .filter(([, count]) => count > 0)
      .map(
        ([what, count]) =>
          `incomplete ${what} left out, since a .gor file cannot mark them: ${count}`,
      )
  }

  write(exchange: Exchange, room = Infinity): boolean {
    const { request, response } = exchange
    if (request.flaw !== undefined) {
      this.#requestsLeftOut += 1
      return true
    }
    const bytes = Buffer.concat(encodeGor(exchange, this.count))
    if (!fits(this.#pieces.bytes + bytes.length, room)) return false
    if (response?.flaw !== undefined) this.#responsesLeftOut += 1
    this.#pieces.add(bytes, (response ?? request).endedAt)
    this.count += 1
    return true
  }

  tick(at: number): void {
    this.#pieces.tick(at)
  }

  end(): void {
    this.#pieces.flush()
  }
}

/** The file is valid only once it has ended, so it has no size limit and is not flushed by time. */
class HarWriter implements ExchangeWriter {
  readonly losses = []
  count = 0
  readonly #pieces: Pieces

  constructor(onPiece: (piece: Buffer) => void) {
    this.#pieces = new Pieces(onPiece)
    this.#pieces.add(Buffer.from(harStart(VERSION)), 0)
  }

  write(exchange: Exchange): boolean {
    this.#pieces.add(Buffer.from(`${this.count++ === 0 ? '' : ',\n'}${harEntry(exchange)}`), 0)
    return true
  }

  tick(): void {}

  end(notes: readonly string[]): void {
    this.#pieces.add(Buffer.from(harEnd(notes)), 0)
    this.#pieces.flush()
  }
}
