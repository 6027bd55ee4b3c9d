// Feeds with too many followers for fan-out.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { FeedId } from '../../src/feed-id.ts'
import { activityId } from '../../src/activity/ids.ts'
import { Cleaner } from '../../src/timelines/cleaner.ts'
import { TestFeeds } from '../support/feeds.ts'

const STAR = 'user:star' as FeedId
const FANS = Array.from({ length: 12 }, (_, at) => `timeline:${at}` as FeedId)
const ALL = { after: 'timeline ', before: 'timeline!', limit: 1_000 }

test('followers see the same activities while a feed switches to pulling and back', async () => {
  const feeds = new TestFeeds({ pushedFollowers: 10 })
  const written = async (): Promise<number> => (await feeds.store.range(ALL)).length
  const seen = async (fans: readonly FeedId[], expected: readonly number[]): Promise<void> => {
    for (const fan of fans) assert.deepEqual(await feeds.read(fan), expected, fan)
  }
  for (const fan of FANS.slice(0, 10)) await feeds.follow(fan, STAR, 0)
  await feeds.add(STAR, 1)
  assert.equal(await written(), 10)
  for (const fan of FANS.slice(10)) await feeds.follow(fan, STAR, 1)
  await feeds.add(STAR, 2)
  const before = await written()
  await feeds.add(STAR, 3)
  const removed = await feeds.add(STAR, 4)
  await seen(FANS, [4, 3, 2, 1])
  await feeds.do({ op: 'remove', feed: STAR, id: removed })
  await feeds.do({ op: 'remove', feed: STAR, id: activityId(1_000_000, 'post:1') })
  await seen(FANS, [3, 2])
  assert.equal(await written(), before)
  assert.deepEqual(await feeds.read(FANS[0]!, { limit: 1, offset: 1 }), [2])
  assert.deepEqual(await feeds.read(FANS[0]!, { before: activityId(3_000_000, 'post:3') }), [2])

  const [first, ...others] = FANS
  for (const source of others.slice(4)) {
    await feeds.do({ op: 'unfollow', source, target: STAR, keep: false })
  }
  await seen(others.slice(4), [])
  await feeds.add(STAR, 5)
  const left = [first!, ...others.slice(0, 4)]
  await seen(left, [5, 3, 2])
  const cleaner = new Cleaner(feeds.store, { nowMs: () => Date.now() + 100_000 })
  while (!(await cleaner.step()));
  assert.equal((await feeds.store.range({ ...ALL, after: 'pulled ', before: 'pulled!' })).length, 0)
  await seen(left, [5, 3, 2])
  assert.equal(await written(), 3 * left.length)
})

test('active followers get an activity before the others', async () => {
  const feeds = new TestFeeds()
  const many = Array.from({ length: 150 }, (_, at) => `timeline:${at}` as FeedId)
  for (const fan of many) await feeds.follow(fan, STAR, 0)
  await feeds.do({ op: 'visit', feed: many[100]! })
  const steps = await feeds.addInSteps(STAR, 1, [many[99]!, many[100]!])
  assert.deepEqual(steps, [
    [[], []],
    [[], [1]],
    [[1], [1]],
  ])
})

test('only the newest --timeline-size activities of a pulled feed are read', async () => {
  const feeds = new TestFeeds({ pushedFollowers: 10, timelineEntries: 3 })
  for (const fan of FANS) await feeds.follow(fan, STAR, 0)
  for (const second of [1, 2, 3]) await feeds.add(STAR, second)
  assert.deepEqual(await feeds.read(FANS[0]!), [3, 2, 1])
  await feeds.add(STAR, 4)
  assert.deepEqual(await feeds.read(FANS[0]!), [4, 3, 2])
})
