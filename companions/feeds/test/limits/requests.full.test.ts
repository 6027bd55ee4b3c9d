// The limits of docs/reference/feeds-http.md and of the command's defaults on what a client sends and gets.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Queue } from '../../src/queue/queue.ts'
import { ReadCache } from '../../src/store/read-cache.ts'
import type { Range } from '../../src/store/store.ts'
import { allBy, listPrefix } from '../../src/records/reaction.ts'
import { ACTIVITY, Api, type Json, startWithSecret } from '../support/api.ts'

const service = await startWithSecret({
  groups: [
    { name: 'ranked', ranking: { plain: { score: '1' } } },
    { name: 'news', type: 'aggregated', aggregation: '{{ verb }}' },
  ],
})
const api = new Api(service.url)
const PAST = '2024-01-01T00:00:00'

const x = (length: number) => 'x'.repeat(length)
const times = <T>(length: number, make: (i: number) => T) =>
  Array.from({ length }, (_, i) => make(i))
const fields = (count: number) => Object.fromEntries(times(count, (i) => [`f${i}`, 1]))
const feeds = (count: number) => times(count, (i) => `inbox:${i}`)
const nested = (levels: number) => `${'['.repeat(levels)}${']'.repeat(levels)}`
/** An object with a text that fills its JSON up to this size. */
const filled = (base: object, bytes: number) => ({
  ...base,
  text: x(bytes - JSON.stringify({ ...base, text: '' }).length),
})
const post = async (feed: string, more = {}): Promise<string> =>
  (await api.ok(`POST feed/${feed}/`, { ...ACTIVITY, ...more })).id
const importReactions = async (reactions: readonly object[]) => {
  for (let at = 0; at < reactions.length; at += 1_000)
    await api.ok('POST import/reactions/', { reactions: reactions.slice(at, at + 1_000) })
}
const enriched = async (id: string, query = ''): Promise<Json> =>
  (await api.ok(`GET enrich/activities/?ids=${id}&${query}`)).results[0]

const subject = await post('user/ann')
const like = (more: object) => ({ kind: 'like', activity_id: subject, user_id: 'ann', ...more })
const follows = (n: number) => times(n, (i) => ({ source: `timeline:${i}`, target: 'user:star' }))
const ADD = 'POST feed/user/bob/'

type Request = readonly [line: string, body?: object | string]
const imported = (name: string, item: (i: number) => object) => (n: number) =>
  [`POST import/${name}/`, { [name]: times(n, item) }] as const

/** The refusal must name the limit. */
const REQUESTS: Record<string, readonly [limit: number, make: (n: number) => Request]> = {
  'bytes of a body': [4 * 2 ** 20, (n) => [ADD, JSON.stringify(ACTIVITY).padEnd(n)]],
  'bytes of an activity': [10_240, (n) => [ADD, filled(ACTIVITY, n)]],
  'bytes of data': [10_240, (n) => ['POST user/', { id: `u${n}`, data: filled({}, n) }]],
  'targets of an activity': [100, (n) => [ADD, { ...ACTIVITY, to: feeds(n) }]],
  'custom fields': [100, (n) => [ADD, { ...ACTIVITY, ...fields(n) }]],
  'levels of a custom field': [64, (n) => [ADD, { ...ACTIVITY, deep: JSON.parse(nested(n)) }]],
  'activities of a request': [100, (n) => [ADD, { activities: times(n, () => ACTIVITY) }]],
  'feeds of add_to_many': [
    5_000,
    (n) => ['POST feed/add_to_many/', { activity: ACTIVITY, feeds: feeds(n) }],
  ],
  follows: [2_500, (n) => ['POST follow_many/', follows(n)]],
  unfollows: [2_500, (n) => ['POST unfollow_many/', follows(n)]],
  'copied activities': [
    1_000,
    (n) => ['POST feed/timeline/bob/following/', { target: 'user:ann', activity_copy_limit: n }],
  ],
  'activities of a page': [100, (n) => [`GET feed/user/bob/?limit=${n}`]],
  offset: [10_000, (n) => [`GET feed/user/bob/?offset=${n}`]],
  'ranking variables': [
    50,
    (n) => [`GET feed/ranked/bob/?ranking=plain&ranking_vars=${JSON.stringify(fields(n))}`],
  ],
  'recent reactions': [
    25,
    (n) => [`GET enrich/feed/user/ann/?withRecentReactions=true&recentReactionsLimit=${n}`],
  ],
  'listed follows': [1_000, (n) => [`GET feed/timeline/bob/following/?limit=${n}`]],
  "characters of a user's id": [255, (n) => ['POST user/', { id: x(n) }]],
  "characters of a collection's name": [
    255,
    (n) => [`POST collections/${x(n)}/`, { data: fields(1) }],
  ],
  "characters of an entry's id": [
    255,
    (n) => ['POST collections/c/', { id: x(n), data: fields(1) }],
  ],
  'users of a batch': [1_000, (n) => ['POST users/', { users: times(n, (i) => ({ id: `${i}` })) }]],
  'entries of a batch': [
    1_000,
    (n) => ['POST collections/', { data: { c: times(n, (i) => ({ id: `${i}` })) } }],
  ],
  'characters of a kind': [64, (n) => ['POST reaction/', like({ kind: x(n) })]],
  'targets of a reaction': [20, (n) => ['POST reaction/', like({ target_feeds: feeds(n) })]],
  'imported users': [1_000, imported('users', (i) => ({ id: `i${i}`, created_at: PAST }))],
  'imported entries': [
    1_000,
    imported('entries', (i) => ({ collection: 'i', id: `${i}`, created_at: PAST })),
  ],
  'imported activities': [
    100,
    imported('activities', (i) => ({ feed: `old:${i}`, activity: { ...ACTIVITY, time: PAST } })),
  ],
  'imported follows': [
    2_500,
    imported('follows', (i) => ({ feed_id: `old:${i}`, target_id: 'old:star', created_at: PAST })),
  ],
  'imported reactions': [
    1_000,
    imported('reactions', (i) => like({ id: `i${i}`, created_at: PAST })),
  ],
  'imported marks': [
    1_000,
    imported('marks', (i) => ({ feed: `old:${i}`, is_seen: true, until: PAST })),
  ],
}

for (const [name, [limit, make]] of Object.entries(REQUESTS)) {
  test(`${name}: ${limit}`, async () => {
    await api.ok(...make(limit))
    const status = name === 'bytes of a body' ? 413 : 400
    await api.fails(status, new RegExp(`\\b${limit}\\b`), ...make(limit + 1))
  })
}

test('a body has up to 500 levels', async () => {
  await api.fails(400, /must be an object/, ADD, nested(500))
  await api.fails(400, /nested deeper than 500 levels/, ADD, nested(501))
})

test("a user's request has up to 200 references to activities", async () => {
  const ids: string[] = []
  for (const count of [100, 100, 1]) {
    const activities = times(count, () => ACTIVITY)
    const added = await api.ok('POST feed/user/many/', { activities })
    ids.push(...added.activities.map(({ id }: Json) => `SA:${id}`))
  }
  const [eve, line] = [api.as('eve'), 'POST feed/user/eve/']
  const activity = { ...ACTIVITY, actor: 'SU:eve' }
  await eve.ok(line, { ...activity, others: ids.slice(1) })
  await eve.fails(400, /references.*201, the limit is 200/, line, { ...activity, others: ids })
})

test('a result resolves 200 references', async () => {
  const id = await post('user/refs', { actor: 'ann', users: times(201, (i) => `SU:r${i}`) })
  const { users } = await enriched(id)
  assert.deepEqual([users[199].error, users[200]], ['ReferenceNotFound', 'SU:r200'])
})

test('a result resolves three levels of activities', async () => {
  const ids = [await post('user/levels')]
  for (let i = 0; i < 3; i++) ids.unshift(await post('user/levels', { object: `SA:${ids[0]}` }))
  const third = (await enriched(ids[0]!)).object.object
  assert.deepEqual([third.id, third.object], [ids[2], `SA:${ids[3]}`])
})

test('an activity has 100 kinds of reactions, and a result includes 2,000 reactions', async () => {
  const id = await post('user/kinds')
  const reaction = (i: number) => like({ activity_id: id, kind: `k${i % 100}`, id: `k${i}` })
  await importReactions(times(2_001, (i) => ({ ...reaction(i), created_at: PAST })))
  await api.fails(400, /kinds.*100/, 'POST reaction/', like({ activity_id: id, kind: 'further' }))
  const result = await enriched(
    id,
    'withRecentReactions=true&recentReactionsLimit=25&withReactionCounts=true',
  )
  const counts: number[] = Object.values(result.reaction_counts)
  assert.deepEqual(
    [Object.values(result.latest_reactions).flat().length, counts.reduce((a, b) => a + b)],
    [2_000, 2_001],
  )
})

test('lists of reactions have their stated lengths', async () => {
  const id = await post('user/lists')
  const common = { user_id: 'ann', kind: 'like', created_at: PAST }
  await importReactions([
    ...times(26, (i) => ({ ...common, id: `top${i}`, activity_id: id })),
    ...times(11, (i) => ({ ...common, id: `child${i}`, parent: 'top0' })),
  ])
  const listed = async (query: string) =>
    (await api.ok(`GET reaction/activity_id/${id}/?${query}`)).results.length
  assert.deepEqual(await Promise.all(['', 'limit=25', 'limit=26'].map(listed)), [10, 25, 25])
  const result = await enriched(id, 'withRecentReactions=true&withOwnReactions=true&user_id=ann')
  assert.deepEqual([result.latest_reactions.like.length, result.own_reactions.like.length], [5, 5])
  assert.equal((await api.ok('GET reaction/top0/')).latest_children.like.length, 10)
})

test('a page has 25 activities or follows by default', async () => {
  await api.ok('POST feed/user/page/', { activities: times(26, () => ACTIVITY) })
  await api.ok(
    'POST follow_many/',
    times(26, (i) => ({ source: `fan:${i}`, target: 'user:page' })),
  )
  for (const path of ['user/page/', 'user/page/followers/'])
    assert.equal((await api.ok(`GET feed/${path}`)).results.length, 25, path)
})

const flood = (count: number, actor: string) =>
  api.ok('POST feed/user/flood/', { activities: times(count, () => ({ ...ACTIVITY, actor })) })

const withoutSpam = () => api.read('user/flood/?discard_actors=spam', 'actor')

test('a flat page ends after 1,000 discarded activities', async () => {
  await flood(1, 'ann')
  for (const count of [...times(9, () => 100), 99]) await flood(count, 'spam')
  assert.deepEqual(await withoutSpam(), ['ann'])
  await flood(1, 'spam')
  assert.deepEqual(await withoutSpam(), [])
})

test('an export has up to a million reactions', async (t) => {
  // The store pretends that the user has this many.
  let left = 0
  const prefix = listPrefix(allBy('busy'))
  const range = Reflect.get(ReadCache.prototype, 'range')
  t.mock.method(ReadCache.prototype, 'range', async function (this: ReadCache, wanted: Range) {
    if (!wanted.after.startsWith(prefix)) return range.call(this, wanted)
    return times(Math.min(left, wanted.limit), () => [`${prefix}${left--}`, 'id like'])
  })
  const EXPORT = 'GET data_privacy/export_ids/busy/'
  left = 1_000_000
  assert.equal((await api.ok(EXPORT)).export.reaction_count, 1_000_000)
  left = 1_000_001
  await api.fails(400, /too many reactions to export, the limit is 1000000/, EXPORT)
})

test('an aggregate is removed 1,000 activities at a time', async (t) => {
  for (const count of [...times(10, () => 100), 1])
    await api.ok('POST feed/news/ann/', { activities: times(count, () => ACTIVITY) })
  const [id] = await api.read('news/ann/', 'id')
  const submit = t.mock.method(Queue.prototype, 'submit')
  await api.ok(`DELETE feed/news/ann/${id}/`)
  assert.deepEqual(
    submit.mock.calls.map((call) => call.arguments[0].length),
    [1_000, 1],
  )
})
