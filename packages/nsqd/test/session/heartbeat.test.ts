import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock } from '@tsq/broker'

import { FastHeartbeat, type HeartbeatPeer, Heartbeat } from '../../src/session/heartbeat.ts'

/** A clock for a suspended process: time goes on, but timers do not fire. */
class StallingClock extends ManualClock {
  #stalledMs = 0

  override now(): number {
    return super.now() + this.#stalledMs
  }

  stallWithoutTimers(ms: number): void {
    this.#stalledMs += ms
  }
}

class Peer implements HeartbeatPeer {
  lastCommandMs = 0
  stuckSinceMs: number | undefined
  leasePeriodMs = 0
  beats = 0
  dropped: string | undefined

  sendHeartbeat(): void {
    this.beats += 1
  }

  dropSilent(why: string): void {
    this.dropped = why
  }
}

function setUp(): { clock: StallingClock; peer: Peer } {
  const clock = new StallingClock()
  const peer = new Peer()
  new Heartbeat(clock, peer).start(1_000)
  return { clock, peer }
}

test('a silent peer is dropped after two intervals, not later', () => {
  const { clock, peer } = setUp()
  peer.lastCommandMs = 300
  clock.advance(2_299)
  assert.deepEqual([peer.beats, peer.dropped], [2, undefined])
  clock.advance(1)
  assert.equal(peer.dropped, 'missed two heartbeats')
})

test('a peer that reads nothing for an interval is dropped', () => {
  const { clock, peer } = setUp()
  peer.stuckSinceMs = 1
  clock.advance(1_000)
  assert.equal(peer.dropped, undefined)
  peer.lastCommandMs = clock.now()
  clock.advance(1_000)
  assert.equal(peer.dropped, 'stopped reading')
})

for (const [why, stuckSinceMs, limitMs] of [
  ['missed two heartbeats', undefined, 7_000],
  ['stopped reading', 0, 6_000],
] as const) {
  test(`a peer that has ${why} is kept for one more period if it holds leases`, () => {
    const { clock, peer } = setUp()
    peer.stuckSinceMs = stuckSinceMs
    peer.leasePeriodMs = 5_000
    clock.advance(limitMs - 1)
    assert.equal(peer.dropped, undefined)
    clock.advance(1)
    assert.equal(peer.dropped, why)
  })
}

test('a silent peer is dropped at the first heartbeat after its leases have ended', () => {
  const { clock, peer } = setUp()
  peer.leasePeriodMs = 60_000
  clock.advance(5_500)
  peer.leasePeriodMs = 0
  clock.advance(500)
  assert.equal(peer.dropped, 'missed two heartbeats')
})

test('time in which the process was stalled does not count against a peer', () => {
  const { clock, peer } = setUp()
  peer.stuckSinceMs = 900
  clock.stallWithoutTimers(60_000)
  clock.advance(1_000)
  assert.equal(peer.dropped, undefined)
  assert.equal(peer.beats, 1)
  peer.stuckSinceMs = undefined
  clock.advance(1_999)
  assert.equal(peer.dropped, undefined)
  clock.advance(1)
  assert.equal(peer.dropped, 'missed two heartbeats')
})

test('fast heartbeats report a stall, whether input or the timer comes first', () => {
  const clock = new StallingClock()
  const events: string[] = []
  const heartbeat = new FastHeartbeat(
    clock,
    () => events.push('beat'),
    () => events.push('stall'),
  )
  clock.advance(2_000)
  clock.stallWithoutTimers(2_999)
  heartbeat.checkForStall()
  assert.deepEqual(events.splice(0), ['beat', 'beat'])
  clock.stallWithoutTimers(1)
  heartbeat.checkForStall()
  assert.deepEqual(events.splice(0), ['stall'])
  clock.advance(1_000)
  heartbeat.stop()
  clock.advance(10_000)
  assert.deepEqual(events, ['stall', 'beat'])
})
