import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ACTIVITY, Api, type Json, startWithSecret } from '../support/api.ts'

const service = await startWithSecret({
  permissions: 'stream',
  groups: [
    {
      name: 'ranked',
      ranking: { liked: { score: 'reaction_counts.like + 10 * pinned', defaults: { pinned: 0 } } },
    },
  ],
})
const api = new Api(service.url)
const [ann, bob] = [api.as('ann'), api.as('bob')]
const idsOf = (list: Json[]): string[] => list.map(({ id }) => id)

async function post(feed: string, more = {}): Promise<string> {
  return (await api.ok(`POST feed/${feed}/`, { ...ACTIVITY, ...more })).id
}

async function enriched(id: string, query = '', reader = api): Promise<Json> {
  return (await reader.ok(`GET enrich/activities/?ids=${id}&${query}`)).results[0]
}

test('a user is created once, changed by its owner, and deleted', async () => {
  const carl = api.as('carl')
  const attempts = await Promise.all(
    [1, 2, 3, 4].map((n) => carl.fetch('POST user/', { id: 'carl', data: { n } })),
  )
  assert.deepEqual(
    attempts.map(({ status }) => status).toSorted((a, b) => a - b),
    [201, 409, 409, 409],
  )
  const user = await carl.ok('POST user/?get_or_create=True', { id: 'carl', data: { n: 0 } })
  assert.equal(user.data.n, attempts.findIndex(({ ok }) => ok) + 1)
  await bob.fails(403, /user carl/, 'PUT user/carl/', { data: {} })
  await carl.fails(400, /must be an object/, 'PUT user/carl/', { data: 'text' })
  await carl.fails(400, /limit is 10240/, 'PUT user/carl/', { data: { text: 'x'.repeat(10_240) } })
  const changed = await carl.ok('PUT user/carl/', { data: { name: 'Carl' } })
  assert.ok(changed.created_at === user.created_at && changed.updated_at > user.updated_at)
  await carl.ok('POST feed/timeline/carl/follows/', { target: 'user:ann' })
  await carl.ok('POST feed/other/carl/follows/', { target: 'user:ann' })
  assert.deepEqual(await bob.ok('GET user/carl/?with_follow_counts=true'), {
    ...changed,
    followers_count: 0,
    following_count: 1,
  })
  await carl.ok('DELETE user/carl/')
  await bob.fails(404, /does not exist/, 'GET user/carl/')
})

test('users and collection entries are written, read and deleted in batches', async () => {
  const add = async (n: number, ids: string[], override: boolean): Promise<string[]> =>
    idsOf(
      (await api.ok('POST users/', { users: ids.map((id) => ({ id, data: { n } })), override }))
        .created_users,
    )
  assert.deepEqual(
    [await add(1, ['u1'], false), await add(2, ['u1', 'u2'], false), await add(3, ['u2'], true)],
    [['u1'], ['u2'], ['u2']],
  )
  assert.deepEqual(
    (await api.ok('GET users/?ids=u1,u2,u3')).users.map((one: Json) => one.data.n),
    [1, 3],
  )
  assert.deepEqual(await api.ok('DELETE users/?ids=u1,u3'), { deleted_user_ids: ['u1'] })

  await ann.ok('POST collections/food/', { id: 'a:1', data: { n: 1 } })
  await bob.fails(409, /already exists/, 'POST collections/food/', { id: 'a:1', data: { n: 1 } })
  await bob.fails(403, /entry food:a:1/, 'DELETE collections/food/a:1/')
  await api.ok('POST collections/', {
    data: {
      food: [
        { id: 'a:1', n: 2 },
        { id: 7, n: 3 },
      ],
    },
  })
  const select = async (): Promise<unknown> =>
    (await api.ok('GET collections/?foreign_ids=food:a:1,food:7')).response.data.map(
      (one: Json) => [one.id, one.data.n],
    )
  assert.deepEqual(await select(), [
    ['a:1', 2],
    ['7', 3],
  ])
  await ann.ok('PUT collections/food/a:1/', { data: { n: 4 } })
  await ann.fails(403, /entry food:7/, 'PUT collections/food/7/', { data: { n: 4 } })
  await api.ok('DELETE collections/?collection_name=food&ids=7')
  assert.deepEqual(await select(), [['a:1', 4]])
})

test('enrichment follows every change of what it refers to', async () => {
  const id = await post('user/refs', {
    actor: 'SU:dora',
    object: 'SO:books:1',
    list: [{ of: 'SU:dora' }],
  })
  const repost = await post('user/refs', { object: `SA:${id}` })
  const missing = {
    error: 'ReferenceNotFound',
    reference: 'SU:dora',
    reference_type: 'user',
    id: 'dora',
  }
  assert.deepEqual((await enriched(repost)).object.actor, missing)
  await api.ok('POST user/', { id: 'dora', data: { name: 'Dora' } })
  await api.ok('POST collections/books/', '{"id":"1","data":{"isbn":97800000000000000001}}')
  await api.ok('PUT user/dora/', { data: { name: 'Dorothea' } })
  const { actor, list } = (await enriched(repost)).object
  assert.deepEqual([actor.data.name, list[0].of], ['Dorothea', actor])
  assert.match(
    await (await api.fetch('GET enrich/feed/user/refs/')).text(),
    /"isbn":97800000000000000001/,
  )
  assert.deepEqual(await api.read('user/refs/'), [`SA:${id}`, 'SO:books:1'])

  await api.ok('POST activity/', { id, set: { self: `SA:${id}` } })
  assert.equal((await enriched(id)).self.self.self, `SA:${id}`)
})

test('counts are exact after parallel reactions, whatever their kind is called', async () => {
  const id = await post('user/counts')
  const counts = async (): Promise<unknown> =>
    Object.entries((await enriched(id, 'withReactionCounts=true')).reaction_counts)
  assert.deepEqual(await counts(), [])
  const likes = await Promise.all(
    Array.from({ length: 100 }, () => bob.ok('POST reaction/', { kind: 'like', activity_id: id })),
  )
  for (const kind of ['__proto__', '👍 /'])
    await ann.ok('POST reaction/', { kind, activity_id: id })
  assert.deepEqual(await counts(), [
    ['like', 100],
    ['__proto__', 1],
    ['👍 /', 1],
  ])
  const { own_reactions: own, latest_reactions: latest } = await enriched(
    id,
    'withOwnReactions=true&withRecentReactions=true&reactionKindsFilter[]=like',
    ann,
  )
  assert.deepEqual([own, Object.keys(latest), latest.like.length], [{}, ['like'], 5])
  const bobs = async (): Promise<number | undefined> =>
    (await enriched(id, 'withOwnReactions=true', bob)).own_reactions.like?.length
  assert.equal(await bobs(), 5)
  await Promise.all(likes.map((like) => bob.ok(`DELETE reaction/${like.id}/`)))
  assert.equal(await bobs(), undefined)
  assert.deepEqual(await counts(), [
    ['like', 0],
    ['__proto__', 1],
    ['👍 /', 1],
  ])
})

test('reactions are paged by time in both directions, whatever their ids', async () => {
  const id = await post('user/pages')
  const ids = 'qazwsxedc'.split('')
  for (const one of ids)
    await (one < 'r' ? ann : bob).ok('POST reaction/', {
      id: one,
      kind: 'comment',
      activity_id: id,
    })
  const follow = async (url: string): Promise<string[]> => {
    const { results, next } = await api.ok(`GET ${url}`)
    return [...idsOf(results), ...(next === '' ? [] : await follow(next))]
  }
  const list = `reaction/activity_id/${id}/comment/?limit=3`
  assert.deepEqual(await follow(list), ids.toReversed())
  assert.deepEqual(await follow(`${list}&id_gte=a&id_lte=d`), ids.slice(1, -1))
  assert.deepEqual(await follow(`${list}&filter_user_id=bob`), 'xswz'.split(''))
  const { latest_reactions_extra: extra } = await enriched(id, 'withRecentReactions=true')
  assert.deepEqual(await follow(extra.comment.next), 'wzaq'.split(''))
  await bob.ok('DELETE reaction/w/')
  assert.deepEqual(await follow(`${list}&id_lt=w`), 'zaq'.split(''))
  assert.deepEqual(idsOf((await api.ok('GET reaction/get_many/?ids=q,w,e')).reactions), ['q', 'e'])
})

test('a reaction nests three levels deep, and belongs to its user', async () => {
  const id = await post('user/nested')
  let parent = await bob.ok('POST reaction/', { kind: 'comment', activity_id: id })
  const top = parent.id
  for (const _ of [2, 3])
    parent = await ann.ok('POST reaction/', { kind: 'reply', parent: parent.id })
  await ann.fails(400, /nested deeper than 3/, 'POST reaction/', {
    kind: 'reply',
    parent: parent.id,
  })
  const {
    latest_reactions: {
      comment: [comment],
    },
    reaction_counts: counts,
  } = await enriched(id, 'withRecentReactions=1&withOwnChildren=1&withReactionCounts=1', ann)
  assert.deepEqual([counts, comment.children_counts], [{ comment: 1 }, { reply: 1 }])
  assert.equal(comment.own_children.reply[0].latest_children.reply[0].id, parent.id)
  await ann.fails(403, /reaction/, `PUT reaction/${top}/`, { data: {} })
  await ann.fails(403, /reactions of bob/, 'POST reaction/', {
    kind: 'like',
    activity_id: id,
    user_id: 'bob',
  })
  await ann.fails(403, /timeline:bob/, 'POST reaction/', {
    kind: 'like',
    activity_id: id,
    target_feeds: ['timeline:bob'],
  })
  await ann.fails(400, /cannot set actor/, 'POST reaction/', {
    kind: 'like',
    activity_id: id,
    target_feeds_extra_data: { actor: 'SU:bob' },
  })
})

test('target feeds follow a reaction through updates, soft deletion and restoring', async () => {
  const body = {
    kind: 'like',
    activity_id: await post('user/targets'),
    target_feeds_extra_data: { n: 1 },
  }
  await api.ok('POST feed/timeline/fan/follows/', { target: 'user:bob' })
  const { id } = await bob.ok('POST reaction/', {
    ...body,
    target_feeds: ['user:bob', 'notification:a'],
  })
  const seen = (): Promise<unknown> =>
    Promise.all(
      ['timeline/fan/', 'notification/a/', 'notification/b/'].map((feed) => api.read(feed, 'n')),
    )
  assert.deepEqual(await seen(), [[1], [1], []])
  await bob.ok(`PUT reaction/${id}/`, {
    target_feeds: ['user:bob', 'notification:b'],
    target_feeds_extra_data: { n: 2 },
  })
  assert.deepEqual(await seen(), [[2], [], [2]])
  await bob.ok(`DELETE reaction/${id}/?soft=true`)
  assert.deepEqual(await seen(), [[], [], []])
  await bob.fails(404, /does not exist/, `GET reaction/${id}/`)
  assert.match((await api.ok(`GET reaction/${id}/`)).deleted_at, /Z$/)
  await bob.ok(`PUT reaction/${id}/restore/`)
  assert.deepEqual(await seen(), [[2], [], [2]])
})

test('a ranking reads reaction counts, and follows them', async () => {
  const [first, second] = [
    await post('ranked/r', { object: 'first' }),
    await post('ranked/r', { object: 'second' }),
  ]
  const like = (id: string): Promise<Json> =>
    bob.ok('POST reaction/', { kind: 'like', activity_id: id })
  const ranked = async (): Promise<unknown> =>
    (await api.ok('GET feed/ranked/r/?ranking=liked&withScoreVars=true')).results.map(
      (one: Json) => [one.object, one.score, one.score_vars['reaction_counts.like']],
    )
  const { id } = await like(first)
  assert.deepEqual(await ranked(), [
    ['first', 1, 1],
    ['second', 0, 0],
  ])
  await like(second)
  await bob.ok(`DELETE reaction/${id}/`)
  await api.ok('POST activity/', { id: second, set: { pinned: 1 } })
  assert.deepEqual(await ranked(), [
    ['second', 11, 1],
    ['first', 0, 0],
  ])
})

test("a user's activities and reactions can be exported and deleted everywhere", async () => {
  await api.ok('POST feed/timeline/reader/follows/', { target: 'team:p' })
  const posted = await post('user/eve', { actor: 'SU:eve', to: ['team:p'] })
  await api.ok('POST feed/add_to_many/', {
    activity: { ...ACTIVITY, actor: 'eve' },
    feeds: ['inbox:p'],
  })
  const [sent] = await api.read('inbox/p/', 'id')
  const eve = api.as('eve')
  for (const id of ['eve1', 'eve2'])
    await eve.ok('POST reaction/', { id, kind: 'like', activity_id: posted })
  await eve.ok('DELETE reaction/eve2/?soft=true')
  const exported = async (): Promise<unknown> =>
    (await api.ok('GET data_privacy/export_ids/eve')).export
  assert.deepEqual(await exported(), {
    user_id: 'eve',
    activity_count: 2,
    activity_ids: [posted, sent],
    reaction_count: 2,
    reaction_ids: ['eve1', 'eve2'],
  })
  await api.ok('POST data_privacy/delete_activities/', {
    activities: [{ id: posted, remove_from_feeds: ['user:eve'] }, { id: sent }],
  })
  await api.ok('POST data_privacy/delete_reactions/', { ids: ['eve1', 'eve2'] })
  assert.deepEqual(await exported(), {
    user_id: 'eve',
    activity_count: 0,
    activity_ids: [],
    reaction_count: 0,
    reaction_ids: [],
  })
  for (const feed of ['user/eve/', 'team/p/', 'timeline/reader/', 'inbox/p/']) {
    assert.deepEqual(await api.ok(`GET feed/${feed}?limit=1`), { results: [], next: '' })
  }
  assert.equal(await enriched(posted), undefined)
})
