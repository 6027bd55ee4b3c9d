// Every nsqd loads this file for its HTTP consumers, so it imports no code of the cluster layer.

import { FINISH_LEASE, type LeaseResponse } from '@tsq/broker'

import type { LeaseAction } from '../exchange/lease-formats.ts'

/** What an action means for each lease of its call. A disconnect only asks whether they are valid. */
export function responseOf({ finish, requeue, renew }: LeaseAction): LeaseResponse {
  if (finish !== undefined) return FINISH_LEASE
  if (requeue !== undefined)
    return { verb: 'requeue lease', delayMs: requeue.delayMs, how: requeue.how }
  if (renew === undefined) return { verb: 'check lease' }
  return { verb: 'renew lease', renewer: renew.by, isClosing: renew.isClosing }
}
