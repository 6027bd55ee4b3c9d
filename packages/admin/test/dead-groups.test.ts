import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Admin } from '../src/api/index.ts'
import {
  errorPatternOf,
  groupDeadLetters,
  MAX_GROUPS,
  MAX_SCANNED,
} from '../src/changes/dead-groups.ts'

const patternOf = (error?: string): string => errorPatternOf({ error, why: 'timed out' })

test('errors that differ only in an id or a number have one pattern', () => {
  for (const [error, pattern] of [
    ['Error: user 17 not found.', 'Error: user * not found.'],
    ['order ord_9fK2 took 1.5s', 'order * took *'],
    ['no row 0f8fad5b-d9cb-469f-a165-70867728950e', 'no row *'],
    ['mailbox <ann@example.com> is full', 'mailbox <*> is full'],
    ['connect ECONNREFUSED 10.0.0.7:5432', 'connect ECONNREFUSED *:*'],
    ['commit deadbeef\n  is bad', 'commit * is bad'],
    ['Größe überschritten', 'Größe überschritten'],
    [undefined, '(timed out)'],
  ] as const)
    assert.equal(patternOf(error), pattern)
  assert.equal(patternOf('😀'.repeat(400)), '😀'.repeat(300))
})

test('a scan says when it has reached its limits', async () => {
  let count = 0
  const letter = () => {
    const error = 'x'.repeat(1 + (count++ % (MAX_GROUPS + 1)))
    return { node: 'a', id: String(count), error, timestampNs: '0' }
  }
  const listMessages = (_topic: string, _channel: string, { limit }: { limit: number }) => {
    const messages = Array.from({ length: limit }, letter)
    return Promise.resolve({ ok: true, warnings: [], messages, next: 'more', complete: true })
  }
  const result = await groupDeadLetters({ listMessages } as unknown as Admin, 't', 'c')
  assert.deepEqual(
    [result.count, result.groups.length, result.complete, result.warnings.length],
    [MAX_SCANNED, MAX_GROUPS, false, 2],
  )
})
