import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { ACTIVITY, Api, type Json, startWithSecret } from '../support/api.ts'

const service = await startWithSecret({
  groups: [
    { name: 'notification', type: 'notification', aggregation: '{{ verb }}' },
    { name: 'digest', type: 'aggregated' },
    { name: 'ranked', ranking: { unseen: { score: 'is_seen ? 1 : 2' } } },
  ],
})
const api = new Api(service.url)

const day = (number: number): string => `2020-03-0${number}T10:00:00.123456`
const dayZ = (number: number): string => `${day(number)}Z`
const item = (feed: string, verb: string, number: number, more = {}): Json => ({
  feed,
  activity: { ...ACTIVITY, verb, foreign_id: `${feed} ${verb}`, time: day(number), ...more },
})
const like = (id: string, activityId: string, number: number, more = {}): Json => ({
  id,
  kind: 'like',
  user_id: 'bob',
  activity_id: activityId,
  created_at: dayZ(number),
  ...more,
})

async function add(name: string, ...items: Json[]): Promise<Json[]> {
  return (await api.ok(`POST import/${name}/`, { [name]: items })).results
}

async function statuses(name: string, ...items: Json[]): Promise<string[]> {
  return (await add(name, ...items)).map(({ status }) => status)
}

async function idsOf(...items: Json[]): Promise<string[]> {
  return (await add('activities', ...items)).map(({ id }) => id)
}

async function notifications(user: string, query = ''): Promise<Json[]> {
  const { results } = await api.ok(`GET feed/notification/${user}/?${query}`)
  return results.map((one: Json) => [
    one.verb,
    one.created_at,
    one.updated_at,
    one.is_seen,
    one.is_read,
  ])
}

test('notifications keep their times, order and marks, however they reach the feed', async () => {
  const feed = 'notification:ann'
  const items = [
    item(feed, 'direct', 5),
    item('user:cat', 'followed', 4),
    item('user:dan', 'sent', 2, { to: [feed] }),
    item(feed, 'direct', 1),
  ]
  const [, followed, sent, oldDirect] = await idsOf(...items)
  const follow = { feed_id: feed, target_id: 'user:cat', created_at: dayZ(1) }
  const reaction = like('liked', sent!, 3, { updated_at: dayZ(6), target_feeds: [feed] })
  await add('follows', follow)
  await add('reactions', reaction)
  const marks = [
    { feed, activity_id: oldDirect, is_seen: true, is_read: true },
    { feed, activity_id: followed, is_seen: true, is_read: false },
    { feed, reaction_id: 'liked', is_seen: true, is_read: true },
    { feed, activity_id: sent, is_seen: false, is_read: true },
  ]
  assert.deepEqual(new Set(await statuses('marks', ...marks)), new Set(['imported']))
  const expected = [
    ['direct', day(1), day(5), false, false],
    ['followed', day(4), day(4), true, false],
    ['like', day(3), day(3), true, true],
    ['sent', day(2), day(2), false, true],
  ]
  assert.deepEqual(await notifications('ann', 'mark_seen=true'), expected)

  const again = [
    ...(await statuses('activities', ...items)),
    ...(await statuses('follows', follow)),
    ...(await statuses('reactions', reaction)),
  ]
  assert.deepEqual(new Set(again), new Set(['exists']))
  await add('marks', ...marks)
  assert.deepEqual(
    await notifications('ann'),
    expected.map((one) => one.with(3, true)),
  )

  await api.ok('POST reaction/', {
    kind: 'like',
    user_id: 'cat',
    activity_id: sent,
    target_feeds: [feed],
  })
  const [[verb, createdAt, , isSeen, isRead]] = await notifications('ann')
  assert.deepEqual([verb, createdAt, isSeen, isRead], ['like', day(3), false, false])
})

test('a mark covers a time, an activity that is yet to arrive, or one of a flat feed', async () => {
  const feed = 'notification:eve'
  const items = [item(feed, 'a', 1), item(feed, 'b', 2), item(feed, 'c', 3)]
  const [late, seen] = await idsOf(item('user:fay', 'late', 4), item('ranked:eve', 'seen', 2))
  await idsOf(...items, item('ranked:eve', 'unseen', 1))
  assert.deepEqual(
    await statuses(
      'marks',
      { feed, until: day(2), is_seen: true },
      { feed, activity_id: late, is_read: true },
      { feed, reaction_id: 'unknown', is_read: true },
      { feed: 'ranked:eve', activity_id: seen, is_seen: true },
    ),
    ['imported', 'not_in_feed', 'no_activity', 'imported'],
  )
  await add('follows', { feed_id: feed, target_id: 'user:fay', created_at: day(5) })
  assert.deepEqual(
    (await notifications('eve')).map(([verb, , , isSeen, isRead]) => [verb, isSeen, isRead]),
    [
      ['late', false, true],
      ['c', false, false],
      ['b', true, false],
      ['a', true, false],
    ],
  )
  assert.deepEqual(await api.read('ranked/eve/?ranking=unseen', 'verb'), ['unseen', 'seen'])
})

test('an activity dated in the future can be marked and removed', async () => {
  const feed = 'notification:gus'
  const [id] = await idsOf(item(feed, 'event', 1, { time: '2200-01-01T00:00:00' }))
  await add('marks', { feed, activity_id: id, is_seen: true })
  assert.equal((await api.ok('GET feed/notification/gus/')).unseen, 0)
  await api.ok(`DELETE feed/notification/gus/${id}/`)
  assert.deepEqual(await notifications('gus'), [])
})

test('reactions are listed by their own times, and can be imported as they were read', async () => {
  const [id = ''] = await idsOf(item('user:hal', 'post', 1))
  await api.ok('POST reaction/', { id: 'live', kind: 'like', user_id: 'bob', activity_id: id })
  await add(
    'reactions',
    like('r4', id, 4),
    like('r2', id, 2, { updated_at: dayZ(7), data: { text: 'edited' } }),
    like('reply', id, 5, { parent: 'r2' }),
    like('r3', id, 3),
    like('hidden', id, 3, { deleted_at: dayZ(8) }),
  )
  const { results } = await api.ok(`GET reaction/activity_id/${id}/`)
  assert.deepEqual(
    results.slice(1).map((one: Json) => [one.id, one.created_at, one.updated_at]),
    [
      ['r4', dayZ(4), dayZ(4)],
      ['r3', dayZ(3), dayZ(3)],
      ['r2', dayZ(2), dayZ(7)],
    ],
  )
  assert.equal(results[3].latest_children.like[0].created_at, dayZ(5))
  assert.equal((await api.ok('GET reaction/hidden/')).deleted_at, dayZ(8))
  assert.deepEqual(await api.read('user/hal/?withReactionCounts=true', 'reaction_counts'), [
    { like: 4 },
  ])
  await add('reactions', { ...results[3], id: 'copy' })
  assert.deepEqual(await api.ok('GET reaction/copy/'), {
    ...results[3],
    id: 'copy',
    latest_children: {},
    children_counts: {},
  })
})

test('users, entries and follows keep their times', async () => {
  const times = { created_at: dayZ(1), updated_at: dayZ(2) }
  const user = { id: 'ida', data: { name: 'Ida' }, ...times }
  const entry = { collection: 'food', id: '1', foreign_id: 'food:1', data: { n: 1 }, ...times }
  await add('users', user)
  await add('entries', { ...entry, user_id: 'ida' })
  assert.deepEqual(await api.ok('GET user/ida/'), user)
  assert.deepEqual(await api.ok('GET collections/food/1/'), entry)
  await api.as('ida').ok('DELETE collections/food/1/')
  const follows = [3, 1, 2].map((number) => ({
    feed_id: 'timeline:ida',
    target_id: `user:ida${number}`,
    created_at: day(number),
    updated_at: day(number),
  }))
  await add('follows', ...follows)
  const { results } = await api.ok('GET feed/timeline/ida/following/')
  assert.deepEqual(results, [follows[0], follows[2], follows[1]])
})

test('an import undoes no later change', async () => {
  const items = ['by id', 'by-foreign-id', 'edited'].map((verb) =>
    item('user:jo', verb, 1, { foreign_id: verb, to: ['timeline:kim'] }),
  )
  const [removed, , edited = ''] = await idsOf(...items)
  const follow = { feed_id: 'timeline:jo', target_id: 'user:jo', created_at: day(1) }
  const reactions = [like('gone', edited, 2), like('kept', edited, 3, { parent: 'gone' })]
  await add('follows', follow)
  await add('reactions', ...reactions)
  await api.ok(`DELETE feed/user/jo/${removed}/`)
  await api.ok('DELETE feed/user/jo/by-foreign-id/?foreign_id=1')
  await api.ok('POST activity/', { id: edited, set: { n: 1 } })
  await api.ok('DELETE feed/timeline/jo/following/user:jo/')
  await api.ok('DELETE reaction/gone/')
  assert.deepEqual(await statuses('activities', ...items), ['deleted', 'deleted', 'exists'])
  assert.deepEqual(await statuses('follows', follow), ['deleted'])
  assert.deepEqual(await statuses('reactions', ...reactions), ['deleted', 'exists'])
  assert.deepEqual(
    await statuses('reactions', reactions[1], like('new', edited, 4, { parent: 'gone' })),
    ['exists', 'deleted'],
  )
  assert.deepEqual(await api.read('timeline/kim/', 'n'), [1])
  await until('the unfollow', async () => (await api.read('timeline/jo/')).length === 0)
})

test('the same item twice, in one request or in concurrent ones, counts once', async () => {
  const [id = ''] = await idsOf(item('user:lee', 'post', 1))
  const twice = item('user:lee', 'twice', 2)
  assert.deepEqual(await statuses('activities', twice, twice), ['imported', 'exists'])
  const reaction = like('once', id, 2, { updated_at: dayZ(3), target_feeds: ['notification:lee'] })
  await Promise.all([1, 2, 3].map(() => add('reactions', reaction, reaction)))
  assert.deepEqual(await api.read('user/lee/?withReactionCounts=true', 'reaction_counts'), [
    {},
    { like: 1 },
  ])
  assert.deepEqual(await notifications('lee'), [['like', day(2), day(2), false, false]])
})

test('an invalid item is named, and nothing of its request is written', async () => {
  const [id = ''] = await idsOf(item('user:max', 'post', 1))
  const feed = 'notification:max'
  const valid: Record<string, Json> = {
    activities: item(feed, 'valid', 1),
    reactions: like('valid', id, 2, { target_feeds: [feed] }),
    follows: { feed_id: feed, target_id: 'user:max', created_at: day(1) },
    marks: { feed, until: day(1), is_seen: true },
  }
  const invalid: [string, Json, RegExp][] = [
    ['activities', item(feed, 'a', 1, { time: undefined }), /time is required/],
    ['activities', item(feed, 'a', 1, { origin: 'user:max' }), /came from following/],
    ['activities', { feed }, /activity must be an object/],
    ['reactions', like('a', 'ef696c12-69ab-11e4-8080-80003644b625', 1), /from another system/],
    ['reactions', like('a', id, 1, { created_at: undefined }), /created_at is required/],
    ['reactions', like('a', id, 1, { created_at: '2200-01-01T00:00:00' }), /in the future/],
    ['reactions', like('a', id, 2, { updated_at: day(1) }), /updated_at is before/],
    ['reactions', like('a', id, 1, { parent: 'later' }), /parent reaction "later"/],
    ['follows', { feed_id: 'user:max', target_id: feed, created_at: day(1) }, /not flat/],
    ['marks', { feed, is_seen: true }, /give one of/],
    ['marks', { feed, until: day(1) }, /is_seen or is_read/],
    ['marks', { feed: 'digest:max', until: day(1), is_seen: true }, /aggregated feed/],
  ]
  for (const [name, one, reason] of invalid) {
    const detail = new RegExp(`^${name}\\[1\\]: .*${reason.source}`)
    await api.fails(400, detail, `POST import/${name}/`, { [name]: [valid[name], one] })
  }
  const kinds = Array.from({ length: 101 }, (_, at) => like(`k${at}`, id, 1, { kind: `k${at}` }))
  await api.fails(400, /too many kinds/, 'POST import/reactions/', { reactions: kinds })
  for (const name of [...Object.keys(valid), 'users', 'entries']) {
    await api.as('max').fails(403, /permission/, `POST import/${name}/`, { [name]: [] })
  }
  assert.deepEqual(await notifications('max'), [])
})

test('a batch deletion prevents the import only of a user that has existed', async () => {
  const user = { id: 'wiped', created_at: dayZ(1) }
  for (const [status, code] of [
    ['imported', 200],
    ['deleted', 404],
  ]) {
    for (let i = 0; i < 2; i++) await api.ok('DELETE users/?ids=wiped')
    assert.deepEqual(await statuses('users', user), [status])
    assert.equal((await api.fetch('GET user/wiped/')).status, code)
  }
})

test('an erased activity is not imported into another feed', async () => {
  const first = item('user:una', 'erased', 1, { foreign_id: 'erased' })
  const [id] = await idsOf(first)
  await api.ok('POST data_privacy/delete_activities/', { activities: [{ id }] })
  assert.deepEqual(await statuses('activities', { ...first, feed: 'user:vic' }), ['deleted'])
  assert.deepEqual(await api.read('user/vic/'), [])
})
