import assert from 'node:assert/strict'
import { test } from 'node:test'

import { RecordedClock } from '../../src/replay/clock.ts'
import { AHEAD } from '../../src/replay/source/ordered.ts'
import { get, readExchanges, reply, conversationOf, WEB } from '../http/support.ts'
import type { Segment } from '../support/conversation.ts'
import { decode, orders, producer } from '../support/decoded.ts'
import { pcap } from '../support/files.ts'
import { onEthernet, V4 } from '../support/packets.ts'

const SECOND = 1_000_000

/** A packet every half second. The clock goes back an hour before the last six. */
function withStep(segments: readonly Segment[], route: typeof V4): Buffer {
  const packets = onEthernet(segments, route)
  const start = packets[0]!.at
  const backUs = (index: number) => (index < packets.length - 6 ? 0 : 3_600 * SECOND)
  return pcap(packets.map((one, i) => ({ ...one, at: start + (i * SECOND) / 2 - backUs(i) })))
}

function secondsOf(times: readonly number[]): number[] {
  const clock = new RecordedClock(AHEAD)
  return times.map((at) => clock.elapsedUs(at) / SECOND)
}

test('publishes of a connection keep their order and spacing after the clock was set back', async () => {
  const { bodies, publishes } = await decode([withStep(producer(orders(6)).segments, V4)])
  assert.deepEqual(bodies, orders(6))
  assert.deepEqual(secondsOf(publishes.map(({ publish }) => publish.at)), [0, 1, 2, 2, 3, 4])
})

test('so do HTTP requests', async () => {
  const { segments } = conversationOf(orders(6).flatMap((_, n) => [get(`/${n}`), reply('')]))
  const { exchanges } = await readExchanges(withStep(segments, WEB))
  assert.equal(exchanges.map(({ request }) => request.target).join(''), '/0/1/2/3/4/5')
  assert.deepEqual(secondsOf(exchanges.map(({ request }) => request.beganAt)), [0, 1, 2, 2, 3, 4])
})
