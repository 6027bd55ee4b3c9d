// Hot: runs for every response to a lease that comes through another node.

import { type Broker, Confirmation, confirmedOutcome } from '@tsq/broker'
import { LEASE_BYTES } from '@tsq/protocol'

import { type LeaseCall, OUTCOMES } from '../exchange/lease-formats.ts'
import { FETCH_MS } from '../exchange/records.ts'
import { applyAction } from './response.ts'

/** How long the save for a call with `mayWait` is put off. A relay sends such a call in every turn. */
const SHARED_SAVE_MS = 20

/**
 * Applies a call to the logs of its channel that this node serves.
 *
 * @param listed the call's leases, one after another.
 * @param reply gets the answer once the call's responses are durable, or else after half of the time for
 *   which the caller waits. A response that is not durable by then has the outcome `unsaved`.
 */
export function serveCall(
  broker: Broker,
  call: LeaseCall,
  listed: Buffer,
  reply: (answer: Buffer) => void,
): void {
  const { renew, disconnect } = call.action
  const answer = Buffer.alloc(listed.length / LEASE_BYTES)
  const channel = broker.find(call.topic)?.channels.get(call.channel)
  if (channel === undefined) return reply(answer.fill(OUTCOMES.indexOf('elsewhere')))
  const confirmation = new Confirmation()
  const outcomes = applyAction(channel, call.action, listed, confirmation)
  for (const { leases } of channel.logs) {
    if (renew?.reclaims === true) leases.reclaim(renew.by!.holder)
    if (disconnect === undefined) continue
    const { holder, inFlight, isInterrupted, isSilent, isClosing = false } = disconnect
    leases.disconnect(holder, inFlight, isInterrupted, { isSilent, isClosing })
  }
  const delayMs = call.mayWait === true ? SHARED_SAVE_MS : 0
  confirmation.wait({ limitMs: FETCH_MS, delayMs }, (isSaved) => {
    for (const [i, outcome] of outcomes.entries()) {
      // A renewal that was accepted depends on no save.
      const isRenewed = outcome === 'stopped' || (renew !== undefined && outcome === 'done')
      answer[i] = OUTCOMES.indexOf(isRenewed ? outcome : confirmedOutcome(outcome, isSaved))
    }
    reply(answer)
  })
}
