import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { RankedQuery, RankedPage } from '../../src/rank/ranked-feeds.ts'
import { seededRandom, FEED, RankedFeed } from './harness.ts'

const SCORES = {
  hot: 'decay_gauss(time) * likes',
  ties: 'likes % 3',
  chance: 'rand()',
  broken: 'likes > 500 ? none : likes > 400 ? 1 / 0 : likes > 300 ? -1 / 0 : likes',
}

async function feedOf(count: number, options = {}): Promise<RankedFeed> {
  const feed = new RankedFeed(SCORES, options)
  for (let i = 0; i < count; i++) await feed.add(i * 60_000, { likes: (i * 7) % 1_000 })
  return feed
}

/** Reads all pages, and calls `between` after each. */
async function pagesOf(
  feed: RankedFeed,
  query: Partial<RankedQuery>,
  between: () => Promise<void> = () => Promise.resolve(),
): Promise<string[]> {
  const ids: string[] = []
  let next: string | undefined
  do {
    const page: RankedPage = await feed.ranked.read(FEED, {
      ranking: 'hot',
      limit: 25,
      variables: {},
      ...query,
      ...(next === undefined ? {} : { after: next }),
    })
    ids.push(...page.results.map(({ id }) => id))
    // Checked here, since paging that repeats may never end.
    assert.equal(new Set(ids).size, ids.length, 'a page repeats an activity')
    next = page.next
    await between()
  } while (next !== undefined)
  return ids
}

test('pages neither skip nor repeat, whatever is written between them', async () => {
  for (const ranking of ['hot', 'ties', 'chance']) {
    const feed = await feedOf(1_000)
    const roll = seededRandom(7)
    const first = await feed.ranked.read(FEED, { ranking: 'hot', limit: 1_000, variables: {} })
    const ids = first.results.map(({ id }) => id)
    const found = await pagesOf(feed, { ranking }, async () => {
      // 100 additions and 100 updates per second.
      feed.nowMs += 250
      for (let i = 0; i < 25; i++) {
        await feed.add(roll(1_000), { likes: roll(2_000) })
        await feed.change(ids[roll(1_000)]!, { likes: roll(2_000) })
      }
    })
    assert.equal(found.length, 1_000)
    assert.deepEqual(found.toSorted(), ids.toSorted())
  }
})

test('after its session expires, paging continues after the last activity', async () => {
  for (const ranking of ['hot', 'ties', 'chance', 'broken']) {
    const feed = await feedOf(700, { sessionMs: 1_000 })
    const found = await pagesOf(feed, { ranking }, () => {
      feed.nowMs += 100_000
      return Promise.resolve()
    })
    assert.equal(new Set(found).size, 700, ranking)
    assert.equal(found.length, 700, ranking)
  }
})

test('a session lasts for --rank-session', async () => {
  for (const { afterMs, count } of [
    { afterMs: 999, count: 31 },
    { afterMs: 1_000, count: 30 },
  ]) {
    const feed = await feedOf(30, { sessionMs: 1_000 })
    const last = await feed.add(0, { likes: -1 })
    // Without the session, this activity moves to the page that has been read.
    const found = await pagesOf(feed, {}, async () => {
      await feed.change(last, { likes: 5_000 })
      feed.nowMs += afterMs
    })
    assert.equal(found.length, count)
  }
})

test('the least recently used session is evicted at the limit', async () => {
  for (const { others, count } of [
    { others: 2, count: 31 },
    { others: 3, count: 30 },
  ]) {
    const feed = await feedOf(30, { maxSessions: 3 })
    const last = await feed.add(0, { likes: -1 })
    const found = await pagesOf(feed, {}, async () => {
      await feed.change(last, { likes: 5_000 })
      for (let other = 0; other < others; other++) {
        await feed.ranked.read(FEED, { ranking: 'chance', limit: 1, variables: {} })
      }
    })
    assert.equal(found.length, count)
  }
})

test('NaN scores come last, and infinite ones sort normally', async () => {
  const feed = await feedOf(0)
  const likes = [1, 450, 600, 350, 3, 601]
  const ids: string[] = []
  for (const [age, count] of likes.entries()) ids.push(await feed.add(age, { likes: count }))
  const { results } = await feed.ranked.read(FEED, { ranking: 'broken', limit: 9, variables: {} })
  assert.deepEqual(
    results.map(({ id, score }) => [ids.indexOf(id), score]),
    [
      [1, Number.POSITIVE_INFINITY],
      [4, 3],
      [0, 1],
      [3, Number.NEGATIVE_INFINITY],
      [2, Number.NaN],
      [5, Number.NaN],
    ],
  )
})

test('a cursor is validated, and its session applies only to its own feed and ranking', async () => {
  const feed = await feedOf(60)
  const ask = (query: Partial<RankedQuery>, of = FEED): Promise<RankedPage> =>
    feed.ranked.read(of, { ranking: 'hot', limit: 5, variables: {}, ...query })
  const { next = '' } = await ask({})
  assert.equal((await ask({ after: next })).results.length, 5)
  const other = 'timeline:ann' as typeof FEED
  assert.deepEqual((await ask({ after: next }, other)).results, [])
  const ties = await ask({ ranking: 'ties', after: next })
  assert.ok(ties.results.every(({ score }) => score < 3))
  await assert.rejects(ask({ after: 'nonsense' }), /invalid after/)
  await assert.rejects(ask({ ranking: 'cold' }), /feed group timeline has no ranking named "cold"/)
  assert.equal((await ask({ offset: 58 })).results.length, 2)
})
