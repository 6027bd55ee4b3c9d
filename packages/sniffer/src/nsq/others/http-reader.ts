// Splits one direction of a captured HTTP connection into messages. The library parses heads and chunked bodies.
// A body of known length bypasses it, because such a body survives a gap in the capture.

import { HTTPParser } from 'http-parser-js'

import { Body } from '../body.ts'
import type { Layer } from '../reader.ts'

const LF = 0x0a
/** Tells the parser to expect the next head instead of a body. */
const SKIP_BODY = 2

// The default, ASCII, would clear the high bit of every byte in a header.
HTTPParser.encoding = 'latin1'

export interface Head {
  /** Of a request. */
  readonly method: string
  readonly url: string
  /** Of a response. */
  readonly status: number
  /** Names and values, alternating. */
  readonly headers: readonly string[]
  readonly beganAt: number
}

interface HttpReaderOptions {
  readonly type: 'REQUEST' | 'RESPONSE'
  /** Matches the start of a head. After a gap, reading resumes at the first segment that matches. */
  readonly first: RegExp
  readonly maxBytes: number
  /** Called at the end of each head. Returns whether a body may follow. */
  readonly begin: (head: Head) => boolean
  readonly finish: (head: Head, body: Body, at: number) => void
  /** Called when messages are missing or invalid. */
  readonly lose: () => void
}

export class HttpReader implements Layer {
  skippedBytes = 0
  /** The bytes of an unfinished message. */
  pendingBytes = 0
  readonly #options: HttpReaderOptions
  readonly #parser: InstanceType<typeof HTTPParser>
  readonly #body = new Body()
  #head: Head | undefined
  /** Defined while a chunked body is being read. */
  #chunks: Buffer[] | undefined
  /** Bytes of this message that the parser has seen. */
  #parsedBytes = 0
  #beganAt = 0
  #isLost = false

  constructor(options: HttpReaderOptions) {
    this.#options = options
    this.#parser = new HTTPParser(options.type)
    this.#parser[HTTPParser.kOnHeadersComplete] = ({ method, url, statusCode, headers }) => {
      const head = {
        method: HTTPParser.methods[method] ?? '',
        url,
        status: statusCode,
        headers,
        beganAt: this.#beganAt,
      }
      this.#head = head
      this.#beginBody(options.begin(head) ? headers : [])
      return this.#chunks === undefined ? SKIP_BODY : 0
    }
    this.#parser[HTTPParser.kOnBody] = (chunk, _offset, length) => {
      // The library would step backwards.
      if (length < 0) throw new RangeError('negative chunk size')
      this.#chunks!.push(Buffer.from(chunk))
    }
    this.#parser[HTTPParser.kOnMessageComplete] = () => {
      if (this.#chunks === undefined) return
      const whole = Buffer.concat(this.#chunks)
      this.#body.set(whole, 0, whole.length)
      this.#chunks = undefined
    }
  }

  get #hasSizedBody(): boolean {
    return this.#head !== undefined && this.#chunks === undefined
  }

  read(bytes: Buffer, at: number): void {
    this.#isLost &&= !this.#options.first.test(bytes.toString('latin1', 0, 1_024))
    let from = 0
    while (from < bytes.length && !this.#isLost) {
      const used = this.#hasSizedBody
        ? this.#body.take(bytes, from)
        : this.#parseLine(bytes, from, at)
      from += used
      if (this.#isLost) this.skippedBytes += used
      else this.pendingBytes += used
      this.#finishIfComplete(at)
    }
    this.skippedBytes += bytes.length - from
  }

  skip(length: number, at: number): void {
    if (this.#hasSizedBody && length <= this.#body.left) this.#body.miss(length, false)
    else this.#lose()
    this.#finishIfComplete(at)
  }

  /** Parses at most one line, so that the parser never runs into the next message. Returns its length. */
  #parseLine(bytes: Buffer, from: number, at: number): number {
    const length = (bytes.indexOf(LF, from) + 1 || bytes.length) - from
    if (this.#parsedBytes === 0) this.#beganAt = at
    this.#parsedBytes += length
    try {
      const isTooLong = this.#parsedBytes > this.#options.maxBytes + HTTPParser.maxHeaderSize
      if (isTooLong || this.#parser.execute(bytes, from, length) instanceof Error) this.#lose()
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      this.#lose()
    }
    return length
  }

  /** @param headers names and values, alternating. */
  #beginBody(headers: readonly string[]): void {
    const valueOf = (name: string): string | undefined =>
      headers.findLast((_value, i) => i % 2 === 1 && headers[i - 1]!.toLowerCase() === name)
    if (valueOf('transfer-encoding')?.toLowerCase() === 'chunked') {
      this.#chunks = []
      return
    }
    const size = Number(valueOf('content-length') ?? 0)
    if (!Number.isInteger(size) || size < 0 || size > this.#options.maxBytes) {
      throw new RangeError('invalid Content-Length')
    }
    this.#body.begin(size, size)
  }

  #finishIfComplete(at: number): void {
    if (!this.#hasSizedBody || this.#body.left > 0) return
    const head = this.#head!
    this.#reset()
    this.#options.finish(head, this.#body, at)
  }

  #lose(): void {
    this.skippedBytes += this.pendingBytes
    this.#reset()
    this.#isLost = true
    this.#options.lose()
  }

  #reset(): void {
    this.#parser.initialize(this.#options.type)
    this.#head = undefined
    this.#chunks = undefined
    this.#parsedBytes = 0
    this.pendingBytes = 0
  }
}
