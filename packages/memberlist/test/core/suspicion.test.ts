import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Timeline } from '@tsq/testing/simulation'

import { Suspicion, suspicionTimes, timeoutMs } from '../../src/core/members/suspicion.ts'
import { retransmitLimit } from '../../src/core/spreading/broadcast-queue.ts'
import { lan, local, wan } from '../../src/presets.ts'

function times(expectedConfirmations: number): number[] {
  return Array.from({ length: expectedConfirmations + 1 }, (_, confirmations) =>
    timeoutMs({ minMs: 4_000, maxMs: 24_000, expectedConfirmations }, confirmations),
  )
}

void test('each confirmation shortens the suspicion timeout', () => {
  assert.deepEqual(times(1), [24_000, 4_000])
  assert.deepEqual(times(2), [24_000, 11_381, 4_000])
  assert.deepEqual(times(4), [24_000, 15_386, 10_347, 6_772, 4_000])
})

void test('timeouts and retransmissions scale with the cluster as in Go', () => {
  const table = [
    [9, 4_000, 24_000, 30_000, 180_000, 3_000, 4, 2],
    [10, 4_000, 24_000, 30_000, 180_000, 3_000, 8, 4],
    [33, 6_072, 36_432, 45_540, 273_240, 4_554, 8, 4],
    [65, 7_248, 43_488, 54_360, 326_160, 5_436, 8, 4],
    [100, 8_000, 48_000, 60_000, 360_000, 6_000, 12, 6],
    [1_000, 12_000, 72_000, 90_000, 540_000, 9_000, 16, 8],
    [10_000, 16_000, 96_000, 120_000, 720_000, 12_000, 20, 10],
  ]
  for (const row of table) {
    const [size = 0] = row
    const inLan = suspicionTimes(lan(), size)
    const inWan = suspicionTimes(wan(), size)
    const measured = [
      inLan.minMs,
      inLan.maxMs,
      inWan.minMs,
      inWan.maxMs,
      suspicionTimes(local(), size).minMs,
      retransmitLimit(lan().retransmitMult, size),
      retransmitLimit(local().retransmitMult, size),
    ]
    assert.deepEqual(measured.map(Math.round), row.slice(1), `${size} members`)
  }
})

void test('a cluster too small for confirmations uses the minimum timeout', () => {
  assert.deepEqual(suspicionTimes(lan(), 3), {
    minMs: 4_000,
    maxMs: 4_000,
    expectedConfirmations: 0,
  })
  assert.equal(suspicionTimes(lan(), 4).expectedConfirmations, 2)
  assert.equal(suspicionTimes(wan(), 5).expectedConfirmations, 0)
  assert.equal(suspicionTimes(local(), 3).expectedConfirmations, 1)
})

function suspect(time: Timeline, onTimeout: () => void): Suspicion {
  const clock = {
    now: () => time.now,
    after: (ms: number, run: () => void) => ({ cancel: time.after(ms, run) }),
  }
  const allowed = { minMs: 4_000, maxMs: 24_000, expectedConfirmations: 2 }
  return new Suspicion(clock, allowed, 'first', 1_000, onTimeout)
}

void test('confirmations exclude the first accuser and duplicates, and stop at the expected number', () => {
  const time = new Timeline(0)
  let endedAtMs = 0
  const suspicion = suspect(time, () => (endedAtMs = time.now))
  const isNew = ['first', 'a', 'a', 'b', 'c'].map((accuser) => suspicion.confirm(accuser))
  assert.deepEqual(isNew, [false, true, false, true, false])
  time.advance(24_000)
  assert.equal(endedAtMs, 4_000)
})
