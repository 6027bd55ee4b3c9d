import { maxPostponeMs, maxRequeueMs, type RequeueKind } from '@tsq/broker'
import {
  MAX_REQ_STACK_BYTES,
  ProtocolError,
  REQ_ERROR_PREFIX,
  REQ_STACK_PREFIX,
  type RequeueFlag,
  truncateReqError,
  UNCOUNTED,
} from '@tsq/protocol'

import type { CommandContext } from '../command-context.ts'
import { EchoError } from '../echo-error.ts'
import type { Input } from '../input.ts'
import { checkMessageCommand, reportOutcome } from './message-command.ts'

/** The index of the last parameter of a REQ that can be a flag or the error text. */
const LAST_PARAM = 7
const EXCUSES = ['interrupted', 'unhandled'] as const

/**
 * REQ id delay(ms) [flag]... [[stack=text] error=text] LF: requeues the message after a delay. A
 * longer delay than allowed is reduced to the limit.
 */
export function req(session: CommandContext, input: Input): number {
  checkMessageCommand(session, input, 'REQ', 2)
  const delayMs = input.number(2)
  if (delayMs === undefined) {
    throw new EchoError('E_INVALID', 'REQ could not parse timeout ', input.token(2))
  }
  const { subscriber, options } = session
  const settings = subscriber.channel?.settings
  const hasBackoff = settings?.retry !== 'off' || settings.messageRetries
  const usesRetry = hasFlag(input, 'default') && hasBackoff
  const limitOf = subscriber.holder === undefined ? maxRequeueMs : maxPostponeMs
  const waitMs = usesRetry ? 0 : Math.min(delayMs, limitOf(options, subscriber.channel?.maxDelayMs))
  const outcome = subscriber.requeue(input.bytes, input.from(1), waitMs, kindOf(input))
  return reportOutcome(session, input, 'REQ', outcome)
}

function kindOf(input: Input): RequeueKind {
  if (hasFlag(input, 'unread')) return 'unread'
  const isRejected = hasFlag(input, 'dead')
  const last = Math.min(input.params, LAST_PARAM)
  if (!isRejected && hasFlag(input, UNCOUNTED)) {
    const excuse = EXCUSES.find((flag) => hasFlag(input, flag))
    if (excuse === undefined) return 'postponed'
    const text = truncateReqError(textOf(input, last, REQ_ERROR_PREFIX))
    return { isRejected, error: text || undefined, excuse }
  }
  const error = textOf(input, last, REQ_ERROR_PREFIX)
  const stack = error === '' ? '' : textOf(input, last - 1, REQ_STACK_PREFIX)
  return reportedFailure(isRejected, error, stack)
}

/** A consumer's failure, with as much of its texts as a dead letter keeps. Either may be empty. */
export function reportedFailure(
  isRejected: boolean,
  wholeError: string,
  wholeStack: string,
): RequeueKind {
  const error = truncateReqError(wholeError)
  if (error === '') return isRejected ? { isRejected, error: undefined } : 'failed'
  // Remove control characters from the stack: each takes six bytes in JSON, and the headers of a
  // dead letter are limited to 64 KiB.
  const stack = wholeStack.replaceAll(/[^\P{Cc}\n\t]/gu, '')
  if (stack === '') return { isRejected, error }
  return { isRejected, error, stack: truncateReqError(stack, MAX_REQ_STACK_BYTES) }
}

/** The decoded text of a parameter. Empty if it does not begin with `prefix`. */
function textOf(input: Input, param: number, prefix: string): string {
  const text = param < 3 ? '' : input.text(param)
  if (!text.startsWith(prefix)) return ''
  const encoded = text.slice(prefix.length)
  if (!/^[\w-]*={0,2}$/.test(encoded)) {
    throw new ProtocolError('E_INVALID', 'REQ error text is not base64url')
  }
  return Buffer.from(encoded, 'base64url').toString()
}

function hasFlag(input: Input, flag: RequeueFlag): boolean {
  for (let param = 3; param <= Math.min(input.params, LAST_PARAM); param++) {
    if (input.text(param) === flag) return true
  }
  return false
}
