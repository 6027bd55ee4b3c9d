import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { Alarms, type AlarmTarget } from '../../src/time/alarms.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'

/** Requests alarms at given times, and records when they fire. */
class RecordingTarget implements AlarmTarget {
  alarmAt = Infinity
  alarmSlot = -1
  readonly wakes: number[] = []
  readonly #times: number[] = []
  readonly #alarms: Alarms

  constructor(alarms: Alarms) {
    this.#alarms = alarms
  }

  sleepUntil(time: number): void {
    this.#times.push(time)
    this.#times.sort((a, b) => a - b)
    this.#alarms.set(this, time)
  }

  wake(now: number): number {
    while (this.#times.length > 0 && this.#times[0]! <= now) this.wakes.push(this.#times.shift()!)
    return this.#times[0] ?? Infinity
  }
}

test('a target is woken at each of its times, in order', () => {
  const clock = new ManualClock()
  const alarms = new Alarms(clock)
  const late = new RecordingTarget(alarms)
  const early = new RecordingTarget(alarms)
  late.sleepUntil(300)
  late.sleepUntil(100)
  early.sleepUntil(50)
  clock.advance(49)
  assert.deepEqual([early.wakes, late.wakes], [[], []])
  clock.advance(1)
  assert.deepEqual([early.wakes, late.wakes], [[50], []])
  clock.advance(100)
  assert.deepEqual(late.wakes, [100])
  clock.advance(149)
  assert.deepEqual(late.wakes, [100])
  clock.advance(1)
  assert.deepEqual(late.wakes, [100, 300])
  assert.equal(clock.pending, 0)
})

test('all alarms share one timer, and none is set without alarms', () => {
  const clock = new ManualClock()
  const alarms = new Alarms(clock)
  assert.equal(clock.pending, 0)
  const targets = Array.from({ length: 100 }, () => new RecordingTarget(alarms))
  for (const [i, target] of targets.entries()) target.sleepUntil(1_000 - i)
  assert.equal(clock.pending, 1)
  clock.advance(1_000)
  assert.equal(clock.pending, 0)
  for (const [i, target] of targets.entries()) assert.deepEqual(target.wakes, [1_000 - i])
})

test('a dropped target is not woken unless it sets a new alarm', () => {
  const clock = new ManualClock()
  const alarms = new Alarms(clock)
  const target = new RecordingTarget(alarms)
  target.sleepUntil(10)
  alarms.drop(target)
  assert.equal(alarms.size, 0)
  clock.advance(20)
  assert.deepEqual(target.wakes, [])
  target.sleepUntil(30)
  clock.advance(10)
  assert.deepEqual(target.wakes, [10, 30])
})

test('an alarm set during a wake fires too', () => {
  const clock = new ManualClock()
  const alarms = new Alarms(clock)
  const wakes: number[] = []
  const target: AlarmTarget = {
    alarmAt: Infinity,
    alarmSlot: -1,
    wake(now) {
      wakes.push(now)
      if (wakes.length < 4) alarms.set(target, now + 5)
      return now + 7
    },
  }
  alarms.set(target, 1)
  clock.advance(16)
  assert.deepEqual(wakes, [1, 6, 11, 16])
})

test('nothing is woken after closing', () => {
  const clock = new ManualClock()
  const alarms = new Alarms(clock)
  const target = new RecordingTarget(alarms)
  target.sleepUntil(10)
  alarms.close()
  clock.advance(20)
  assert.deepEqual(target.wakes, [])
  assert.equal(clock.pending, 0)
})

test('a distant alarm stays in the heap once while nearer ones keep preceding it', () => {
  const clock = new ManualClock()
  const alarms = new Alarms(clock)
  const target = new RecordingTarget(alarms)
  target.sleepUntil(100_000)
  for (let i = 0; i < 500; i++) {
    target.sleepUntil(clock.now() + 10)
    clock.advance(10)
  }
  assert.equal(target.wakes.length, 500)
  assert.equal(alarms.size, 1)
  clock.advance(100_000)
  assert.equal(target.wakes.length, 501)
})

test('every alarm fires at its exact time, in whatever order they were set', async () => {
  const step = fc.oneof(
    fc.record({ index: fc.nat(3), inMs: fc.nat(50) }),
    fc.record({ advance: fc.nat(30) }),
    fc.record({ drop: fc.nat(3) }),
  )
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
      const clock = new ManualClock()
      const alarms = new Alarms(clock)
      const targets = Array.from({ length: 4 }, () => new RecordingTarget(alarms))
      const requested: number[][] = [[], [], [], []]
      for (const one of steps) {
        if ('advance' in one) {
          clock.advance(one.advance)
        } else if ('drop' in one) {
          alarms.drop(targets[one.drop]!)
          targets[one.drop] = new RecordingTarget(alarms)
          requested[one.drop] = []
        } else {
          const time = clock.now() + one.inMs
          targets[one.index]!.sleepUntil(time)
          requested[one.index]!.push(time)
        }
        for (const [index, times] of requested.entries()) {
          const due = times.filter((time) => time < clock.now()).toSorted((a, b) => a - b)
          assert.deepEqual(targets[index]!.wakes.slice(0, due.length), due)
        }
      }
      clock.advance(100)
      for (const [index, times] of requested.entries()) {
        assert.deepEqual(
          targets[index]!.wakes,
          times.toSorted((a, b) => a - b),
        )
      }
    }),
  )
})

test('a target that throws is retried and does not delay the others', () => {
  const clock = new ManualClock()
  const errors: unknown[] = []
  const alarms = new Alarms(clock, (error) => errors.push(error))
  const broken = new RecordingTarget(alarms)
  const healthy = new RecordingTarget(alarms)
  const wake = broken.wake.bind(broken)
  broken.wake = () => {
    throw new Error('broken')
  }
  broken.sleepUntil(10)
  healthy.sleepUntil(10)
  clock.advance(10)
  assert.deepEqual([errors.length, healthy.wakes], [1, [10]])
  broken.wake = wake
  clock.advance(1_000)
  assert.equal(broken.wakes.length, 1)
})
