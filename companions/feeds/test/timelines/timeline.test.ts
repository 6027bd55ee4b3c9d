import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { FeedId } from '../../src/feed-id.ts'
import { activityId } from '../../src/activity/ids.ts'
import { readEntries } from '../../src/timelines/timeline.ts'
import { TestFeeds } from '../support/feeds.ts'

const idOf = (second: number): string => activityId(second * 1_000_000, `post:${second}`)

test('following copies the newest activities, as many as are asked for', async () => {
  const feeds = new TestFeeds()
  for (const second of [1, 2, 3, 4]) await feeds.add('user:1', second)
  await feeds.follow('timeline:none', 'user:1', 0)
  await feeds.follow('timeline:two', 'user:1', 2)
  await feeds.follow('timeline:all', 'user:1', 100)
  await feeds.add('user:1', 5)
  assert.deepEqual(await feeds.read('timeline:none'), [5])
  assert.deepEqual(await feeds.read('timeline:two'), [5, 4, 3])
  assert.deepEqual(await feeds.read('timeline:all'), [5, 4, 3, 2, 1])
})

test('repeated follows remove no activities', async () => {
  const feeds = new TestFeeds()
  await feeds.add('user:1', 1)
  await feeds.follow('timeline:1', 'user:1', 1)
  for (const second of [2, 3]) await feeds.add('user:1', second)
  for (let login = 0; login < 40; login++) await feeds.follow('timeline:1', 'user:1', login % 2)
  assert.deepEqual(await feeds.read('timeline:1'), [3, 2, 1])
})

test('activities go to the followers of their feed and of its targets, and no further', async () => {
  const feeds = new TestFeeds()
  await feeds.follow('timeline:1', 'user:1', 0)
  await feeds.follow('timeline:2', 'timeline:1', 0)
  await feeds.follow('timeline:3', 'notification:1', 0)
  await feeds.add('user:1', 1, ['notification:1'])
  assert.deepEqual(await feeds.read('timeline:1'), [1])
  assert.deepEqual(await feeds.read('notification:1'), [1])
  assert.deepEqual(await feeds.read('timeline:2'), [])
  assert.deepEqual(await feeds.read('timeline:3'), [1])
  const [entry] = await readEntries(feeds.store, 'notification:1' as FeedId, { limit: 1 })
  assert.deepEqual([entry?.id !== undefined, entry?.origin], [true, undefined])
})

test('an activity with several sources appears once, and stays until the last is removed', async () => {
  const feeds = new TestFeeds()
  const id = await feeds.add('user:1', 1, ['timeline:1'])
  await feeds.follow('timeline:1', 'user:1', 10)
  assert.deepEqual(await feeds.read('timeline:1'), [1])
  const edge = { source: 'timeline:1' as FeedId, target: 'user:1' as FeedId }
  await feeds.do({ op: 'unfollow', ...edge, keep: false })
  assert.deepEqual(await feeds.read('timeline:1'), [1])
  await feeds.do({ op: 'remove', feed: 'timeline:1' as FeedId, id })
  assert.deepEqual(await feeds.read('timeline:1'), [])
  assert.deepEqual(await feeds.read('user:1'), [1])
})

test('paging by id and offset works across own and followed activities', async () => {
  const feeds = new TestFeeds()
  await feeds.follow('timeline:1', 'user:1', 0)
  await feeds.follow('timeline:1', 'user:2', 0)
  for (let second = 1; second <= 30; second++) {
    await feeds.add(
      ['user:1', 'user:2', 'timeline:1'][second % 3]!,
      second,
      second % 4 === 0 ? ['timeline:1'] : [],
    )
  }
  const read = (page: object): Promise<number[]> => feeds.read('timeline:1', { limit: 3, ...page })
  assert.deepEqual(await read({}), [30, 29, 28])
  assert.deepEqual(await read({ offset: 3 }), [27, 26, 25])
  assert.deepEqual(await read({ offset: 29 }), [1])
  assert.deepEqual(await read({ before: idOf(28) }), [27, 26, 25])
  assert.deepEqual(await read({ upTo: idOf(28) }), [28, 27, 26])
  assert.deepEqual(await read({ after: idOf(28) }), [30, 29])
  assert.deepEqual(await read({ from: idOf(28) }), [30, 29, 28])
  assert.deepEqual(await read({ from: idOf(12), upTo: idOf(12) }), [12])
  assert.deepEqual(
    await feeds.read('timeline:1'),
    Array.from({ length: 30 }, (_, at) => 30 - at),
  )
})

test('a timeline is trimmed to about its limit', async () => {
  const feeds = new TestFeeds({ timelineEntries: 20 })
  await feeds.follow('timeline:1', 'user:1', 0)
  for (let second = 1; second <= 350; second++) await feeds.add('user:1', second)
  const kept = await feeds.read('timeline:1', { limit: 1_000 })
  assert.ok(kept.length >= 20 && kept.length < 120, `${kept.length} entries`)
  assert.equal(kept[0], 350)
  assert.equal((await feeds.read('user:1', { limit: 1_000 })).length, 350)
})

test('removing an activity deletes all its content', async () => {
  const feeds = new TestFeeds()
  await feeds.follow('timeline:1', 'user:1', 0)
  const id = await feeds.add('user:1', 4_711, ['notification:1'])
  await feeds.do({ op: 'change', id, set: { likes: 4_711 }, unset: [] })
  const all = { after: '', before: '~', limit: 1_000 }
  const isLeft = async (): Promise<boolean> =>
    /4711/.test(JSON.stringify(await feeds.store.range(all)))
  assert.ok(await isLeft())
  const at = feeds.stamps.next()
  await feeds.do({ op: 'remove', feed: 'user:1' as FeedId, id })
  // This command is older than the removal, and arrives late.
  await feeds.do({ op: 'change', at, id, set: { likes: 4_711 }, unset: [] })
  assert.equal(await isLeft(), false)
})
