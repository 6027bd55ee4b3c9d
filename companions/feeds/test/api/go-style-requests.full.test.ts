// Requests in the form that version 8.9 of Stream's Go client sends, and the types that it needs to decode the
// responses. The client itself does not run here.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ACTIVITY, Api, type Json, sign, startWithSecret } from '../support/api.ts'

const service = await startWithSecret({
  permissions: 'stream',
  groups: [
    { name: 'notification', type: 'notification', aggregation: '{{ object }}' },
    {
      name: 'ranked',
      ranking: { best: { score: 'n * external.sign', defaults: { external: { sign: 1n } } } },
    },
  ],
})
/** The parameters that the client takes from `next`, among those used here. */
const KEPT_FOR_FEEDS = ['limit', 'offset', 'id_lt', 'ranking', 'withReactionCounts', 'user_id']
const KEPT_FOR_REACTIONS = ['limit', 'id_lt', 'id_gt']
const WITHOUT_ZONE = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}$/
const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/

/** Each request has a token for just its resource, action and feed. */
function go(resource: string, action = '*', feed = '*'): Api {
  return new Api(service.url, sign({ resource, action, feed_id: feed.replace('/', '') }), {
    'stream-auth-type': 'jwt',
    'x-stream-client': 'stream-go2-client-v8.9.0',
  })
}

/** Go omits the trailing zeros of a fraction. */
const named = (feed: string, n: number): object => ({
  foreign_id: `${feed.replace('/', ':')}:${n}`,
  time: `2026-07-01T12:00:0${n}${n % 2 === 0 ? '' : '.5'}`,
})

/** Adds the objects 0 to 6, and returns their ids. */
async function addSeven(feed: string): Promise<string[]> {
  const activities = Array.from({ length: 7 }, (_, n) => ({
    ...ACTIVITY,
    ...named(feed, n),
    object: String(n),
    n,
  }))
  const added = await go('feed', 'write', feed).ok(`POST feed/${feed}/`, { activities })
  return added.activities.map(({ id }: Json) => id)
}

/** Reads all pages. `between` runs after the first. */
async function pages(api: Api, first: string, between?: () => Promise<unknown>): Promise<Json[]> {
  const { results, next } = await api.ok(`GET ${first}`)
  if (next === '') return results
  await between?.()
  const [, query, ...more] = next.split('?')
  assert.deepEqual(more, [])
  const kept = first.startsWith('reaction/') ? KEPT_FOR_REACTIONS : KEPT_FOR_FEEDS
  const rebuilt = new URLSearchParams(
    [...new URLSearchParams(query)].filter(([name]) => kept.includes(name)),
  )
  return [...results, ...(await pages(api, `${first.split('?')[0]}?${rebuilt.toString()}`))]
}

const joined = (results: Json[], field = 'object'): string =>
  results.map((one) => one[field]).join('')

test('later pages of a flat feed keep their bound and enrichment', async () => {
  const ids = await addSeven('user/flat')
  const reader = go('feed', 'read', 'user/flat')
  assert.equal(joined(await pages(reader, `feed/user/flat/?limit=2&id_gt=${ids[1]}`)), '65432')
  const enriched = await pages(
    reader,
    `enrich/feed/user/flat/?limit=2&id_gte=${ids[3]}&withReactionCounts=true`,
  )
  assert.equal(joined(enriched), '6543')
  assert.deepEqual(
    [enriched[3].time, enriched[3].reaction_counts],
    ['2026-07-01T12:00:03.500000', {}],
  )
  for (const packed of ['cut', Buffer.from('{"id_gt":1}').toString('base64url')]) {
    await reader.fails(400, /invalid id_lt/, `GET feed/user/flat/?id_lt=${ids[1]}:${packed}`)
  }
})

test('later ranked pages keep their variables and their order', async () => {
  await addSeven('ranked/a')
  const variables = encodeURIComponent('{"sign":-1}')
  const results = await pages(
    go('feed', 'read', 'ranked/a'),
    `feed/ranked/a/?limit=3&ranking=best&ranking_vars=${variables}&withScoreVars=true`,
    () => go('feed', 'write', 'ranked/a').ok('POST feed/ranked/a/', { ...ACTIVITY, n: -1 }),
  )
  assert.equal(joined(results), '0123456')
  assert.deepEqual([results[6].score, results[6].score_vars], [-6, { n: 6, 'external.sign': -1 }])
})

test('a page of notifications continues after its last aggregate has moved or gone', async () => {
  const feed = 'notification/a'
  const ids = await addSeven(feed)
  const read = (between: () => Promise<unknown>): Promise<Json[]> =>
    pages(go('feed', 'read', feed), `feed/${feed}/?limit=3&mark_seen=true`, between)
  const moved = await read(() =>
    go('feed', 'write', feed).ok(`POST feed/${feed}/`, { ...ACTIVITY, object: '4' }),
  )
  assert.equal(joined(moved, 'group'), '6543210')
  const gone = await read(() => go('feed', 'delete', feed).ok(`DELETE feed/${feed}/${ids[5]}/`))
  assert.equal(joined(gone, 'group'), '4653210')
  const [
    { activity_count: count, actor_count: actors, is_seen: isSeen, is_read: isRead, ...times },
  ] = gone
  assert.deepEqual([count, actors, isSeen, isRead], [2, 1, false, false])
  for (const time of [times.created_at, times.updated_at]) assert.match(time, WITHOUT_ZONE)
})

test('reactions take empty strings and nulls, are paged within bounds, and have times with a zone', async () => {
  const [id] = await addSeven('user/liked')
  const api = go('reactions')
  for (const name of 'abcdef')
    await api.ok('POST reaction/', { id: name, kind: 'like', activity_id: id, user_id: 'bob' })
  const list = `reaction/activity_id/${id}/like/?limit=2`
  assert.equal(joined(await pages(api, `${list}&id_gte=a&id_lte=e`), 'id'), 'abcde')
  const child = await api.ok('POST reaction/', {
    kind: 'reply',
    activity_id: '',
    user_id: 'ann',
    parent: 'a',
  })
  assert.deepEqual([child.activity_id, child.user.id], [id, 'ann'])
  const updated = await api.ok('PUT reaction/a/', { data: null, target_feeds: null })
  assert.deepEqual([updated.data, updated.children_counts], [{}, { reply: 1 }])
  await api.ok('DELETE reaction/a/?soft=true&user_id=bob')
  const [deleted] = (await api.ok('GET reaction/get_many/?ids=a&include_deleted=true')).reactions
  for (const field of ['created_at', 'updated_at', 'deleted_at'])
    assert.match(deleted[field], RFC_3339)
  assert.equal((await api.ok('PUT reaction/a/restore/')).deleted_at, undefined)
})

test('follows, removals, updates, users and collections accept the claims and bodies of the client', async () => {
  const [id] = await addSeven('user/rest')
  await go('follower', 'write', 'timeline/a').ok('POST feed/timeline/a/follows/', {
    target: 'user:rest',
    activity_copy_limit: 300,
  })
  const stats = await go('follower', 'read').ok(
    'GET stats/follow/?followers=user:rest&following=user:rest',
  )
  assert.deepEqual(stats.results, {
    followers: { feed: 'user:rest', count: 1 },
    following: { feed: 'user:rest', count: 0 },
  })
  await go('follower', 'delete', 'timeline/a').ok(
    'DELETE feed/timeline/a/follows/user:rest/?keep_history=1',
  )
  const remove = `DELETE feed/user/rest/${id}/?user_id=moderator`
  assert.deepEqual(await go('feed', 'delete', 'user/rest').ok(remove), { removed: id })
  assert.equal(joined(await pages(go('feed', 'read', 'user/rest'), 'feed/user/rest/')), '654321')
  const changed = await go('activities', 'write').ok('POST activity/', {
    ...named('user/rest', 1),
    set: { n: 9 },
  })
  // The client panics if `to` is null.
  assert.deepEqual([changed.n, 'to' in changed], [9, false])
  const sent = await go('feed_targets', 'write', 'user/rest').ok(
    'POST feed_targets/user/rest/activity_to_targets/',
    { ...named('user/rest', 1), added_targets: ['inbox:a'] },
  )
  assert.deepEqual([sent.added, sent.removed, sent.activity.to], [['inbox:a'], [], ['inbox:a']])
  assert.deepEqual((await go('users').ok('POST user/?get_or_create=false', { id: 'go' })).data, {})
  const entry = await go('collections').ok('POST collections/c/', { id: '', data: { n: 1 } })
  assert.match(entry.id, /^[\da-f-]{36}$/)
})
