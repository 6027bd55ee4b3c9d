import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { StopReason } from '../../src/part/delivery-gate.ts'
import { type MemoryBroker, withSettings } from '../support/memory-broker.ts'

/** Turns each reason on or off. The order is that in which they are reported. */
const SWITCHES: Record<StopReason, (broker: MemoryBroker, isOn: boolean) => void> = {
  'channel paused': ({ t, c }, isOn) => t.setChannelPaused(c, isOn),
  'timed pause': ({ t, clock }, isOn) =>
    t.changeSettings({ hold_until: isOn ? new Date(clock.wallMs() + 60_000).toISOString() : null }),
  'no mandate': ({ t, c }, isOn) => {
    Object.assign(t.own, { leadership: { mayDeliver: !isOn } })
    c.own.requestTurn()
  },
  'replacement pending': ({ t }, isOn) =>
    isOn ? t.own.gate.beginReplacement() : t.own.gate.endReplacement(),
  handover: ({ t }, isOn) => t.own.gate.setHandingOver(isOn),
  'topic paused': ({ t }, isOn) => t.setPaused(isOn),
  'fanout suspended': ({ t }, isOn) => (isOn ? t.suspendFanout() : t.resumeFanout()),
}

const why = ({ t, c }: MemoryBroker) => t.own.gate.whyNotDelivering(c.own)

for (const [reason, set] of Object.entries(SWITCHES)) {
  test(`"${reason}" is reported for exactly as long as it stops delivery`, () => {
    const broker = withSettings({ finish_on_shutdown: 'yes' })
    const consumer = broker.consume()
    set(broker, true)
    broker.pub('a')
    assert.deepEqual([why(broker), consumer.takeBodies()], [reason, []])
    set(broker, false)
    broker.run()
    assert.deepEqual([why(broker), consumer.takeBodies()], [undefined, ['a']])
  })
}

test('of several reasons, the next is reported when one ends', () => {
  const broker = withSettings({ finish_on_shutdown: 'yes' })
  for (const set of Object.values(SWITCHES)) set(broker, true)
  for (const [reason, set] of Object.entries(SWITCHES)) {
    assert.equal(why(broker), reason)
    set(broker, false)
  }
})
