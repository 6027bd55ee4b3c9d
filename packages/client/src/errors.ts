import { formatIndexes, ID_TAKEN, isFatalErrorCode, limitHint } from '@tsq/protocol'

/**
 * One reason why a value does not match a schema.
 *
 * @category Errors
 */
export interface SchemaIssue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

/**
 * The base of every error of this package. Match on `code`: texts may change, codes do not.
 *
 * @category Errors
 */
export abstract class NsqError extends Error {
  /** A stable identifier of the error; each class lists the codes it uses. */
  readonly code: string
  /** Whether the same call may succeed later. */
  readonly retryable: boolean
  /** The address of the nsqd or nsqlookupd concerned, if there is one. */
  readonly address: string | undefined

  /** @internal */
  constructor(code: string, retryable: boolean, text: string, details: ErrorDetails = {}) {
    super(text, details.cause === undefined ? undefined : { cause: details.cause })
    this.code = code
    this.retryable = retryable
    this.address = details.address
  }
}

export interface ErrorDetails {
  readonly address?: string | undefined
  readonly cause?: unknown
}

/**
 * `ERR_OPTION`: invalid options. Thrown by constructors; `problems` lists all of them.
 *
 * @category Errors
 */
export class OptionError extends NsqError {
  override readonly name = 'OptionError'
  readonly problems: readonly string[]

  /** @internal */
  constructor(problems: readonly string[]) {
    super('ERR_OPTION', false, problems.join('; '))
    this.problems = problems
  }
}

/** @category Errors */
export type ArgumentErrorCode =
  | 'ERR_TOPIC_NAME'
  | 'ERR_CHANNEL_NAME'
  | 'ERR_BODY_EMPTY'
  | 'ERR_BODY_TYPE'
  | 'ERR_BODY_TOO_BIG'
  | 'ERR_BATCH_EMPTY'
  | 'ERR_BATCH_TOO_BIG'
  | 'ERR_DELAY'
  | 'ERR_HEADERS'
  | 'ERR_ADDRESS'
  | 'ERR_ARGUMENT'

/**
 * An argument that nsqd would refuse. Nothing was sent.
 *
 * @category Errors
 */
export class ArgumentError extends NsqError {
  override readonly name = 'ArgumentError'

  /** @internal */
  constructor(code: ArgumentErrorCode, text: string) {
    super(code, false, text)
  }
}

/** @category Errors */
export type ConnectionErrorCode =
  | 'ERR_CONNECT'
  | 'ERR_CONNECT_TIMEOUT'
  | 'ERR_HANDSHAKE_TIMEOUT'
  | 'ERR_TLS'
  | 'ERR_READ_TIMEOUT'
  | 'ERR_WRITE_TIMEOUT'
  | 'ERR_RESPONSE_TIMEOUT'
  | 'ERR_CONNECTION_LOST'
  | 'ERR_NOT_CONNECTED'

/**
 * The connection could not be made, or was lost.
 *
 * @category Errors
 */
export class ConnectionError extends NsqError {
  override readonly name = 'ConnectionError'

  /** @internal */
  constructor(code: ConnectionErrorCode, text: string, details?: ErrorDetails) {
    super(code, true, text, details)
  }
}

/**
 * `ERR_OUTCOME_UNKNOWN`: the connection was lost after a publish was sent and before nsqd
 * responded. The message may have been queued; publishing it again may duplicate it.
 *
 * @category Errors
 */
export class OutcomeUnknownError extends NsqError {
  override readonly name = 'OutcomeUnknownError'

  /** @internal */
  constructor(details: ErrorDetails) {
    super('ERR_OUTCOME_UNKNOWN', true, 'connection lost before nsqd responded', details)
  }
}

/** @category Errors */
export type HandshakeErrorCode =
  | 'ERR_IDENTIFY'
  | 'ERR_FEATURE_REFUSED'
  | 'ERR_AUTH_REQUIRED'
  | 'ERR_AUTH'

/**
 * nsqd responded, but refuses to serve this client with these options.
 *
 * @category Errors
 */
export class HandshakeError extends NsqError {
  override readonly name = 'HandshakeError'

  /** @internal */
  constructor(code: HandshakeErrorCode, text: string, details?: ErrorDetails) {
    super(code, details?.cause instanceof ServerError && details.cause.retryable, text, details)
  }
}

/**
 * `ERR_PROTOCOL`: the peer does not follow the NSQ protocol. The connection was closed.
 *
 * @category Errors
 */
export class PeerError extends NsqError {
  override readonly name = 'PeerError'

  /** @internal */
  constructor(text: string, details?: ErrorDetails) {
    super('ERR_PROTOCOL', true, text, details)
  }
}

const RETRYABLE_SERVER_CODES: ReadonlySet<string> = new Set([
  'E_PUB_FAILED',
  'E_MPUB_FAILED',
  'E_DPUB_FAILED',
  'E_SUB_FAILED',
  'E_AUTH_FAILED',
])

/**
 * `ERR_SERVER`: nsqd responded with an error frame.
 *
 * @category Errors
 */
export class ServerError extends NsqError {
  override readonly name = 'ServerError'
  /** The first word of the frame: `E_BAD_TOPIC`, `E_FIN_FAILED` … */
  readonly serverCode: string
  /** The text of the whole frame. */
  readonly serverText: string
  /** Whether nsqd closes the connection after this error. */
  readonly fatal: boolean
  /** For an exceeded limit, the flag of nsqd that sets it: `see nsqd's --max-msg-size`. */
  declare readonly hint?: string

  /** @internal */
  constructor(serverText: string, address?: string) {
    const serverCode = serverText.split(' ', 1)[0] ?? ''
    super('ERR_SERVER', RETRYABLE_SERVER_CODES.has(serverCode), serverText, { address })
    this.serverCode = serverCode
    this.serverText = serverText
    this.fatal = isFatalErrorCode(serverCode)
    const hint = limitHint(serverText)
    if (hint !== undefined) this.hint = hint
  }
}

/** The most ids that the text of an {@link IdTakenError} shows. */
const SHOWN_IDS = 10

/**
 * `ID_TAKEN`: the id of a message, job or event belongs to one with another body, name, key or
 * children, so nsqd has refused it. All others of the same batch were published.
 *
 * @category Errors
 */
export class IdTakenError extends NsqError {
  override readonly name = 'IdTakenError'
  /** The refused ids. */
  readonly ids: readonly string[]
  /** The position of each in its batch; `[0]` for a single publish. */
  readonly indexes: readonly number[]

  /** @internal */
  constructor(refused: TakenIds, noun: string, advice: string, details?: ErrorDetails) {
    const { ids, indexes, count } = refused
    const shown = ids.slice(0, SHOWN_IDS).map((id) => JSON.stringify(id))
    const more = ids.length > SHOWN_IDS ? ` and ${ids.length - SHOWN_IDS} more` : ''
    const subject =
      ids.length === 1 ? `the id ${shown[0]} is` : `the ids ${shown.join(', ')}${more} are`
    const places = formatIndexes(indexes.slice(0, SHOWN_IDS)) + (more && ',…')
    const batch = count > 1 ? ` (at index ${places}; no other ${noun} of the call was refused)` : ''
    const text = `${subject} taken by another ${noun} with different content${batch}; ${advice}`
    super(ID_TAKEN, false, text, details)
    this.ids = ids
    this.indexes = indexes
  }
}

/** The refused messages of a call that has `count` messages. */
interface TakenIds {
  readonly ids: readonly string[]
  readonly indexes: readonly number[]
  readonly count: number
}

/**
 * `ERR_NOT_SUPPORTED`: the nsqd lacks a requested extension, such as message headers or starting a
 * channel in the past. Nothing was sent. tsq's nsqd supports these extensions; NSQ's does not.
 *
 * @category Errors
 */
export class NotSupportedError extends NsqError {
  override readonly name = 'NotSupportedError'

  /** @internal */
  constructor(address: string, lack = 'does not support message headers') {
    super('ERR_NOT_SUPPORTED', false, `${address} ${lack}`, { address })
  }
}

/**
 * `ERR_QUEUE_FULL`: the producer has reached `maxPendingMessages` or `maxPendingBytes`. Nothing was
 * sent.
 *
 * @category Errors
 */
export class QueueFullError extends NsqError {
  override readonly name = 'QueueFullError'

  /** @internal */
  constructor(text: string, address?: string) {
    super('ERR_QUEUE_FULL', true, text, { address })
  }
}

/**
 * `ERR_QUEUE_TIMEOUT`: no connection was made within `queueTimeoutMs`. Nothing was sent.
 *
 * @category Errors
 */
export class QueueTimeoutError extends NsqError {
  override readonly name = 'QueueTimeoutError'

  /** @internal */
  constructor(waitedMs: number, details: ErrorDetails) {
    const { cause, address = 'any nsqd' } = details
    const reason = cause instanceof Error ? cause.message : `no connection to ${address}`
    super('ERR_QUEUE_TIMEOUT', true, `${reason}, tried for ${waitedMs / 1_000} s`, details)
  }
}

/**
 * `ERR_CLOSED`: the producer, consumer or embedded broker is closed or closing. Nothing was sent.
 *
 * @category Errors
 */
export class ClosedError extends NsqError {
  override readonly name = 'ClosedError'

  /** @internal */
  constructor(text: string, address?: string) {
    super('ERR_CLOSED', false, text, { address })
  }
}

/**
 * `ERR_CANCELLED`: the reason of a signal that has aborted because its job was cancelled while it ran.
 *
 * @category Errors
 */
export class CancelledError extends NsqError {
  override readonly name = 'CancelledError'

  /** @internal */
  constructor(address?: string) {
    super('ERR_CANCELLED', false, 'the job was cancelled', { address })
  }
}

/**
 * `ERR_VALIDATION`: a message does not match its schema. A producer has sent nothing.
 *
 * @category Errors
 */
export class ValidationError extends NsqError {
  override readonly name = 'ValidationError'
  /** The reasons for the mismatch, as the schema's library reported them. */
  readonly issues: readonly SchemaIssue[]

  /** @internal */
  constructor(text: string, issues: readonly SchemaIssue[]) {
    super('ERR_VALIDATION', false, text)
    this.issues = issues
  }
}

/**
 * `ERR_MESSAGE_TIMEOUT`: the reason of `message.signal` when the message has timed out, so that
 * nsqd redelivers it. With `leases`, also the failure of a run that has outlasted `max_run_time` or
 * its lease.
 *
 * @category Errors
 */
export class MessageTimeoutError extends NsqError {
  override readonly name = 'MessageTimeoutError'

  /** @internal */
  constructor(id: string, address: string, why?: string) {
    super('ERR_MESSAGE_TIMEOUT', true, `message ${id} timed out${why ? `: ${why}` : ''}`, {
      address,
    })
  }
}

/**
 * `ERR_LOOKUP`: a request to nsqlookupd failed or returned an invalid response.
 *
 * @category Errors
 */
export class LookupError extends NsqError {
  override readonly name = 'LookupError'
  /**
   * The HTTP status, if there was a response. 404 is normal for a topic that does not exist yet.
   */
  readonly status: number | undefined

  /** @internal */
  constructor(text: string, details: ErrorDetails & { readonly status?: number | undefined }) {
    super('ERR_LOOKUP', true, text, details)
    this.status = details.status
  }
}
