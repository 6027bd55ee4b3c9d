import { ConnectionError, ServerError } from '@tsq/client'
import { asError, withLimitHint } from '@tsq/protocol'

/** A tool can't start or continue. The message is printed as one line and the exit code is 1. */
export class FatalError extends Error {
  override readonly name = 'FatalError'
  readonly code = 'ERR_FATAL'
}

/** A connection error in Go's wording, because scripts match on `connection refused`. */
export function connectProblem(address: string, error: unknown): string {
  if (error instanceof ConnectionError) {
    if (error.code === 'ERR_CONNECT_TIMEOUT') return `dial tcp ${address}: i/o timeout`
    const reason = REASONS[systemCode(error.cause)]
    if (reason !== undefined) return `dial tcp ${address}: connect: ${reason}`
  }
  return errorText(error)
}

/** Whether a tool has failed because nothing listens at an address that it was given. */
export function isConnectionRefused(error: unknown): error is FatalError {
  if (!(error instanceof FatalError && error.cause instanceof ConnectionError)) return false
  return systemCode(error.cause.cause) === 'ECONNREFUSED'
}

/** The message of an error. If nsqd reported an exceeded limit, it also names the flag. */
export function errorText(error: unknown): string {
  if (error instanceof ServerError) return withLimitHint(error.message)
  return asError(error).message
}

const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'connection reset by peer',
  EHOSTUNREACH: 'no route to host',
  ENETUNREACH: 'network is unreachable',
  ETIMEDOUT: 'connection timed out',
  ENOENT: 'no such file or directory',
  ENOTFOUND: 'no such host',
  EAI_AGAIN: 'temporary failure in name resolution',
}

function systemCode(cause: unknown): string {
  // For a name with several addresses, one error holds those of all attempts.
  const one: unknown = cause instanceof AggregateError ? cause.errors[0] : cause
  return one instanceof Error && 'code' in one ? String(one.code) : ''
}
