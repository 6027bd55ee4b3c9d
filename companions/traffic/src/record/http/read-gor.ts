// Reads goreplay's files: see gor.ts.

import { CappedMap } from '@tsq/daemon'

import { MASK } from '../../fields/redaction.ts'
import {
  type Content,
  type Exchange,
  hasBody,
  type Head,
  hostOf,
  type HttpConnection,
  type HttpRequest,
  isInterim,
  MASKED_BODY,
  type ResponseHead,
} from '../../http/exchange.ts'
import { type Grammar, REQUESTS, RESPONSES } from '../../http/grammar.ts'
import { MessageReader } from '../../http/message-reader.ts'
import { counted } from '../../show/units.ts'
import { CONNECTION_DIGITS, META_LINE, SEPARATOR } from './gor.ts'
import { GorRecords } from './gor-records.ts'

const MAX_META_BYTES = 256
/** goreplay records no responses by default, so a message waits for its counterpart only this long. */
const MAX_WAIT_US = 60_000_000
const MAX_WAITING_BYTES = 16 << 20
const RECORD_BYTES = 500
/** A connection that reappears after this many others gets a new number. */
const MAX_CONNECTIONS = 100_000
const BATCH_SIZE = 256
/** The format cannot say what is masked. */
const MASKED_FIELD = /^\*{3}$|[:=[,]"\*{3}"|=\*{3}(?:&|$)/
/** The separator without its line ends. */
const MARK = SEPARATOR.subarray(1, -1)

interface GorRecord {
  readonly kind: string
  readonly id: string
  readonly beganAt: number
  readonly endedAt: number
  readonly wire: Buffer
}

interface Pair {
  readonly first: GorRecord
  second?: GorRecord
}

/** Yields exchanges in the order of the file. @param onLoss called at the end, with a sentence for each kind of loss */
export async function* readGor(
  pieces: AsyncIterable<Buffer>,
  onLoss: (text: string) => void,
): AsyncGenerator<Exchange[]> {
  const pairs = new GorPairs()
  const records = new GorRecords()
  for await (const parts of records.of(pieces)) {
    for (const part of parts) {
      if (part.length > 0) pairs.add(part)
      if (pairs.ready.length >= BATCH_SIZE) yield pairs.ready.splice(0)
    }
    yield pairs.ready.splice(0)
  }
  while (pairs.releaseOldest()) if (pairs.ready.length >= BATCH_SIZE) yield pairs.ready.splice(0)
  yield pairs.ready
  if (pairs.invalid > 0)
    onLoss(`${counted(pairs.invalid, 'record')} cut short or not valid HTTP/1.x`)
  if (pairs.hasChangedSeparator)
    onLoss(
      'records cannot be separated: lines end in a bare CR or in spaces; use the file as it was recorded',
    )
  if (records.unrestored > 0) {
    const bodies = counted(records.unrestored, 'message')
    onLoss(`the line ends were changed to CRLF, and the body of ${bodies} cannot be restored`)
  }
  if (pairs.unpaired > 0) onLoss(`${counted(pairs.unpaired, 'response')} without a request skipped`)
}

/** Pairs records by id. Either may come first, and pipelined requests can share an id. */
class GorPairs {
  readonly ready: Exchange[] = []
  invalid = 0
  unpaired = 0
  hasChangedSeparator = false
  /** In the order of the file, from `#next` on. */
  #queue: (Pair | undefined)[] = []
  #next = 0
  #bytes = 0
  readonly #waiting = new Map<string, Pair[]>()
  readonly #connections = new CappedMap<string, HttpConnection>(MAX_CONNECTIONS)
  #connectionCount = 0

  add(part: Buffer): void {
    const record = recordOf(part)
    if (record === undefined) this.#countInvalid(part)
    if (record === undefined || record.kind === '3') return
    const { id, kind, beganAt } = record
    const waiting = this.#waiting.get(id)
    this.#bytes += RECORD_BYTES + record.wire.length
    if (waiting !== undefined && waiting[0]!.first.kind !== kind)
      this.#takeWaiting(id).second = record
    else {
      const pair = { first: record }
      this.#queue.push(pair)
      if (waiting === undefined) this.#waiting.set(id, [pair])
      else waiting.push(pair)
    }
    for (let oldest; (oldest = this.#queue[this.#next]) !== undefined; this.releaseOldest()) {
      const isDue = this.#bytes > MAX_WAITING_BYTES || beganAt - oldest.first.beganAt > MAX_WAIT_US
      if (oldest.second === undefined && !isDue) return
    }
  }

  /** Returns false if there is none. */
  releaseOldest(): boolean {
    const pair = this.#queue[this.#next]
    if (pair === undefined) return false
    this.#queue[this.#next++] = undefined
    if (this.#next > this.#queue.length / 2) {
      this.#queue = this.#queue.slice(this.#next)
      this.#next = 0
    }
    const { first, second } = pair
    this.#bytes -= RECORD_BYTES + first.wire.length
    if (second === undefined) this.#takeWaiting(first.id)
    else this.#bytes -= RECORD_BYTES + second.wire.length
    if (first.kind === '1') this.#decode(first, second)
    else if (second === undefined) this.unpaired += 1
    else this.#decode(second, first)
    return true
  }

  #takeWaiting(id: string): Pair {
    const waiting = this.#waiting.get(id)!
    if (waiting.length === 1) this.#waiting.delete(id)
    return waiting.shift()!
  }

  #decode(requestRecord: GorRecord, responseRecord: GorRecord | undefined): void {
    const requests = this.#parse(requestRecord, REQUESTS, () => true)
    let count = 0
    const mayHaveBody = ({ status }: ResponseHead): boolean =>
      !isInterim(status) && hasBody(requests[count++]?.method ?? '', status)
    const all =
      responseRecord === undefined ? [] : this.#parse(responseRecord, RESPONSES, mayHaveBody)
    const responses = all.filter(({ status }) => !isInterim(status))
    for (const [index, request] of requests.entries()) {
      const connection = this.#connectionOf(requestRecord.id, request)
      if (request.version === '2.0') this.invalid += 1
      else this.ready.push({ connection, request, response: responses[index] })
    }
  }

  /** A record can hold several messages: pipelined ones, or interim responses. */
  #parse<H extends Head>(
    { wire, beganAt, endedAt }: GorRecord,
    grammar: Grammar<H>,
    onHead: (head: H) => boolean,
  ): (H & Content)[] {
    const messages: (H & Content)[] = []
    const onMessage = (message: H & Content): void => {
      const masked = message.headers.filter(([, value]) => value === MASK)
      const names = new Set(masked.map(([name]) => name.toLowerCase()))
      if (message.body.includes(MASK) && MASKED_FIELD.test(message.body.toString('latin1')))
        names.add(MASKED_BODY)
      messages.push(Object.assign(message, { endedAt, masked: [...names] }))
    }
    const reader = new MessageReader(grammar, { onHead, onMessage, onLoss: () => {} }, Infinity)
    reader.read(wire, beganAt)
    reader.end('missing', true)
    if (messages.length === 0 || reader.skippedBytes + reader.pendingBytes > 0)
      this.#countInvalid(wire)
    // What follows the last message, and begins no other, is a part of its body that its length does not count.
    const rest = wire.subarray(wire.length - reader.skippedBytes - reader.pendingBytes)
    if (messages.length > 0 && /\S/.test(rest.toString('latin1')) && !grammar.begins(rest))
      Object.assign(messages.at(-1)!, { flaw: 'missing' })
    return messages
  }

  #countInvalid(bytes: Buffer): void {
    this.invalid += 1
    const at = bytes.indexOf(MARK)
    this.hasChangedSeparator ||=
      at >= 0 && /[\r \t]/.test(bytes.toString('latin1', at + MARK.length, at + MARK.length + 1))
  }

  /** The file does not name the server, so the Host header stands for it. */
  #connectionOf(id: string, request: HttpRequest): HttpConnection {
    const key = id.length === 24 ? id.slice(0, CONNECTION_DIGITS) : id
    const host = hostOf(request)
    const server = host === '' || /:\d+$/.test(host) ? host : `${host}:80`
    const known = this.#connections.get(key)
    if (known?.server === server) return known
    const number = known?.number ?? ++this.#connectionCount
    const connection = { number, client: '', server, aliases: [], hosts: [], isTls: false }
    this.#connections.set(key, connection)
    return connection
  }
}

function recordOf(part: Buffer): GorRecord | undefined {
  const match = META_LINE.exec(part.toString('latin1', 0, MAX_META_BYTES))
  if (match === null) return undefined
  const [line, kind = '', id = '', time = '', duration = '0'] = match
  const beganAt = Number(time.slice(0, -3))
  const endedAt = beganAt + Math.max(0, Math.round(Number(duration) / 1_000))
  return { kind, id, beganAt, endedAt, wire: part.subarray(line.length) }
}
