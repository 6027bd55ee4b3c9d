import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { Turn } from '../../src/time/turn.ts'

const close = (): void => undefined

test('a turn commits, dispatches and flushes, each once, regardless of the order of scheduling', () => {
  const done: string[] = []
  const clock = new ManualClock()
  const turn = new Turn(clock)
  const channel = { isDirty: false, dispatch: () => done.push('dispatch') }
  turn.addSession({ flush: () => done.push('flush'), close })
  turn.addChannel(channel)
  assert.ok(channel.isDirty)
  turn.addTopic({ commit: () => done.push('commit') })
  assert.ok(clock.step())
  assert.deepEqual(done, ['commit', 'dispatch', 'flush'])
  assert.equal(channel.isDirty, false)
  assert.ok(!clock.step(), 'everything ran in one turn')
})

test('fetched messages are delivered after the commit, and ahead of a channel that was due before', () => {
  const done: string[] = []
  const clock = new ManualClock()
  const turn = new Turn(clock)
  turn.addChannel({ isDirty: false, dispatch: () => done.push('channel') })
  turn.addFetched({ isDirty: false, dispatch: () => done.push('fetched') })
  turn.addTopic({ commit: () => done.push('commit') })
  clock.step()
  assert.deepEqual(done, ['commit', 'fetched', 'channel'])
})

test('work triggered by a commit runs in the same turn, and later work in the next', () => {
  const done: string[] = []
  const clock = new ManualClock()
  const turn = new Turn(clock)
  const session = { flush: () => done.push('flush'), close }
  const again = { isDirty: false, dispatch: () => done.push('dispatch again') }
  const channel = {
    isDirty: false,
    dispatch() {
      done.push('dispatch')
      turn.addSession(session)
      turn.addChannel(again)
    },
  }
  turn.addTopic({ commit: () => turn.addChannel(channel) })
  clock.step()
  assert.deepEqual(done, ['dispatch', 'flush'])
  clock.step()
  assert.deepEqual(done, ['dispatch', 'flush', 'dispatch again'])
})

function broken(): never {
  throw new Error('broken')
}

test('when one member throws the others still run, and a failing session is closed', () => {
  const clock = new ManualClock()
  const done: string[] = []
  const errors: unknown[] = []
  const turn = new Turn(clock, (error) => errors.push(error))
  turn.addTopic({ commit: broken })
  turn.addTopic({ commit: () => done.push('commit') })
  turn.addChannel({ isDirty: false, dispatch: broken })
  turn.addChannel({ isDirty: false, dispatch: () => done.push('dispatch') })
  turn.addSession({ flush: broken, close: () => done.push('close') })
  turn.addSession({ flush: () => done.push('flush'), close })
  turn.addReader({ readOn: broken })
  turn.addReader({ readOn: () => done.push('read') })
  clock.run()
  assert.deepEqual(done, ['commit', 'dispatch', 'close', 'flush', 'read'])
  assert.equal(errors.length, 4)
})

test('reads end their own turn only while at most two connections are active', () => {
  const clock = new ManualClock()
  const turn = new Turn(clock)
  const read = (source: number) => {
    const isAlone = turn.beginAlone(source)
    turn.beginRead()
    if (isAlone) turn.run()
    assert.equal(clock.step(), !isAlone)
    return isAlone
  }
  const reads = (connections: number) =>
    Array.from({ length: 30 }, (_, i) => read(1 + (i % connections)))
  assert.ok(!reads(3).includes(true))
  assert.ok(reads(2).slice(20).every(Boolean))
  assert.equal(read(3), false)
})

test('a read joins a turn that is already due', () => {
  const turn = new Turn(new ManualClock())
  for (let i = 0; i < 30; i++) if (turn.beginAlone(1)) turn.run()
  turn.addTopic({ commit: () => undefined })
  assert.equal(turn.beginAlone(1), false)
})
