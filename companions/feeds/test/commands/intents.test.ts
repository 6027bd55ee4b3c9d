import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Activity } from '../../src/activity/activity.ts'
import { activityId } from '../../src/activity/ids.ts'
import { apply } from '../../src/commands/apply.ts'
import type { FeedId } from '../../src/feed-id.ts'
import { removalsById } from '../../src/http/feeds/removing.ts'
import { intentsKey } from '../../src/store/keys.ts'
import { Cleaner } from '../../src/timelines/cleaner.ts'
import { contextOf } from '../model/requests.ts'
import { TestFeeds } from '../support/feeds.ts'

const [feed, target] = ['user:ann', 'tag:a'] as [FeedId, FeedId]
const id = activityId(1_000_000, 'post:1')
const REPEAT = {
  op: 'replace',
  activity: { id, text: '1' } as unknown as Activity,
  intent: { feed, isAdded: true, to: [target] },
} as const

test('a repeated addition notifies nobody, also not a target that has removed the activity', async () => {
  const feeds = new TestFeeds()
  const repeat = () => apply(feeds.store, [{ v: 1, at: feeds.stamps.next(), ...REPEAT }])
  await feeds.add(feed, 1, [target])
  assert.deepEqual(await repeat(), [])
  await feeds.do({ op: 'remove', feed: target, id })
  assert.deepEqual(await repeat(), [])
})

test('a redelivery repeats the jobs of the intent that it has enforced', async () => {
  const feeds = new TestFeeds()
  await feeds.follow('timeline:ben', feed, 0)
  await feeds.add(feed, 1, [target])
  await feeds.do({ op: 'remove', feed, id })
  const command = { v: 1, at: feeds.stamps.next(), ...REPEAT } as const
  await apply(feeds.store, [command])
  await feeds.do(command)
  assert.deepEqual(await feeds.readAll([feed, target, 'timeline:ben' as FeedId]), [[1], [1], [1]])
})

test('a removal from a timeline hides an activity that is still queued', async () => {
  const [feeds, timeline] = [new TestFeeds(), 'timeline:ben' as FeedId]
  await feeds.follow(timeline, feed, 0)
  const at = feeds.stamps.next()
  await feeds.do(...(await removalsById(contextOf(feeds), timeline, id)))
  await feeds.do({ op: 'add', feed, activity: REPEAT.activity, to: [], at })
  assert.deepEqual(await feeds.readAll([feed, timeline]), [[1], []])
})

test('intents are kept as long as tombstones', async () => {
  const feeds = new TestFeeds()
  await feeds.do(REPEAT)
  for (const days of [29, 31]) {
    const cleaner = new Cleaner(feeds.store, { nowMs: () => Date.now() + days * 86_400_000 })
    for (let isDone = false; !isDone;) isDone = await cleaner.step()
    const [intents] = await feeds.store.get([intentsKey(id)])
    assert.equal(intents !== undefined, days < 30)
  }
})
