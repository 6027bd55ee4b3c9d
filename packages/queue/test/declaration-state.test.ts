import assert from 'node:assert/strict'
import { test } from 'node:test'

import {
  type DeclarationEvent,
  type DeclarationState,
  isInEffect,
  needsAttempt,
  stateAfter,
} from '../src/declaration-state.ts'

const OPEN = ['missing', 'declaring', 'refused', 'doubted', 'renewing', 'declared'] as const
const ATTEMPT = ['start', 'accept', 'complete'] as const

function after(state: DeclarationState, ...events: DeclarationEvent[]): DeclarationState {
  return events.reduce(stateAfter, state)
}

test('an undisturbed attempt declares the queue from any state, unless it is closed', () => {
  for (const state of OPEN) assert.equal(after(state, ...ATTEMPT), 'declared', state)
  assert.equal(after('closed', 'doubt', 'lose', ...ATTEMPT), 'closed')
})

test('an attempt that began before a loss lets no call proceed', () => {
  for (const state of OPEN.filter((one) => one !== 'refused')) {
    const last = after(state, 'start', 'lose', 'accept', 'complete')
    assert.deepEqual([isInEffect(last), needsAttempt(last)], [false, true], state)
  }
})

test('a doubt or a failure stops no call, and is followed by another attempt', () => {
  for (const event of ['doubt', 'fail', 'refuse'] as const) {
    const last = after('declared', 'doubt', 'start', 'accept', event, 'complete')
    assert.deepEqual([isInEffect(last), needsAttempt(last)], [true, true], event)
  }
})

test('a refused connection stops the calls of a declared queue, until an attempt succeeds', () => {
  for (const state of OPEN) assert.equal(after(state, 'revoke', 'doubt', 'start'), 'refused')
  assert.equal(after('declared', 'revoke', ...ATTEMPT), 'declared')
  assert.equal(after('closed', 'revoke'), 'closed')
})

test('calls keep rejecting while a refused declaration is tried again', () => {
  assert.equal(after('missing', 'start', 'refuse', 'doubt', 'lose', 'start'), 'refused')
})
