// Hot: runs for every response to a lease that comes through another node.

import type { Broker } from '@tsq/broker'
import { LEASE_BYTES } from '@tsq/protocol'

import { type LeaseCall, OUTCOMES } from '../exchange/lease-formats.ts'
import { responseOf } from './response.ts'

/**
 * Applies a call to the logs of its channel that this node serves. Returns the answer.
 *
 * @param listed the call's leases, one after another.
 */
export function serveCall(broker: Broker, call: LeaseCall, listed: Buffer): Buffer {
  const { renew, disconnect } = call.action
  const answer = Buffer.alloc(listed.length / LEASE_BYTES)
  const channel = broker.find(call.topic)?.channels.get(call.channel)
  if (channel === undefined) return answer.fill(OUTCOMES.indexOf('elsewhere'))
  const response = responseOf(call.action)
  for (let i = 0; i < answer.length; i++) {
    answer[i] = OUTCOMES.indexOf(channel.respond(undefined, listed, i * LEASE_BYTES, response))
  }
  for (const { leases } of channel.logs) {
    if (renew?.reclaims === true) leases.reclaim(renew.by!.holder)
    if (disconnect === undefined) continue
    const { holder, inFlight, isInterrupted, isSilent, isClosing = false } = disconnect
    leases.disconnect(holder, inFlight, isInterrupted, { isSilent, isClosing })
  }
  return answer
}
