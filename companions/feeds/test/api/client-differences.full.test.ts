// Requests in the forms that Stream's Java, Ruby, PHP and .NET clients send. The clients themselves do not run here.

import assert from 'node:assert/strict'
import { createHash, createHmac } from 'node:crypto'
import { test } from 'node:test'

import { createLogger } from '@tsq/daemon'
import { until } from '@tsq/testing'

import { MAX_DISCARDED } from '../../src/http/feeds/discarding.ts'
import { ACTIVITY, Api, type Json, SERVER_TOKEN, startWithSecret } from '../support/api.ts'

const logged: string[] = []
const logger = createLogger({ destination: { write: (line) => void logged.push(line) } })
const groups = [
  {
    name: 'news',
    type: 'aggregated',
    aggregation: '{{ feed.id }} {% if actor == feed.user_id %}own{% else %}other{% endif %}',
  },
  { name: 'ranked', ranking: { best: { score: 'n' } } },
  { name: 'typo', type: 'aggregated', aggregation: '{{ actor.id }}' },
]
const service = await startWithSecret({ groups }, logger)
const api = new Api(service.url)
const dotNet = new Api(service.url, SERVER_TOKEN, { 'x-stream-client': 'stream-net-7.4.0' })

async function like(activity: string, user: string, fields = {}): Promise<string> {
  const body = { kind: 'like', activity_id: activity, user_id: user, ...fields }
  return (await api.ok('POST reaction/', body)).id
}

const usersOf = (reactions: Json[]): string[] => reactions.map((one) => one.user_id)

/** Adds one activity for each actor, oldest first. Its `object` and `n` are its index. */
async function addBy(feed: string, actors: readonly string[]): Promise<void> {
  const all = actors.map((actor, n) => ({ actor, verb: 'post', object: String(n), n }))
  for (let at = 0; at < all.length; at += 100) {
    await api.ok(`POST feed/${feed}/`, { activities: all.slice(at, at + 100) })
  }
}

/** The objects on each page, following `next`. */
async function pagesOf(path: string): Promise<string[][]> {
  const pages: string[][] = []
  for (let next = path; next !== '';) {
    const page = await api.ok(`GET ${next}`)
    pages.push(page.results.map((one: Json) => one.object))
    next = page.next
  }
  return pages
}

test('parameters work in snake_case, also on the next page', async () => {
  const { id } = await api.ok('POST feed/user/snake/', ACTIVITY)
  await api.ok('POST feed/user/snake/', ACTIVITY)
  const parent = await like(id, 'ann')
  await like(id, 'bob')
  await like(id, 'ann', { kind: 'share' })
  await like(id, 'ann', { parent })
  const options = [
    'with_reaction_counts=true&with_recent_reactions=true&recent_reactions_limit=1',
    'with_own_reactions=true&with_own_children=true&reaction_kinds_filter=like&user_id=ann',
  ].join('&')
  const { next } = await api.ok(`GET enrich/feed/user/snake/?limit=1&${options}`)
  const [activity] = (await api.ok(`GET ${next}`)).results
  assert.deepEqual(activity.reaction_counts, { like: 2 })
  assert.deepEqual(usersOf(activity.latest_reactions.like), ['bob'])
  assert.deepEqual(usersOf(activity.own_reactions.like), ['ann'])
  assert.deepEqual(usersOf(activity.own_reactions.like[0].own_children.like), ['ann'])
  await api.fails(400, /^with_own_reactions must be/, 'GET feed/user/snake/?with_own_reactions=2')
  await api.fails(400, /unsupported parameter/, 'GET feed/user/snake/?withownreactions=1')
})

test('of two spellings that disagree, a true flag or the documented name wins', async () => {
  const { id } = await api.ok('POST feed/user/both/', ACTIVITY)
  await like(id, 'ann')
  await like(id, 'bob')
  const query = 'ownReactions=true&withOwnReactions=false&withUserId=bob&user_id=ann'
  const response = await api.fetch(`GET feed/user/both/?${query}`)
  const { results }: Json = await response.json()
  assert.deepEqual(usersOf(results[0].own_reactions.like), ['ann'])
  assert.equal(response.headers.get('warning'), '299 - "no effect on this request: withUserId"')
  await api.fails(400, /keep_history is given in two spellings/, 'POST unfollow_many/', [
    { source: 'timeline:a', target: 'user:b', keep_history: true, keepHistory: false },
  ])
})

test("follow_many refuses a copy limit that is too large with Stream's text", async () => {
  const follows = [{ source: 'timeline:limit', target: 'user:limit' }]
  await api.ok('POST follow_many/?activity_copy_limit=1000', follows)
  const text = /^activity_copy_limit must be a non-negative number not greater than 1000$/
  await api.fails(400, text, 'POST follow_many/?activity_copy_limit=1001', follows)
})

test('keepHistory may be "YES" or "NO"', async () => {
  await api.ok('POST feed/user/kept/', ACTIVITY)
  const pairs = ['YES', 'NO'].map((word) => ({ source: `timeline:${word}`, target: 'user:kept' }))
  await api.ok('POST follow_many/', pairs)
  await api.ok('POST unfollow_many/', [
    { ...pairs[0], keepHistory: 'YES' },
    { ...pairs[1], keepHistory: 'NO' },
  ])
  assert.deepEqual(
    [await api.read('timeline/YES/'), await api.read('timeline/NO/')],
    [['post:1'], []],
  )
  for (const keepHistory of ['MAYBE', [true]]) {
    await api.fails(400, /must be true or false/, 'POST unfollow_many/', [
      { ...pairs[0], keepHistory },
    ])
  }
})

test('a path without its final slash is served, not redirected', async () => {
  const { id } = await api.ok('POST feed/user/slash', ACTIVITY)
  await like(id, 'ann', { id: 'slash' })
  const paths = [
    `reaction/activity_id/${id}/like`,
    `reaction/activity_id/${id}`,
    'reaction/slash',
    'reaction/get_many?ids=slash',
    'stats/follow?followers=user:slash',
    'feed/user/slash/follows',
    'data_privacy/export_ids/ann',
  ]
  for (const path of paths) {
    const response = await api.fetch(`GET ${path}`)
    const { duration: _, ...fields }: Json = await response.json()
    assert.equal(response.redirected, false, path)
    assert.deepEqual(fields, await api.ok(`GET ${path.replace(/\?|$/, '/$&')}`), path)
  }
})

test("Java's privacy deletions delete activities and soft-delete reactions", async () => {
  const { id } = await api.ok('POST feed/user/private/', ACTIVITY)
  const ids = [await like(id, 'ann'), await like(id, 'bob')]
  const listed = async (): Promise<string[]> =>
    usersOf((await api.ok(`GET reaction/activity_id/${id}/`)).results)
  const soft = { ids: [ids[0], ids[0], 'unknown'], soft_delete: true }
  const softDelete = async (): Promise<string[]> => {
    await api.ok('POST data_privacy/delete_reactions/', soft)
    const reaction = await api.ok(`GET reaction/${ids[0]}/`)
    return [reaction.deleted_at, reaction.updated_at]
  }
  const times = await softDelete()
  assert.deepEqual([await softDelete(), await softDelete()], [times, times])
  assert.deepEqual(await listed(), ['bob'])
  const [counted] = await api.read('user/private/?withReactionCounts=1', 'reaction_counts')
  assert.deepEqual(counted, { like: 1 })
  await api.ok(`PUT reaction/${ids[0]}/restore/`)
  assert.deepEqual(await listed(), ['bob', 'ann'])
  assert.notDeepEqual(await softDelete(), times)
  await api.ok('POST data_privacy/delete_reactions/', { ids, soft_delete: false })
  await api.fails(404, /does not exist/, `GET reaction/${ids[0]}/`)

  await api.ok('POST data_privacy/delete_activities/', {
    activities: [{ id, removeFromFeeds: ['user:private'] }],
  })
  assert.deepEqual(await api.read('user/private/?discard_deleted_activities=true'), [])
})

test('a refused privacy deletion is logged, because Java ignores the response', async () => {
  const body = { activities: [{ id: 'typo' }] }
  await api.fails(400, /invalid activity id/, 'POST data_privacy/delete_activities/', body)
  assert.match(
    logged.join(''),
    /refused POST data_privacy\/delete_activities\/: activities\[0\]: invalid/,
  )
})

const ownReactions = async (reader: Api, query = ''): Promise<Json> =>
  (await reader.read(`user/own/?withOwnReactions=true${query}`, 'own_reactions'))[0]

test("a server that names no reader gets everyone's reactions as its own", async () => {
  const { id } = await api.ok('POST feed/user/own/', ACTIVITY)
  await like(id, 'bob', { parent: await like(id, 'ann') })
  await like(id, 'bob')
  assert.deepEqual(usersOf((await ownReactions(api)).like), ['bob', 'ann'])
  assert.deepEqual(await ownReactions(api.as('cem')), {})
  assert.deepEqual(usersOf((await ownReactions(api, '&filter_user_id=ann')).like), ['ann'])
  const { results } = await api.ok(`GET reaction/activity_id/${id}/?withOwnChildren=true`)
  assert.deepEqual(usersOf(results[1].own_children.like), ['bob'])
})

test('a conflict has code 22', async () => {
  await api.ok('POST user/', { id: 'twice' })
  const error: Json = await (await api.fetch('POST user/', { id: 'twice' })).json()
  assert.deepEqual([error.status_code, error.code], [409, 22])
})

test('an object that is a JSON object is stored as text', async () => {
  await api.ok(
    'POST feed/user/json/',
    '{"actor":"a","verb":"v","object":{"id":12345678901234567890}}',
  )
  assert.deepEqual(await api.read('user/json/'), ['{"id":12345678901234567890}'])
})

test('only the response to a write has the extra data of a reaction', async () => {
  const { id } = await api.ok('POST feed/user/extra/', ACTIVITY)
  const content = { target_feeds: ['notification:ann'], target_feeds_extra_data: { n: 1 } }
  const body = { kind: 'like', activity_id: id, user_id: 'bob', ...content }
  const added = await api.ok('POST reaction/', body)
  const updated = await api.ok(`PUT reaction/${added.id}/`, content)
  const read = await api.ok(`GET reaction/${added.id}/`)
  assert.deepEqual(
    [added, updated, read].map((one) => one.target_feeds_extra_data),
    [{ n: 1 }, { n: 1 }, undefined],
  )
})

test('targets change by activity id, and beside an empty new_targets', async () => {
  const { id } = await api.ok('POST feed/user/sender/', { ...ACTIVITY, to: ['user:old'] })
  const request = 'POST feed_targets/user/sender/activity_to_targets/'
  const lists = { added_targets: ['user:new'], removed_targets: [], new_targets: [] }
  assert.deepEqual((await api.ok(request, { id, ...lists })).activity.to, ['user:old', 'user:new'])
  assert.deepEqual(await api.read('user/new/', 'id'), [id])
  await api.fails(400, /cannot be combined/, request, { id, ...lists, new_targets: ['user:x'] })
  const { results, ...first } = await api.ok(request, [{ id, ...lists, added_targets: [] }])
  assert.deepEqual(results, [first])
  assert.deepEqual(first.removed, ['user:old', 'user:new'])
  assert.deepEqual([await api.read('user/new/'), await api.read('user/old/')], [[], []])
})

test('an update of an entry may name its owner, but a user cannot name another', async () => {
  await api.ok('POST collections/food/', { id: 'pie', data: { n: 1 } })
  const [request, data] = ['PUT collections/food/pie/', { n: 2 }]
  await api.as('ann').fails(403, /permission/, request, { data, user_id: 'ann' })
  await api.ok(request, { data, user_id: 'ann' })
  await api.as('ann').ok(request, { data, user_id: 'ann' })
  await api.as('ann').fails(403, /permission/, request, { data, user_id: 'bob' })
})

test("PHP's target tokens, meta/ and empty arrays", async () => {
  const key = createHash('sha1').update('secret').digest()
  const token = createHmac('sha1', key).update('userphp').digest('base64url')
  const { id, to } = await api.ok('POST feed/user/a/', {
    ...ACTIVITY,
    n: 1,
    to: [`user:php ${token}`],
  })
  assert.deepEqual(to, ['user:php'])
  await api.fails(400, /invalid feed id/, 'POST feed/user/a/', { ...ACTIVITY, to: ['user:a user'] })

  await api.ok('POST meta/', { data: { food: [{ id: 'soup', hot: true }] } })
  const { response } = await api.ok('GET meta/?foreign_ids=food:soup')
  assert.deepEqual(response.data[0].data, { id: 'soup', hot: true })

  assert.equal((await api.ok('POST activity/', { id, set: [], unset: ['n'] })).n, undefined)
  assert.deepEqual((await api.ok('POST user/', { id: 'php', data: [] })).data, {})
  assert.deepEqual((await api.ok('PUT user/php/', [])).data, {})
  await api.fails(400, /must be an object/, 'PUT user/php/', { data: [1] })
})

test("PHP's HTTP signature authorizes the request that it was made for", async () => {
  const date = new Date().toUTCString()
  const signature = createHmac('sha256', 'secret')
    .update(`(request-target): post /api/v1.0/follow_many/?api_key=key\ndate: ${date}`)
    .digest('base64')
  const header = `Signature keyId="key",algorithm="hmac-sha256",headers="(request-target) date",signature="${signature}"`
  const php = new Api(service.url, header, { date })
  const follows = [{ source: 'timeline:signed', target: 'user:signed' }]
  await php.ok('POST follow_many/', follows)
  await php.fails(401, /invalid signature/, 'POST unfollow_many/', follows)
  assert.equal((await api.ok('GET feed/user/signed/followers/')).results.length, 1)
})

test('.NET gets 201 for an update, and its extra fields are understood', async () => {
  const { id } = await api.ok('POST feed/user/net/', ACTIVITY)
  await like(id, 'ann', { id: 'net' })
  const update = { id: 'net', data: { n: 1 } }
  assert.equal((await dotNet.fetch('PUT reaction/net/', update)).status, 201)
  assert.equal((await api.fetch('PUT reaction/net/', update)).status, 200)
  await api.fails(400, /cannot be changed/, 'PUT reaction/net/', { id: 'other' })

  const user = await api.ok('POST user/', { id: 'net' })
  await dotNet.ok('POST users/', { users: [{ ...user, data: { n: 2 } }], override_existing: true })
  assert.deepEqual((await api.ok('GET user/net/')).data, { n: 2 })

  const response = await dotNet.fetch(`GET enrich/activities/?ids=${id}&offset=0&limit=20`)
  assert.equal(((await response.json()) as Json).results[0].id, id)
  assert.equal(response.headers.get('warning'), '299 - "no effect on this request: limit offset"')
})

test('discard_actors leaves actors out of flat, ranked and aggregated feeds', async () => {
  const actors = ['ann', 'b,b', 'cem', 'ann', 'b,b', 'ann']
  await Promise.all(['user/mixed', 'ranked/mixed', 'news/mixed'].map((feed) => addBy(feed, actors)))
  const query = `limit=2&discard_actors=${encodeURIComponent('b,b;cem')}&discard_actors_sep=;`
  assert.deepEqual(await pagesOf(`feed/user/mixed/?${query}`), [['5', '3'], ['0']])
  assert.deepEqual(await api.read(`user/mixed/?${query}&offset=1`), ['3', '0'])
  assert.deepEqual(await api.read('user/mixed/?discard_actors=ann,cem'), ['4', '1'])
  assert.deepEqual(await pagesOf(`feed/ranked/mixed/?ranking=best&${query}`), [['5'], ['3'], ['0']])
  const [group] = (await api.ok(`GET feed/news/mixed/?${query}`)).results
  assert.deepEqual([group.activity_count, group.actor_count, group.activities.length], [3, 1, 3])
})

test('after many discarded activities a page ends early, and next continues from there', async () => {
  await addBy('user/flood', ['ann', 'ann', ...Array<string>(MAX_DISCARDED).fill('spam')])
  assert.deepEqual(await pagesOf('feed/user/flood/?discard_actors=spam&offset=1'), [[], ['0']])
})

test('each follower aggregates by its own feed', async () => {
  await api.ok('POST follow_many/', [
    { source: 'news:ann', target: 'user:shared' },
    { source: 'news:bob', target: 'user:shared' },
  ])
  await addBy('user/shared', ['ann'])
  const keys = async (): Promise<string[]> => [
    ...(await api.read('news/ann/', 'group')),
    ...(await api.read('news/bob/', 'group')),
  ]
  await until('the fan-out', async () => (await keys()).length === 2)
  assert.deepEqual(await keys(), ['news:ann own', 'news:bob other'])
})

test('an aggregation variable without a value is reported at the start', () => {
  assert.match(logged.join(''), /CONFIG: group typo: aggregation: actor\.id is always empty/)
})
