import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Cleaner } from '../../src/timelines/cleaner.ts'
import { OldestRemover } from '../../src/timelines/oldest-remover.ts'
import type { FeedId } from '../../src/feed-id.ts'
import { TestFeeds } from '../support/feeds.ts'

const DAY_MS = 86_400_000
const ALL = { after: '', before: '~', limit: 1_000 }

async function cleanAfter(feeds: TestFeeds, days: number): Promise<string[]> {
  const cleaner = new Cleaner(feeds.store, { nowMs: () => Date.now() + days * DAY_MS })
  while (!(await cleaner.step()));
  return (await feeds.store.range(ALL)).map(([key]) => key)
}

test('a month after everything was removed nothing is left', async () => {
  const feeds = new TestFeeds()
  const edge = { source: 'timeline:1' as FeedId, target: 'user:1' as FeedId }
  await feeds.follow('timeline:1', 'user:1', 10)
  await feeds.add('user:1', 1, ['inbox:1'], { foreign_id: 'one' })
  const id = await feeds.add('user:1', 2)
  await feeds.do({ op: 'remove', feed: 'user:1' as FeedId, id })
  await feeds.do({ op: 'remove', feed: 'user:1' as FeedId, foreignId: 'one' })
  await feeds.do({ op: 'unfollow', ...edge, keep: false })
  const before = (await feeds.store.range(ALL)).length
  assert.equal((await cleanAfter(feeds, 29)).length, before)
  await cleanAfter(feeds, 31)
  // The second pass also deletes the memberships of targets.
  assert.deepEqual(await cleanAfter(feeds, 31), [])
})

test('live data is never cleaned', async () => {
  const feeds = new TestFeeds()
  await feeds.follow('timeline:1', 'user:1', 10)
  await feeds.add('user:1', 1, ['inbox:1'], { foreign_id: 'one' })
  const gone = await feeds.add('user:1', 2, [], { foreign_id: 'one' })
  await feeds.do({ op: 'remove', feed: 'user:1' as FeedId, id: gone })
  const all = await feeds.store.range(ALL)
  const left = await cleanAfter(feeds, 1_000)
  const lost = all.map(([key]) => key).filter((key) => !left.includes(key))
  assert.ok(lost.length > 0 && lost.every((key) => key.includes(gone)), lost.join('\n'))
  assert.deepEqual(await feeds.read('timeline:1'), [1])
  await feeds.do({ op: 'remove', feed: 'user:1' as FeedId, foreignId: 'one' })
  assert.deepEqual(await feeds.read('timeline:1'), [])
})

test('activities beyond the feed size are removed from the feed and its followers', async () => {
  const feeds = new TestFeeds()
  await feeds.follow('timeline:1', 'user:1', 0)
  for (let second = 1; second <= 12; second++) await feeds.add('user:1', second)
  await feeds.add('user:2', 13)
  const remover = new OldestRemover(feeds.store, 10, feeds.stamps)
  await feeds.finish(await remover.step())
  for (const feed of ['user:1', 'timeline:1']) {
    assert.deepEqual(await feeds.read(feed), [12, 11, 10, 9, 8, 7, 6, 5, 4, 3], feed)
  }
  assert.deepEqual(await feeds.read('user:2'), [13])
  assert.equal((await remover.step()).length, 0)
})
