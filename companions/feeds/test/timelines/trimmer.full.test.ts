import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { FeedId } from '../../src/feed-id.ts'
import { timelineOf, TIMELINES, within } from '../../src/store/keys.ts'
import { MemoryStore } from '../../src/store/memory.ts'
import type { Change, Entry, Range } from '../../src/store/store.ts'
import { Trimmer } from '../../src/timelines/trimmer.ts'

const FEEDS = 100
const LIMIT = 40

class CountingStore extends MemoryStore {
  reads = 0

  override range(range: Range): Promise<Entry[]> {
    this.reads += 1
    return super.range(range)
  }
}

test('checks are staggered for timelines that get the same activities', async () => {
  await using store = new CountingStore()
  const trimmer = new Trimmer(store, LIMIT)
  const timelines = Array.from({ length: FEEDS }, (_, at) => timelineOf(`timeline:${at}` as FeedId))
  let maxReads = 0
  for (let activity = 1_000; activity < 1_400; activity++) {
    const changes = timelines.map((timeline): Change => [`${timeline}${activity} user:1`, ''])
    await store.write(changes)
    const before = store.reads
    await trimmer.trim(changes)
    maxReads = Math.max(maxReads, store.reads - before)
  }
  assert.ok(maxReads <= FEEDS / 3, `${maxReads} at once`)
  for (const timeline of timelines) {
    const { length } = await store.range(within(timeline, 1_000))
    assert.ok(length >= LIMIT && length <= LIMIT * 1.5, `${timeline} has ${length}`)
  }
})

/** A fast store for long timelines. Entries must be written in key order. */
class LongTimelines extends MemoryStore {
  readonly timelines = new Map<string, string[]>()

  override async range({ after, limit }: Range): Promise<Entry[]> {
    const keys = this.timelines.get(after) ?? []
    return keys
      .slice(-limit)
      .toReversed()
      .map((key) => [key, ''])
  }

  override async write(changes: readonly Change[]): Promise<void> {
    const deleted = new Set(changes.flatMap(([key, value]) => (value === undefined ? key : [])))
    for (const [key, value] of changes) {
      const timeline = key.slice(0, key.indexOf(' ', TIMELINES.length) + 1)
      const keys = this.timelines.get(timeline) ?? []
      if (value !== undefined) {
        keys.push(key)
        this.timelines.set(timeline, keys)
      } else if (deleted.has(keys[0]!)) {
        this.timelines.set(
          timeline,
          keys.filter((one) => !deleted.has(one)),
        )
      }
    }
  }
}

test('large batches leave no timeline at twice its limit', async () => {
  await using store = new LongTimelines()
  const trimmer = new Trimmer(store, 1_000)
  const timelines = Array.from({ length: 40 }, (_, at) => timelineOf(`timeline:${at}` as FeedId))
  for (let write = 100; write < 200; write++) {
    const ids = Array.from({ length: 50 }, (_, at) => `${write}${at + 100}`)
    const changes = ids.flatMap((id) =>
      timelines.map((timeline): Change => [`${timeline}${id} user:1`, '']),
    )
    await store.write(changes)
    await trimmer.trim(changes)
    for (const [timeline, { length }] of store.timelines) {
      assert.ok(length < 2_000, `${timeline} has ${length}`)
    }
  }
})
