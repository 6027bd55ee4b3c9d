import type { RequeueKind } from '@tsq/broker'
import { type RequeueFlag, UNCOUNTED } from '@tsq/protocol'

import type { CommandContext } from '../command-context.ts'
import { EchoError } from '../echo-error.ts'
import type { Input } from '../input.ts'
import { checkMessageCommand, reportOutcome } from './message-command.ts'

/** REQ id delay(ms) [flag]... LF: requeues the message after a delay. A longer delay than allowed is reduced to the limit. */
export function req(session: CommandContext, input: Input): number {
  checkMessageCommand(session, input, 'REQ', 2)
  const delayMs = input.number(2)
  if (delayMs === undefined) {
    throw new EchoError('E_INVALID', 'REQ could not parse timeout ', input.token(2))
  }
  const { subscriber, options } = session
  const usesRetry = hasFlag(input, 'default') && subscriber.channel?.settings.retry !== 'off'
  const waitMs = usesRetry ? 0 : Math.min(delayMs, options.maxReqTimeoutMs)
  const outcome = subscriber.requeue(input.bytes, input.from(1), waitMs, kindOf(input))
  return reportOutcome(session, input, 'REQ', outcome)
}

function kindOf(input: Input): RequeueKind {
  if (hasFlag(input, 'unread')) return 'unread'
  return hasFlag(input, UNCOUNTED) ? 'postponed' : 'failed'
}

function hasFlag(input: Input, flag: RequeueFlag): boolean {
  for (let param = 3; param <= Math.min(input.params, 4); param++) {
    if (input.text(param) === flag) return true
  }
  return false
}
