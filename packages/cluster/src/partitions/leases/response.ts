// Every nsqd loads this file for its HTTP consumers, so it imports no code of the cluster layer.

import type { Channel, Confirmation, LeaseResponse } from '@tsq/broker'
import { LEASE_BYTES } from '@tsq/protocol'

import type { CallOutcome, LeaseAction } from '../exchange/lease-formats.ts'

/**
 * Applies an action to each lease, in the logs of a channel on this node.
 *
 * @param listed the leases, one after another.
 */
export function applyAction(
  channel: Channel | undefined,
  action: LeaseAction,
  listed: Buffer,
  confirmation: Confirmation | undefined,
): CallOutcome[] {
  const outcomes: CallOutcome[] = []
  let stoppedAt = -1
  const onStopped = (): void => void (stoppedAt = outcomes.length)
  const response = responseOf(action, confirmation, onStopped)
  for (let at = 0; at < listed.length; at += LEASE_BYTES) {
    const outcome = channel?.respond(undefined, listed, at, response) ?? 'elsewhere'
    outcomes.push(stoppedAt === outcomes.length ? 'stopped' : outcome)
  }
  return outcomes
}

/** What an action means for each lease of its call. A disconnect only asks whether they are valid. */
function responseOf(
  { finish, result, progress, requeue, renew }: LeaseAction,
  confirmation: Confirmation | undefined,
  onStopped: () => void,
): LeaseResponse {
  if (finish !== undefined) return { verb: 'finish lease', result, confirmation }
  if (requeue !== undefined)
    return { verb: 'requeue lease', delayMs: requeue.delayMs, how: requeue.how, confirmation }
  if (progress !== undefined) return { verb: 'report progress', json: progress }
  if (renew === undefined) return { verb: 'check lease' }
  return {
    verb: 'renew lease',
    renewer: renew.by,
    isClosing: renew.isClosing,
    onStopped: renew.reportsStops === true ? onStopped : undefined,
    confirmation,
  }
}
