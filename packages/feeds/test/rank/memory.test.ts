import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { FeedId } from '../../src/feed-id.ts'
import { DEFAULT_LIMITS } from '../../src/limits.ts'
import { FEED, RankedFeed } from './harness.ts'

test('an activity that many feeds show counts in each of them, so that memory has a limit', async () => {
  const star = 'user:star' as FeedId
  const fans = Array.from({ length: 10 }, (_, at) => `timeline:${at}` as FeedId)
  const feed = new RankedFeed({ liked: 'likes' }, { mostActivities: 60 })
  for (const source of fans) await feed.do({ op: 'follow', source, target: star, copy: 0 })
  for (let likes = 0; likes < 20; likes++) await feed.add(likes * 1_000, { likes }, star)
  const question = { ranking: 'liked', limit: 1, variables: {} }
  for (const fan of fans) {
    const { results } = await feed.ranked.read(fan, question)
    assert.deepEqual([results[0]?.score, results[0]?.origin], [19, star])
  }
  assert.equal(feed.ranked.activities, 60)
})

test('a timeline in memory shows new posts of a feed that is too popular to be written to it', async () => {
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
