import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { hostPort, plainHost } from '../net/listen-address.ts'
import { parseQuery } from './query.ts'
import type { Query } from './query.ts'

/** The values of the named parts of a path. */
export type PathParams = Readonly<Record<string, string | undefined>>

/** What is known of a request before its body. Node's `IncomingMessage` is one; the fast path makes its own. */
export type RequestHead = Pick<
  IncomingMessage,
  'method' | 'url' | 'headers' | 'socket' | 'complete'
> & {
  /** The names and values of the headers as they were spelled. Node's parser gives these. */
  readonly rawHeaders?: readonly string[]
  /** The request line and the headers as they were sent. The fast path gives this instead. */
  readonly headText?: string
}

const NO_BODY = Buffer.alloc(0)

/** The request as a handler receives it. */
export class HttpRequest {
  readonly raw: RequestHead
  /** The named parts of the path, percent-decoded. */
  readonly params: PathParams
  /** The whole body; the handler may keep it. Empty for GET. */
  readonly body: Buffer
  #query: Query | undefined

  constructor(raw: RequestHead, params: PathParams = {}, body: Buffer = NO_BODY) {
    this.raw = raw
    this.params = params
    this.body = body
  }

  get method(): string {
    return this.raw.method ?? ''
  }

  /** The request's target as sent, query included. */
  get url(): string {
    return this.raw.url ?? ''
  }

  get headers(): IncomingHttpHeaders {
    return this.raw.headers
  }

  /**
   * The parameters. Parsed on first use, so that a handler decides what is checked before them.
   *
   * @throws {HttpError} 400 `INVALID_REQUEST`.
   */
  get query(): Query {
    return (this.#query ??= parseQuery(this.url))
  }

  /** The peer's IP address; empty over a Unix socket. */
  get remoteAddress(): string {
    return plainHost(this.raw.socket.remoteAddress ?? '')
  }

  /** The peer as `ip:port`; `@` over a Unix socket, as in Go. */
  get peer(): string {
    const { remoteAddress, remotePort } = this.raw.socket
    return remoteAddress === undefined ? '@' : hostPort(remoteAddress, remotePort ?? 0)
  }
}
