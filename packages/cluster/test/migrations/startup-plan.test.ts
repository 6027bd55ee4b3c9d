import assert from 'node:assert/strict'
import { test } from 'node:test'

import { planStartup } from '../../src/migrations/node-streams/startup-plan.ts'
import type { StreamView } from '../../src/replication/stream/replica-streams.ts'
import type { SavedState } from '../../src/replication/stream/state-file.ts'
import type { LastOwner } from '../../src/replication/term/owners.ts'

const saved = { streamName: '1_a', key: 'ours', record: 10 } as SavedState
const endingAt = (last: number) => ({ last }) as StreamView
const ownedBy = (key: string) => ({ ownerRecord: { key, node: 'b:4150' } }) as LastOwner

const AFTER_CRASH = {
  saved,
  view: endingAt(12),
  owner: ownedBy('ours'),
  isOwnerRunning: false,
  isSettled: false,
}
const DELETED = { view: undefined, owner: 'none' } as const

for (const [situation, facts, action, reason] of [
  ['the stream is ahead of the disk', {}, 'resume'],
  ['the stream ends at the saved record', { view: endingAt(10) }, 'resume'],
  ['the stream ends before it', { view: endingAt(9) }, 'keep', 'has lost records'],
  ['the original is running', { isOwnerRunning: true }, 'refuse'],
  ['the original runs on a shorter stream', { isOwnerRunning: true, view: endingAt(9) }, 'refuse'],
  ['the stream was adopted', { owner: ownedBy('theirs') }, 'leave', 'was taken over by b:4150'],
  [
    'the stream was settled',
    { ...DELETED, isSettled: true },
    'leave',
    'was delivered by another node',
  ],
  ['the stream was deleted', DELETED, 'keep', 'is gone'],
  ['the stream has no owner record', { owner: 'none' }, 'keep', 'is gone'],
  ['the owner record is damaged', { owner: 'damaged' }, 'keep', 'has a damaged owner record'],
] as const) {
  test(`${situation}: ${action}`, () => {
    const plan = planStartup({ ...AFTER_CRASH, ...facts })
    assert.deepEqual([plan.action, 'reason' in plan ? plan.reason : undefined], [action, reason])
  })
}
