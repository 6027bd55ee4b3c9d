import { NoAnswerError } from '@tsq/daemon'

/** Which kind of server was queried. */
export type UpstreamKind = 'nsqlookupd' | 'nsqd'

/** The system errors that only an attempt to connect can have. */
const UNSENT: ReadonlySet<unknown> = new Set(['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN'])

/** A failed request to one server. The message names the URL or quotes the response. */
export class SourceError extends Error {
  override readonly name = 'SourceError'
  readonly code = 'ERR_SOURCE'
  /** The server as configured or announced: `host:port`. */
  readonly address: string
  /** The HTTP status; 0 if the server has not responded, even if something else has in its place. */
  readonly status: number
  /** The error code in the response, such as `TOPIC_NOT_FOUND`, if it is a known one. */
  readonly serverCode: string | undefined
  /** The status of a response from something else, such as a proxy whose server is restarting. */
  foreignStatus: number | undefined
  /** Whether the address is that of another port of tsq. A retry cannot help. */
  isWrongPort = false

  constructor(
    message: string,
    address: string,
    status: number,
    cause?: unknown,
    serverCode?: string,
  ) {
    super(message, { cause })
    this.address = address
    this.status = status
    this.serverCode = serverCode
  }

  /** Whether the server accepted the connection, but did not answer in time. */
  get isSilent(): boolean {
    return this.cause instanceof NoAnswerError
  }

  get isTimeout(): boolean {
    return this.cause instanceof Error && this.cause.name === 'TimeoutError'
  }

  /** Whether no connection was made, so that the request cannot have had an effect. */
  get isUnsent(): boolean {
    return this.cause instanceof Error && UNSENT.has((this.cause as NodeJS.ErrnoException).code)
  }

  /** Whether the server, or a proxy before it, wants other credentials. */
  get isDenied(): boolean {
    if (this.serverCode === 'AUTH_FAILED') return true
    return this.status === 401 || (this.status === 403 && this.serverCode !== 'TLS_REQUIRED')
  }
}

/** No server responded: `failed to query any nsqd: …`, with a line for each. */
export class UpstreamError extends Error {
  override readonly name = 'UpstreamError'
  readonly code = 'ERR_UPSTREAM'
  readonly errors: readonly SourceError[]

  constructor(kind: UpstreamKind, errors: readonly SourceError[]) {
    super(`failed to query any ${kind}: ${linesOf(errors)}`)
    this.errors = errors
  }

  /** Whether every server has said that it does not know the name. */
  get isNotFound(): boolean {
    return this.errors.length > 0 && this.errors.every(isUnknownName)
  }
}

export function isUnknownName({ status, isWrongPort }: SourceError): boolean {
  return status === 404 && !isWrongPort
}

export function linesOf(errors: readonly Error[]): string {
  return errors.map(({ message }) => message).join('\n')
}
