import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { FeedId } from '../../src/feed-id.ts'
import { DEFAULT_LIMITS } from '../../src/limits.ts'
import { FEED, RankedFeed } from './harness.ts'

test('an activity counts towards the memory limit once per timeline', async () => {
  const star = 'user:star' as FeedId
  const fans = Array.from({ length: 10 }, (_, at) => `timeline:${at}` as FeedId)
  const feed = new RankedFeed({ liked: 'likes' }, { maxActivities: 60 })
  for (const source of fans) await feed.do({ op: 'follow', source, target: star, copy: 0 })
  for (let likes = 0; likes < 20; likes++) await feed.add(likes * 1_000, { likes }, star)
  const query = { ranking: 'liked', limit: 1, variables: {} }
  for (const fan of fans) {
    const { results } = await feed.ranked.read(fan, query)
    assert.deepEqual([results[0]?.score, results[0]?.origin], [19, star])
  }
  assert.equal(feed.ranked.activities, 60)
})

test('a cached timeline shows new posts of a pulled feed', async () => {
  const star = 'user:star' as FeedId
  const feed = new RankedFeed({ liked: 'likes' }, {}, { ...DEFAULT_LIMITS, pushedFollowers: 1 })
  for (const source of [FEED, 'timeline:ann' as FeedId]) {
    await feed.do({ op: 'follow', source, target: star, copy: 0 })
  }
  for (const likes of [1, 2, 3]) {
    await feed.add(0, { likes }, star)
    const { results } = await feed.ranked.read(FEED, { ranking: 'liked', limit: 1, variables: {} })
    assert.equal(results[0]?.score, likes)
  }
})
