// The limits of docs/reference/feeds-http.md on what the service keeps, and on how long it waits.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'

import { silentLogger, withDefaults } from '@tsq/daemon'
import { findFreePort } from '@tsq/testing'

import { activityId, Stamps, timeOfId } from '../../src/activity/ids.ts'
import { NO_MARK, readMarks, withMarks } from '../../src/aggregate/marks.ts'
import { GroupQuota } from '../../src/aggregate/window.ts'
import type { CommandBody } from '../../src/commands/command.ts'
import type { FeedId } from '../../src/feed-id.ts'
import { feedsOptions } from '../../src/options.ts'
import { Queue } from '../../src/queue/queue.ts'
import { readerKey } from '../../src/store/keys.ts'
import { Cleaner } from '../../src/timelines/cleaner.ts'
import { Updates } from '../../src/timelines/updates.ts'
import { TestFeeds } from '../support/feeds.ts'

const FEED = 'user:1' as FeedId
const DAY_MS = 86_400_000

const follows = (length: number) =>
  Array.from({ length }, (_, i): CommandBody => {
    return { op: 'follow', source: `timeline:${i}` as FeedId, target: FEED, copy: 0 }
  })

async function newQueue(): Promise<Queue> {
  return new Queue({
    nsqd: [`127.0.0.1:${await findFreePort()}`],
    login: {},
    topicPrefix: 'feeds',
    stamps: new Stamps(),
    owner: async () => ({}),
    acceptsQueued: () => false,
    logger: silentLogger(),
  })
}

test('a write waits 5 s to be applied, and a batch first waits 5 s for earlier writes', async (t) => {
  await using queue = await newQueue()
  t.mock.method(queue, 'publish', async () => {})
  t.mock.timers.enable({ apis: ['setTimeout'] })
  // More than 20 changes are a batch.
  const errors: string[] = []
  for (const count of [20, 21])
    queue.submit(follows(count)).catch(({ message }) => errors.push(`${count}: ${message}`))
  await settled()
  t.mock.timers.tick(4_999)
  await settled()
  assert.equal(errors.length, 0)
  t.mock.timers.tick(1)
  await settled()
  t.mock.timers.reset()
  assert.match(errors.toSorted().join('\n'), /^20: the change is queued.*\n21: .*was not queued/)
})

const keptOf = (length: number) => {
  const marks = Array.from({ length }, (_, i) => [`g${i}`, activityId(1 + i, '')])
  const seen = { ...NO_MARK, groups: Object.fromEntries(marks) }
  const { groups } = readMarks(withMarks(undefined, { seen, read: NO_MARK })).seen
  return [Object.keys(groups).length, 'g0' in groups]
}

test('a feed keeps the newest 1,000 marks of each kind', () => {
  assert.deepEqual(keptOf(1_000), [1_000, true])
  assert.deepEqual(keptOf(1_001), [1_000, false])
})

test('an aggregate counts with a tenth of --timeline-size', () => {
  const quota = new GroupQuota(1_000)
  const taken = Array.from({ length: 101 }, () => quota.take('a'))
  assert.deepEqual([taken.indexOf(false), quota.take('b')], [100, true])
})

test('a change that is older than an hour causes no update', () => {
  const nowMicros = Date.parse('2027-01-01') * 1_000
  const updatesAt = (ageMicros: number) => {
    const updates = new Updates(() => true, activityId(nowMicros, ''))
    updates.record(FEED, 'id', true, { at: activityId(nowMicros - ageMicros, '') })
    return updates.all.length
  }
  assert.deepEqual([updatesAt(3_600_000_000), updatesAt(3_600_000_001)], [1, 0])
})

/** The keys that a cleaning at this time leaves. */
async function keysAt(feeds: TestFeeds, nowMs: number): Promise<string[]> {
  const cleaner = new Cleaner(feeds.store, { nowMs: () => nowMs })
  while (!(await cleaner.step()));
  return (await feeds.store.range({ after: '', before: '~', limit: 100 })).map(([key]) => key)
}

test('a deletion is remembered for 30 days', async () => {
  const feeds = new TestFeeds()
  const at = feeds.stamps.next()
  await feeds.do({ op: 'unfollow', at, source: 'timeline:1' as FeedId, target: FEED, keep: false })
  const endMs = Math.floor(timeOfId(at) / 1_000) + 30 * DAY_MS
  assert.notDeepEqual(await keysAt(feeds, endMs - 1), [])
  assert.deepEqual(await keysAt(feeds, endMs + 1), [])
})

test('a feed is active for 7 days after a read', async () => {
  const feeds = new TestFeeds()
  const readMs = Date.parse('2027-01-01')
  await feeds.store.write([[readerKey(FEED), activityId(readMs * 1_000, '')]])
  assert.deepEqual(await keysAt(feeds, readMs + 7 * DAY_MS - 1), [readerKey(FEED)])
  assert.deepEqual(await keysAt(feeds, readMs + 7 * DAY_MS + 1), [])
})

test('the defaults that other tests reach with a smaller setting are the stated ones', () => {
  const options = withDefaults(feedsOptions, {})
  const stated = {
    realtimeClients: 10_000,
    connectionBytes: 256 * 2 ** 20,
    activeDays: 7,
    rankSessionMs: 300_000,
    maxRankSessions: 5_000,
    rankedActivities: 500_000,
    cacheMebibytes: 64,
    timelineEntries: 1_000,
    postedEntries: 100_000,
    pushedFollowers: 100_000,
  }
  assert.deepEqual(options, { ...options, ...stated })
})
