// The limits of docs/reference/limits.md on the events that are held while joining open connections.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Backlog, type HeldEvent } from '../src/nsq/resync/backlog.ts'

const hold = (backlog: Backlog, bodyBytes: number) =>
  backlog.add({ side: 'client', kind: 'other', at: 0, bodyBytes } as HeldEvent, 0, 0)

const isFullAt = (bytes: number) => {
  const memory = { bytes: 0 }
  const [one, other] = [new Backlog(memory), new Backlog(memory)]
  hold(one, 0)
  const entryBytes = memory.bytes
  hold(other, bytes - 2 * entryBytes)
  return one.isFull
}

test('all connections together hold 64 MiB', () => {
  assert.deepEqual([64 << 20, (64 << 20) + 1].map(isFullAt), [false, true])
})

test('events are held for 60 s', () => {
  const backlog = new Backlog({ bytes: 0 })
  hold(backlog, 1)
  assert.deepEqual([backlog.isExpired(59_999_999), backlog.isExpired(60_000_000)], [false, true])
})
