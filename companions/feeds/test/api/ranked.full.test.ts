// Ranked feeds, through Stream's official client.

import assert from 'node:assert/strict'
import { after, test } from 'node:test'

import { connect } from 'getstream'

import { TestService } from '../support/service.ts'

const service = await TestService.start({
  groups: [
    {
      name: 'user',
      ranking: {
        liked: { score: 'log(likes) * external.w', defaults: { likes: 10, external: { w: 1 } } },
        unread: { score: 'is_read ? 0 : 1 + is_seen' },
        shared: { score: 'log(shares) + likes' },
        fresh: { score: 'decay_gauss(time)' },
      },
    },
  ],
})
after(() => service[Symbol.asyncDispose]())
const client = connect('key', 'secret', 'app', { urlOverride: { api: service.url } })
const feed = client.feed('user', 'eric')

interface FeedResponse {
  readonly results: readonly {
    readonly id: string
    readonly text: string
    readonly score: number | null
    readonly score_vars?: unknown
  }[]
  readonly next: string
}

async function read(options: object): Promise<FeedResponse> {
  return (await feed.get(options)) as unknown as FeedResponse
}

async function scores(options: object): Promise<unknown[]> {
  return (await read(options)).results.map(({ text, score }) => [text, score])
}

const post = (text: string, likes?: number): Promise<unknown> =>
  feed.addActivity({ actor: 'eric', verb: 'post', object: text, text, ...(likes && { likes }) })

test('a feed is ranked by its score, and field updates take effect immediately', async () => {
  await post('one', 1_000)
  await post('two')
  await post('three', 100)
  const liked = { ranking: 'liked', limit: 10 }
  assert.deepEqual(await scores(liked), [
    ['one', 3],
    ['three', 2],
    ['two', 1],
  ])
  const { results } = await read(liked)
  await client.activityPartialUpdate({ id: results[2]!.id, set: { likes: 100_000 } })
  assert.deepEqual((await scores(liked))[0], ['two', 5])
  await feed.removeActivity(results[0]!.id)
  assert.deepEqual(await scores({ ...liked, rankingVars: JSON.stringify({ w: -1 }) }), [
    ['three', -2],
    ['two', -5],
  ])
})

test('next continues a ranked page, and score_vars lists the inputs of a score', async () => {
  await post('four', 10_000)
  const first = await read({ ranking: 'liked', limit: 2, withScoreVars: true })
  assert.deepEqual(
    first.results.map((one) => [one.text, one.score_vars]),
    [
      ['two', { likes: 100_000, 'external.w': 1 }],
      ['four', { likes: 10_000, 'external.w': 1 }],
    ],
  )
  await post('five', 1_000_000)
  const url = new URL(first.next, service.url)
  assert.equal(url.searchParams.get('ranking'), 'liked')
  const second = await read(Object.fromEntries(url.searchParams))
  assert.deepEqual([second.results.map(({ text }) => text), second.next], [['three'], ''])
})

test("an invalid ranked request gets Stream's error code", async () => {
  const codeOf = async (options: object): Promise<unknown> => {
    const error: unknown = await read(options).catch((reason: unknown) => reason)
    return (error as { error?: { code?: number } }).error?.code
  }
  assert.equal(await codeOf({ ranking: 'none' }), 12)
  assert.equal(await codeOf({ ranking: 'liked', ranking_vars: '{' }), 11)
  assert.equal(await codeOf({ ranking: 'liked', id_lt: 'x' }), 4)
  const { results } = await read({ ranking: 'liked', limit: 1 })
  assert.equal(await codeOf({ ranking: 'liked', id_lt: results[0]!.id }), 4)
})

test('a score can use is_seen and is_read', async () => {
  const unread = { ranking: 'unread', limit: 2 }
  const before = await read(unread)
  assert.deepEqual(
    before.results.map(({ score }) => score),
    [1, 1],
  )
  const [first, second] = before.results
  await read({ ...unread, mark_seen: [second!.id], mark_read: [first!.id] })
  const marked = await read({ ranking: 'unread', limit: 100, withScoreVars: true })
  assert.deepEqual([marked.results[0]!.id, marked.results[0]!.score], [second!.id, 2])
  assert.deepEqual([marked.results.at(-1)!.id, marked.results.at(-1)!.score], [first!.id, 0])
  assert.deepEqual(marked.results.at(-1)!.score_vars, { is_read: 1, is_seen: 0 })
  const futureIds = Array.from(
    { length: 1_000 },
    (_, n) => `ffffffff-0000-4000-8000-${String(n).padStart(12, '0')}`,
  )
  while (futureIds.length > 0) await read({ mark_seen: futureIds.splice(0, 100) })
  const elsewhere = marked.results.at(-2)!
  await read({ ranking: 'unread', limit: 1, mark_seen: [elsewhere.id] })
  const { results } = await read(unread)
  assert.deepEqual([results[1]!.id, results[1]!.score], [elsewhere.id, 2], 'not on that page')
  await feed.get({ mark_read: true })
  assert.equal((await read(unread)).results[0]!.score, 0)
})

test('/metrics reports missing ranking fields, commands, requests and fan-out', async () => {
  await feed.addActivity({ actor: 'eric', verb: 'post', object: 'five', likes: 1 })
  await read({ ranking: 'shared', limit: 1 })
  const text = await (await fetch(new URL('/metrics', service.url))).text()
  assert.match(text, /^feeds_ranking_missing_total\{field="shares"\} [1-9]/m)
  assert.match(text, /^feeds_commands_total [1-9]/m)
  assert.match(text, /^feeds_requests_total\{status="201"\} [1-9]/m)
  assert.match(text, /^feeds_fanout_jobs_total\{priority="high"\} [1-9]/m)
  assert.match(text, /^feeds_fanout_lag_seconds\{priority="high"\} \d/m)
})
