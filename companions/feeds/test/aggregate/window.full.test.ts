import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random } from '@tsq/testing'

import type { FeedId } from '../../src/feed-id.ts'
import { TestFeeds } from '../support/feeds.ts'

const FEED = 'notification:anna' as FeedId
const LIMIT = 20

function start(): TestFeeds {
  const feeds = new TestFeeds({ timelineEntries: LIMIT })
  feeds.configure({ name: 'notification', type: 'notification', aggregation: '{{ verb }}' })
  return feeds
}

async function sizesIn(feeds: TestFeeds) {
  return Object.fromEntries((await feeds.groupsIn(FEED)).map(({ key, count }) => [key, count]))
}

for (const [how, feed, to] of [
  ['added', FEED, []],
  ['sent', 'user:carl', [FEED]],
  ['followed', 'user:ben', []],
] as const) {
  test(`a large group of ${how} activities hides no older group`, async () => {
    const feeds = start()
    await feeds.follow(FEED, 'user:ben', 0)
    await feeds.add(feed, 1, to, { verb: 'comment' })
    for (let second = 2; second < 200; second++) await feeds.add(feed, second, to, { verb: 'like' })
    assert.deepEqual(await sizesIn(feeds), { like: LIMIT, comment: 1 })
  })
}

test('hidden activities stay hidden when the timeline is trimmed, and displace nothing', async () => {
  const feeds = start()
  await feeds.follow(FEED, 'user:ben', 0)
  await feeds.add('user:ben', 1, [], { verb: 'comment' })
  for (let second = 2; second < 200; second++) {
    const id = await feeds.add('user:ben', second, [], { verb: `like ${second}` })
    await feeds.do({ op: 'remove', feed: FEED, id, hide: true })
  }
  assert.deepEqual(await sizesIn(feeds), { comment: 1 })
})

test('the window follows additions and removals of any age', async () => {
  const [feeds, random] = [start(), new Random(1)]
  const all = new Map<number, { id: string; verb: string }>()
  for (let step = 0; step < 600; step++) {
    const second = 1_000 + step - random.below(random.chance(0.1) ? 300 : 8)
    const old = all.get(second)
    const verb = random.chance(0.9) ? 'like' : `comment ${random.below(15)}`
    if (all.delete(second)) await feeds.do({ op: 'remove', feed: FEED, id: old!.id })
    else all.set(second, { verb, id: await feeds.add(FEED, second, [], { verb }) })

    const expected: Record<string, number> = {}
    let counted = 0
    for (const [at, [, one]] of [...all].toSorted(([a], [b]) => b - a).entries()) {
      const size = expected[one.verb] ?? 0
      if ((size < LIMIT / 10 && counted++ < LIMIT) || at < LIMIT) expected[one.verb] = size + 1
    }
    assert.deepEqual(await sizesIn(feeds), expected, `step ${step}`)
  }
})
