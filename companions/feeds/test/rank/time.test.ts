// Simulates two days of reads, writes and cache warming. Caching must never change a result.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { seededRandom, FEED, RankedFeed } from './harness.ts'

const HOURS = 48
/** Scores change every minute. The test checks one minute boundary in this many. */
const EVERY = Number(process.env['TSQ_RANK_EVERY'] ?? 6)
const SCORES = {
  hot: 'decay_gauss(time) * (likes + 1) + (decay_exp(time) > 0.9 ? 1 : 0)',
  ties: 'likes > 2 ? 1 : 0',
  mine: 'external.w * likes + decay_linear(time)',
  late: 'now - time - likes * 1h',
} as const
const NAMES = ['hot', 'ties', 'mine', 'late'] as const

test('cached scores equal those computed from scratch', async () => {
  const roll = seededRandom(4)
  const feed = new RankedFeed(SCORES, { maxActivities: 60 })
  const ids: string[] = []
  for (let i = 0; i < 25; i++) ids.push(await feed.add(i * 7_200_000, { likes: i % 4 }))
  const write = async (): Promise<void> => {
    const id = ids[roll(ids.length)]!
    const what = roll(10)
    if (what === 0) ids.push(await feed.add(roll(600_000), { likes: roll(5) }))
    else if (what === 1 && ids.length > 15) {
      ids.splice(ids.indexOf(id), 1)
      await feed.remove(id)
    } else if (what < 5) await feed.change(id, { likes: roll(5) })
    else if (what === 5) await feed.change(id, { title: `${roll(100)}` })
  }
  const end = feed.nowMs + HOURS * 3_600_000
  for (let edge = feed.nowMs; edge < end; edge += EVERY * 60_000) {
    for (const second of [-1, 0, 1]) {
      feed.nowMs = edge + second * 1_000
      if (second === -1) feed.ranked.warm()
      if (roll(3) === 0) await write()
      const ranking = NAMES[roll(4)]!
      const variables = { w: roll(3) }
      const page = await feed.ranked.read(FEED, { ranking, limit: 100, variables })
      assert.equal(page.rankedAt, (Math.floor(feed.nowMs / 60_000) + 1) * 60_000)
      const found = page.results.map(({ id, score }) => ({ id, score }))
      assert.deepEqual(found, await feed.rankUncached(ranking, page.rankedAt, variables))
    }
  }
})

test("this minute's activities rank newest first, and before older ones", async () => {
  const scores = { linear: 'decay_linear(time)', gravity: '1 / (now - time + 1) ^ 1.5' }
  const feed = new RankedFeed(scores)
  const ids = [await feed.add(365 * 86_400_000, {})]
  for (const afterMs of [0, 20_000, 39_999]) {
    feed.nowMs += afterMs
    ids.unshift(await feed.add(0, {}))
  }
  for (const ranking of Object.keys(scores)) {
    const { results } = await feed.ranked.read(FEED, { ranking, limit: 10, variables: {} })
    assert.deepEqual(
      results.map(({ id }) => id),
      ids,
    )
  }
})
