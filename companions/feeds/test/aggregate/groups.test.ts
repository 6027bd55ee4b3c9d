import assert from 'node:assert/strict'
import { test } from 'node:test'

import { activityId } from '../../src/activity/ids.ts'
import {
  isMarked,
  type Marked,
  markOfAll,
  NO_MARK,
  readMarks,
  withMarks,
} from '../../src/aggregate/marks.ts'
import type { FeedId } from '../../src/feed-id.ts'
import { Groups } from '../../src/groups.ts'
import { TestFeeds } from '../support/feeds.ts'

const BY_OBJECT = { name: 'news', type: 'aggregated', aggregation: '{{ verb }} {{ object }}' }
const like = (actor: string, object: string): object => ({ verb: 'like', actor, object })

/** One `key: count by actors` string per group, in feed order. */
async function summaries(feeds: TestFeeds, feed = 'news:1'): Promise<string[]> {
  const groups = await feeds.groupsIn(feed)
  return groups.map(({ key, count, actors }) => `${key}: ${count} by ${actors}`)
}

test('activities are grouped whatever their source, and the most recently updated group comes first', async () => {
  const feeds = new TestFeeds()
  feeds.configure(BY_OBJECT)
  await feeds.follow('news:1', 'user:1', 10)
  await feeds.add('user:1', 1, [], like('anna', 'a'))
  await feeds.add('user:2', 2, ['news:1'], like('ben', 'b'))
  await feeds.add('news:1', 3, [], like('anna', 'a'))
  assert.deepEqual(await summaries(feeds), ['like a: 2 by 1', 'like b: 1 by 1'])
  // It has the oldest time, but is added last.
  await feeds.add('user:1', 0, [], like('eric', 'b'))
  assert.deepEqual(await summaries(feeds), ['like b: 2 by 2', 'like a: 2 by 1'])
  const [first] = await feeds.groupsIn('news:1')
  assert.ok(first!.createdAt < first!.updatedAt)
})

test('activities copied by a follow are grouped too', async () => {
  const feeds = new TestFeeds()
  feeds.configure(BY_OBJECT)
  for (const second of [1, 2, 3]) await feeds.add('user:1', second, [], like('anna', 'a'))
  await feeds.follow('news:1', 'user:1', 2)
  assert.deepEqual(await summaries(feeds), ['like a: 2 by 1'])
})

test('a thousand actors are counted, and the newest fifteen activities shown', async () => {
  const feeds = new TestFeeds()
  feeds.configure(BY_OBJECT)
  for (let at = 0; at < 1_000; at++) await feeds.add('news:1', at, [], like(`user:${at}`, 'a'))
  assert.deepEqual(await summaries(feeds), ['like a: 1000 by 1000'])
  const [group] = await feeds.groupsIn('news:1')
  assert.equal(group!.entries.length, 15)
})

test('a group shrinks with each removal, and disappears with the last', async () => {
  const feeds = new TestFeeds()
  feeds.configure(BY_OBJECT)
  await feeds.follow('news:1', 'user:1', 10)
  const ids = [
    await feeds.add('user:1', 1, [], like('anna', 'a')),
    await feeds.add('user:1', 2, [], like('ben', 'a')),
  ]
  assert.deepEqual(await summaries(feeds), ['like a: 2 by 2'])
  await feeds.do({ op: 'remove', feed: 'user:1' as FeedId, id: ids[0]! })
  assert.deepEqual(await summaries(feeds), ['like a: 1 by 1'])
  await feeds.do({ op: 'remove', feed: 'user:1' as FeedId, id: ids[1]! })
  assert.deepEqual(await summaries(feeds), [])
})

test('a changed aggregation format applies only to later activities', async () => {
  const feeds = new TestFeeds()
  feeds.configure(BY_OBJECT)
  await feeds.follow('news:1', 'user:1', 10)
  await feeds.add('user:1', 1, [], like('anna', 'a'))
  feeds.configure({ ...BY_OBJECT, aggregation: '{{ verb }}' })
  await feeds.add('user:1', 2, [], like('anna', 'a'))
  // A repeated follow resyncs all entries from that feed.
  await feeds.follow('news:1', 'user:1', 10)
  assert.deepEqual(await summaries(feeds), ['like: 1 by 1', 'like a: 1 by 1'])
})

test('a feed that was flat before has groups at once', async () => {
  const feeds = new TestFeeds()
  await feeds.add('news:1', 1, [], like('anna', 'a'))
  await feeds.add('news:1', 2, [], like('ben', 'a'))
  feeds.configure(BY_OBJECT)
  assert.deepEqual(await summaries(feeds), ['like a: 2 by 2'])
})

const group = (id: string, updatedAt: string): { id: string; updatedAt: string } => ({
  id,
  updatedAt,
})

test('marks merge in any order, and hold until a newer activity arrives', () => {
  const one = { seen: { all: '3', groups: {} }, read: NO_MARK }
  const other = { seen: { all: '', groups: { b: '5', c: '2' } }, read: { all: '1', groups: {} } }
  const marks = withMarks(withMarks(undefined, one), other)
  assert.equal(marks, withMarks(withMarks(withMarks(undefined, other), one), other))
  const { seen, read } = readMarks(marks)
  assert.ok(isMarked(seen, group('a', '3')))
  assert.ok(!isMarked(seen, group('a', '4')))
  assert.ok(isMarked(seen, group('b', '5')))
  assert.ok(!isMarked(seen, group('b', '6')))
  assert.ok(!isMarked(read, group('a', '3')))
})

test('an invalid group configuration is rejected with the reason', () => {
  const cases: [object, RegExp][] = [
    [{}, /must each have a name/],
    [{ name: 'a b' }, /invalid group name "a b"/],
    [
      { name: 'news', type: 'round' },
      /group news: type must be one of flat, aggregated, notification/,
    ],
    [{ name: 'news', colour: 1 }, /group news: unknown key colour/],
    [{ name: 'news', updates: 'a b' }, /group news: updates must be a valid topic name/],
    [{ name: 'news', aggregation: '{{ verb' }, /group news: aggregation: line 1, column 8/],
  ]
  for (const [table, message] of cases) {
    assert.throws(() => new Groups([table as Record<string, unknown>]), { message })
  }
  assert.throws(() => new Groups([{ name: 'a' }, { name: 'a' }]), /different names: a is repeated/)
})

test('marking all does not cover an activity whose fan-out is delayed', () => {
  const nowMs = Date.now()
  const aged = (id: string, ageMs: number): Marked => ({
    id,
    updatedAt: activityId((nowMs - ageMs) * 1_000, id),
  })
  const there = [aged('quick', 10), aged('old', 86_400_000), aged('older', 90_000_000)]
  const mark = markOfAll(there, nowMs)
  assert.ok(there.every((one) => isMarked(mark, one)))
  assert.ok(!isMarked(mark, aged('slow', 5_000)))
  assert.deepEqual(Object.keys(mark.groups), ['quick'])
})
