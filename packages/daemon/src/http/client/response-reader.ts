// Reads one HTTP/1.x response to a GET or a POST, from the pieces in which it arrives (RFC 9112).

const MAX_HEAD_BYTES = 16 * 1024
const STATUS_LINE = /^HTTP\/1\.([01]) ([1-5]\d\d)(?: |\r|$)/
const CHUNK_SIZE = /^([0-9a-f]{1,8})[ \t]*(?:;|$)/i
const EMPTY = Buffer.alloc(0)
const NO_HEADERS: ReadonlyMap<string, string> = new Map()

export interface RawResponse {
  readonly status: number
  /** By lower-case name. The values of a repeated header are joined by commas. */
  readonly headers: ReadonlyMap<string, string>
  readonly body: Buffer
  /** Whether the connection may carry another request. */
  readonly keepsAlive: boolean
}

type State = 'head' | 'body' | 'chunk size' | 'chunk' | 'chunk end' | 'trailers' | 'rest' | 'done'

export class ResponseReader {
  readonly #maxBytes: number
  #state: State = 'head'
  #unread: Buffer = EMPTY
  #status = 0
  #headers: ReadonlyMap<string, string> = NO_HEADERS
  #keepsAlive = false
  readonly #pieces: Buffer[] = []
  #bodyBytes = 0
  /** Of the body or the current chunk. */
  #missingBytes = 0

  /** @param maxBytes the limit on the body. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /** Returns the response once it is complete. Keeps the bytes. @throws if it is invalid or too large. */
  read(bytes: Buffer): RawResponse | undefined {
    this.#unread = this.#unread.length === 0 ? bytes : Buffer.concat([this.#unread, bytes])
    while (this.#state !== 'done') if (!this.#step()) return undefined
    return this.#response()
  }

  /** Call when the connection has ended. Returns the response if that marks its end. */
  end(): RawResponse | undefined {
    return this.#state === 'rest' ? this.#response() : undefined
  }

  #response(): RawResponse {
    const pieces = this.#pieces
    return {
      status: this.#status,
      headers: this.#headers,
      body: pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces),
      // Surplus bytes would be taken for the next response.
      keepsAlive: this.#keepsAlive && this.#state === 'done' && this.#unread.length === 0,
    }
  }

  /** Returns false if it needs more input. */
  #step(): boolean {
    const state = this.#state
    if (state === 'body' || state === 'chunk' || state === 'rest') {
      this.#takeBody()
      if (this.#missingBytes > 0) return false
      this.#state = state === 'body' ? 'done' : 'chunk end'
      return true
    }
    const text = this.#takeUntil(state === 'head' ? '\r\n\r\n' : '\r\n')
    if (text === undefined) return false
    if (state === 'head') this.#readHead(text)
    else if (state === 'chunk size') {
      this.#missingBytes = Number.parseInt(CHUNK_SIZE.exec(text)?.[1] ?? invalid('chunk size'), 16)
      this.#state = this.#missingBytes === 0 ? 'trailers' : 'chunk'
    } else if (state === 'chunk end') this.#state = text === '' ? 'chunk size' : invalid('chunk')
    else if (text === '') this.#state = 'done'
    return true
  }

  #takeUntil(delimiter: string): string | undefined {
    const unread = this.#unread
    const end = unread.indexOf(delimiter, 0, 'latin1')
    if ((end === -1 ? unread.length : end) > MAX_HEAD_BYTES) invalid('length of the headers')
    if (end === -1) return undefined
    this.#unread = unread.subarray(end + delimiter.length)
    return unread.toString('latin1', 0, end)
  }

  #takeBody(): void {
    const unread = this.#unread
    const length = Math.min(unread.length, this.#missingBytes)
    if (length === 0) return
    this.#bodyBytes += length
    if (this.#bodyBytes > this.#maxBytes)
      throw new Error(`response larger than ${this.#maxBytes} bytes`)
    this.#pieces.push(length === unread.length ? unread : unread.subarray(0, length))
    this.#unread = length === unread.length ? EMPTY : unread.subarray(length)
    this.#missingBytes -= length
  }

  #readHead(text: string): void {
    const line = STATUS_LINE.exec(text) ?? invalid('status line')
    const status = (this.#status = Number(line[2]))
    // An interim response, which the real one follows.
    if (status < 200) return
    const headers = (this.#headers = headersIn(text))
    const connection = headers.get('connection') ?? ''
    this.#keepsAlive = line[1] === '1' ? !/close/i.test(connection) : /keep-alive/i.test(connection)
    const coding = headers.get('transfer-encoding')
    const length = headers.get('content-length')
    if (status === 204 || status === 304) this.#state = 'done'
    else if (coding !== undefined) {
      if (coding.toLowerCase() !== 'chunked' || length !== undefined) invalid('Transfer-Encoding')
      this.#state = 'chunk size'
    } else if (length === undefined) {
      this.#missingBytes = Infinity
      this.#state = 'rest'
    } else {
      this.#missingBytes = /^\d{1,15}$/.test(length) ? Number(length) : invalid('Content-Length')
      this.#state = 'body'
    }
  }
}

/** The latest head. A server's next one is mostly the same, and comparing costs less than parsing. */
let latest = { text: '', headers: NO_HEADERS }

function headersIn(text: string): ReadonlyMap<string, string> {
  if (text === latest.text) return latest.headers
  const headers = new Map<string, string>()
  const lines = text.split('\r\n')
  for (let i = 1; i < lines.length; i++) {
    const colon = lines[i]!.indexOf(':')
    if (colon < 1) invalid('header')
    const name = lines[i]!.slice(0, colon).toLowerCase()
    const value = lines[i]!.slice(colon + 1).trim()
    headers.set(name, headers.has(name) ? `${headers.get(name)}, ${value}` : value)
  }
  latest = { text, headers }
  return headers
}

/** The message quotes nothing from the peer. */
function invalid(what: string): never {
  throw new Error(`the response is not valid HTTP: bad ${what}`)
}
