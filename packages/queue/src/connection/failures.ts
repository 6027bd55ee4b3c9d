// What a queue makes of a request that has failed.

import { AdminError, type AdminResult } from '@tsq/admin/api'
import type { HttpErrorCode } from '@tsq/daemon/error-codes'

/** The codes with which nsqd refuses a request for a topic that lacks the queue's settings. */
const UNDECLARED: ReadonlySet<string> = new Set<HttpErrorCode>(['IDS_NOT_TRACKED', 'INVALID_DEFER'])

/** Thrown by a request that nsqd has answered, but that must be repeated to get a result. */
export class Unsettled extends Error {
  override readonly name = 'Unsettled'
}

/** Whether a node has refused the queue's connection, because that has other nodes too. */
export function isSeveralNodes({ code }: { readonly code: string }): boolean {
  return code === 'SEVERAL_NODES'
}

/** The error for a result that cannot be trusted, because some nodes have failed. */
export function failureOf(result: AdminResult): AdminError {
  const spread = result.failed.find(isSeveralNodes)
  if (spread !== undefined) {
    const hint = 'To name an nsqd that gossips, give its tcpAddress too'
    return new AdminError('NOT_SUPPORTED', `${spread.message}. ${hint}`, result)
  }
  const reasons = result.failed.map(({ node, message }) => `${node}: ${message}`)
  const { nodes, failed } = result
  const isInvalid =
    nodes.length === 0 &&
    failed.length > 0 &&
    failed.every(({ code }) => code === 'INVALID_SETTING')
  return new AdminError(isInvalid ? 'INVALID_ARGUMENT' : 'INCOMPLETE', reasons.join('; '), result)
}

/** @throws {AdminError} if some nodes have failed. */
export function complete<R extends AdminResult>(result: R): R {
  if (!result.ok) throw failureOf(result)
  return result
}

/**
 * Whether a request has succeeded on at least one node, and on every node that could be reached.
 */
export function hasReachedAll({ nodes, failed }: AdminResult): boolean {
  return nodes.length > 0 && failed.every(({ code }) => code === 'UNREACHABLE')
}

/** Whether some node has refused the request with this code. */
export function isRefusedWith(error: unknown, wanted: HttpErrorCode): error is AdminError {
  return (
    error instanceof AdminError && error.result?.failed.some(({ code }) => code === wanted) === true
  )
}

export function isUndeclared(error: unknown): boolean {
  if (!(error instanceof AdminError)) return false
  if (error.code === 'TOPIC_NOT_FOUND' || error.code === 'CHANNEL_NOT_FOUND') return true
  return error.result?.failed.some(({ code }) => UNDECLARED.has(code)) === true
}
