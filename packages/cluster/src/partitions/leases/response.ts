// Every nsqd loads this file for its HTTP consumers, so it imports no code of the cluster layer.

import type { Confirmation, LeaseResponse } from '@tsq/broker'

import type { LeaseAction } from '../exchange/lease-formats.ts'

/** What an action means for each lease of its call. A disconnect only asks whether they are valid. */
export function responseOf(
  { finish, requeue, renew }: LeaseAction,
  confirmation: Confirmation | undefined,
): LeaseResponse {
  if (finish !== undefined) return { verb: 'finish lease', confirmation }
  if (requeue !== undefined)
    return { verb: 'requeue lease', delayMs: requeue.delayMs, how: requeue.how, confirmation }
  if (renew === undefined) return { verb: 'check lease' }
  return { verb: 'renew lease', renewer: renew.by, isClosing: renew.isClosing, confirmation }
}
