// Hot: runs for every response to a lease that comes through another node.

import type { Broker, LeaseOutcome, Leases } from '@tsq/broker'
import { LEASE_BYTES } from '@tsq/protocol'

import { type LeaseAction, type LeaseCall, OUTCOMES } from './formats.ts'

/**
 * Applies a call to every log of its topic that this node serves. Returns the answer.
 *
 * @param listed the call's leases, one after another.
 */
export function serveCall(broker: Broker, call: LeaseCall, listed: Buffer): Buffer {
  const { renew, disconnect } = call.action
  const answer = Buffer.alloc(listed.length / LEASE_BYTES)
  for (const part of broker.find(call.topic)?.parts ?? []) {
    const leases = part.channels.get(call.channel)?.leases
    if (leases === undefined) continue
    for (let i = 0; i < answer.length; i++) {
      // A restored log accepts the ids of its original too, so the best outcome counts.
      const outcome = apply(leases, call.action, listed, i * LEASE_BYTES)
      answer[i] = Math.max(answer[i]!, OUTCOMES.indexOf(outcome))
    }
    if (renew?.reclaims === true) leases.reclaim(renew.by!.holder)
    if (disconnect === undefined) continue
    const { holder, inFlight, isInterrupted, isSilent } = disconnect
    leases.disconnect(holder, inFlight, isInterrupted, isSilent)
  }
  return answer
}

function apply(
  leases: Leases,
  { finish, requeue, renew }: LeaseAction,
  listed: Buffer,
  at: number,
): LeaseOutcome {
  if (finish !== undefined) return leases.finish(listed, at)
  if (requeue !== undefined) return leases.requeue(listed, at, requeue.delayMs, requeue.how)
  if (renew !== undefined) return leases.renewFor(listed, at, renew.by)
  return leases.check(listed, at)
}
