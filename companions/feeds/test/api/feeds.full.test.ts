import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ACTIVITY, Api, type Json, SERVER_TOKEN, sign, startWithSecret } from '../support/api.ts'

const ORIGIN = 'https://app.example.com'
const time = '2026-07-01T12:00:00'
const service = await startWithSecret({
  permissions: 'stream',
  corsOrigins: ['https://App.example.com:443/'],
  groups: [
    { name: 'notification', type: 'notification', aggregation: '{{ object }}' },
    { name: 'digest', type: 'aggregated' },
    {
      name: 'ranked',
      ranking: {
        best: { score: 'likes * external.x', defaults: { likes: 1n, external: { x: 1n } } },
      },
    },
    { name: 'topic', permissions: { read: 'anyone', target: 'anyone', add: 'server' } },
  ],
})
const api = new Api(service.url)
const ann = api.as('ann')

test('a target holds an activity as its own, passes it on, and loses it with the first feed', async () => {
  await api.ok('POST feed/timeline/fan/follows/', { target: 'team:x', target_token: SERVER_TOKEN })
  const { id, to } = await api.ok('POST feed/user/to/', {
    ...ACTIVITY,
    to: [`team:x ${SERVER_TOKEN}`],
  })
  assert.deepEqual(to, ['team:x'])
  await api.ok('POST feed/timeline/late/follows/', { target: 'team:x' })
  const origins = (): Promise<unknown> =>
    Promise.all(
      ['team/x/', 'timeline/fan/', 'timeline/late/'].map((feed) => api.read(feed, 'origin')),
    )
  assert.deepEqual(await origins(), [[null], ['team:x'], ['team:x']])
  await api.ok(`DELETE feed/user/to/${id}/`)
  assert.deepEqual(await origins(), [[], [], []])
})

test('the tokens of targets do not count towards the size of an activity', async () => {
  const feeds = Array.from({ length: 100 }, (_, n) => `many:${n}`)
  const { to } = await api.ok('POST feed/user/many/', {
    ...ACTIVITY,
    to: feeds.map((feed) => `${feed} ${SERVER_TOKEN}`),
  })
  assert.deepEqual(to, feeds)
})

test('adding again replaces the content and the targets', async () => {
  const named = { ...ACTIVITY, foreign_id: 'again', time }
  await api.ok('POST feed/user/again/', { ...named, to: ['inbox:a', 'inbox:b'] })
  await api.ok('POST feed/user/again/', { ...named, object: 'new', to: ['inbox:b', 'inbox:c'] })
  const feeds = ['user/again/', 'inbox/a/', 'inbox/b/', 'inbox/c/']
  assert.deepEqual(await Promise.all(feeds.map((feed) => api.read(feed))), [
    ['new'],
    [],
    ['new'],
    ['new'],
  ])
  await api.ok('POST feed_targets/user/again/activity_to_targets/', {
    foreign_id: 'again',
    time,
    new_targets: [],
  })
  assert.deepEqual(await api.read('user/again/', 'to'), [undefined])
})

test('targets are added only through the first feed, and the changes of a batch add up', async () => {
  const named = { foreign_id: 'targets', time }
  await api.ok('POST feed/user/first/', { ...ACTIVITY, ...named })
  const add = (feed: string): object => ({ ...named, added_targets: [feed] })
  await api.fails(
    404,
    /was not added to user:second/,
    'POST feed_targets/user/second/activity_to_targets/',
    add('box:x'),
  )
  await api.ok('POST feed_targets/user/first/activity_to_targets/', [add('box:a'), add('box:b')])
  for (const feed of ['user/first/', 'box/a/', 'box/b/'])
    assert.deepEqual(await api.read(feed, 'to'), [['box:a', 'box:b']])
})

test('concurrent changes of targets all take effect, and each target can be removed again', async () => {
  const named = { foreign_id: 'concurrent', time }
  const change = (fields: object) =>
    api.ok('POST feed_targets/user/racing/activity_to_targets/', { ...named, ...fields })
  const added = ['tag:a', 'tag:b', 'tag:c']
  await api.ok('POST feed/user/racing/', { ...ACTIVITY, ...named, to: ['tag:old'] })
  await Promise.all([
    change({ removed_targets: ['tag:old'] }),
    ...added.map((feed) => change({ added_targets: [feed] })),
  ])
  const [to] = (await api.read('user/racing/', 'to')) as string[][]
  assert.deepEqual(to!.toSorted(), added)
  await Promise.all(added.map((feed) => change({ removed_targets: [feed] })))
  assert.deepEqual(await api.read('user/racing/', 'to'), [undefined])
  for (const tag of ['old', 'a', 'b', 'c']) assert.deepEqual(await api.read(`tag/${tag}/`), [])
})

test('a foreign id with a slash must be escaped, and the error says so', async () => {
  await api.ok('POST feed/user/slash/', { ...ACTIVITY, foreign_id: 'posts/1', time })
  await api.fails(404, /as %2F/, 'DELETE feed/user/slash/posts/1/?foreign_id=1')
  await api.ok('DELETE feed/user/slash/posts%2F1/?foreign_id=1')
  assert.deepEqual(await api.read('user/slash/'), [])
})

test('without a foreign id, equal time and content are one activity', async () => {
  await api.ok('POST feed/user/same/', { ...ACTIVITY, time, a: 1, b: { c: 2, d: 3 } })
  await api.ok('POST feed/user/same/', { b: { d: 3, c: 2 }, a: 1, time: `${time}+00`, ...ACTIVITY })
  await api.ok('POST feed/user/same/', { ...ACTIVITY, time, a: 2 })
  assert.deepEqual(
    (await api.read('user/same/', 'a')).toSorted((a, b) => a - b),
    [1, 2],
  )
})

test('the last activity of a batch is the newest', async () => {
  const objects = Array.from({ length: 100 }, (_, at) => String(at))
  await api.ok('POST feed/user/batch/', {
    activities: objects.map((object) => ({ ...ACTIVITY, object })),
  })
  assert.deepEqual(await api.read('user/batch/?limit=100'), objects.toReversed())
})

test('activities have the same fields on every route', async () => {
  const document = JSON.parse(`${'{"content":['.repeat(10)}"text"${']}'.repeat(10)}`)
  const added = await api.ok('POST feed/user/shape/', {
    ...ACTIVITY,
    activities: ['hiking'],
    document,
  })
  const { id } = added
  const expected = {
    ...ACTIVITY,
    id,
    time: added.time,
    target: '',
    foreign_id: '',
    origin: null,
    activities: ['hiking'],
    document,
  }
  assert.deepEqual(added, expected)
  for (const path of ['feed/user/shape/', `activities/?ids=${id}`]) {
    assert.deepEqual((await api.ok(`GET ${path}`)).results, [expected])
  }
  assert.deepEqual(await api.ok('POST activity/', { id, set: { n: 1 }, unset: null }), {
    ...expected,
    n: 1,
  })
})

test('an update of an unknown activity stores it', async () => {
  await api.ok('POST activities/', { activities: [{ ...ACTIVITY, foreign_id: 7, time }] })
  assert.equal((await api.ok(`GET activities/?foreign_ids=7&timestamps=${time}`)).results.length, 1)
})

test('follows are listed newest first, also across an unfollow between pages', async () => {
  for (const user of ['b', 'd', 'a', 'c'])
    await api.ok('POST feed/timeline/list/follows/', { target: `user:${user}` })
  const first = await api.ok('GET feed/timeline/list/follows/?limit=2')
  await api.ok('DELETE feed/timeline/list/follows/user:a/?keep_history=True')
  const second = await api.ok(`GET ${first.next}`)
  const targets = [...first.results, ...second.results].map((one: Json) => one.target_id)
  assert.deepEqual(targets, ['user:c', 'user:a', 'user:d', 'user:b'])
  assert.deepEqual(await api.read('timeline/list/follows/?after=user:d', 'target_id'), ['user:b'])
})

test('a notification feed gives its counts with limit=0, and one group by its id', async () => {
  for (const object of ['a', 'b', 'c'])
    await api.ok('POST feed/notification/n/', { ...ACTIVITY, object })
  assert.deepEqual(
    await api.ok('GET feed/notification/n/?limit=0&mark_seen=True&mark_read=False'),
    { results: [], next: '', unseen: 3, unread: 3 },
  )
  const { results, unseen, unread } = await api.ok('GET feed/notification/n/')
  assert.deepEqual([unseen, unread], [0, 3])
  const { id } = results[1]
  assert.deepEqual(await api.read(`notification/n/?id_lte=${id}&id_gte=${id}`, 'group'), ['b'])
})

test('a ranked page continues by its cursor, or by its offset alone', async () => {
  await api.ok('POST feed/ranked/r/', {
    activities: [3, 5, undefined, 4, 2].map((likes) => ({ ...ACTIVITY, likes })),
  })
  const { next } = await api.ok('GET feed/ranked/r/?ranking=best&limit=2')
  for (const url of [next, next.replace(/&after=.*/, '')]) {
    assert.deepEqual(
      (await api.ok(`GET ${url}`)).results.map((one: Json) => one.score),
      [3, 2],
    )
  }
  assert.deepEqual(
    await api.read('ranked/r/?ranking=best&rankingVars[x]=-2&limit=1', 'score'),
    [-2],
  )
})

test("every error has Stream's shape and a reason", async () => {
  await api.fails(404, /unknown path/, 'GET nothing/')
  await api.fails(405, /does not support PATCH/, 'PATCH feed/user/a/')
  await api.fails(413, /limit is 4194304/, 'POST feed/user/a/', ' '.repeat(4_194_305))
  for (const path of [
    'files/',
    'images/',
    'og/',
    'audit_logs/',
    'moderation/flag',
    'enrich/personalization/feed/',
    '/personalization/v1.0/x/',
    '/analytics/v1.0/impression/',
  ]) {
    await api.fails(404, /^tsq feeds does not support/, `POST ${path}`)
  }
  await api.fails(400, /parameter "limt"; did you mean limit/, 'GET feed/user/a/?limt=1')
  await api.fails(400, /single value/, 'GET feed/user/a/?limit=1&limit=2')
  await api.fails(400, /true or false/, 'GET feed/user/a/?withReactionCounts=maybe')
  await api.fails(400, /cannot be ranked/, 'GET feed/digest/a/?ranking=best')
  await api.fails(400, /unsupported field "limit"/, 'POST feed/user/a/follows/', {
    target: 'user:b',
    limit: 1,
  })
  await api.fails(400, /invalid time/, 'POST feed/user/a/', {
    ...ACTIVITY,
    time: '2026-02-30T12:00:00',
  })
  await api.fails(
    400,
    /nested deeper/,
    'POST feed/user/a/',
    `${'['.repeat(50_000)}${']'.repeat(50_000)}`,
  )
  await api.fails(
    400,
    /invalid group name/,
    'GET stats/follow/?followers=user:a&followers_slugs=%00',
  )
})

test('an invalid item of a batch is named, and nothing of the batch is written', async () => {
  const activities = [
    { ...ACTIVITY, foreign_id: 'batch', time },
    { ...ACTIVITY, foreign_id: 'batch', time, verb: '' },
  ]
  for (const path of ['feed/user/invalid/', 'activities/']) {
    await api.fails(400, /^activities\[1\]: verb is required/, `POST ${path}`, { activities })
  }
  const follows = ['user:a', 'user:jörg'].map((target) => ({ source: 'user:invalid', target }))
  await api.fails(
    400,
    /^follows\[1\]: invalid feed id .* ASCII letters/,
    'POST follow_many/',
    follows,
  )
  await api.fails(400, /^users\[1\]: user id is required/, 'POST users/', {
    users: [{ id: 'valid' }, {}],
  })
  assert.deepEqual(
    [await api.read('user/invalid/'), await api.read('user/invalid/follows/')],
    [[], []],
  )
  await api.fails(404, /does not exist/, 'GET user/valid/')
})

test("a user's token follows Stream's rules, which a group can adjust", async () => {
  const allowed: [string, object?][] = [
    ['GET feed/user/bob/'],
    ['GET feed/notification/ann/?mark_seen=true'],
    ['GET feed/topic/news/'],
    ['GET feed/user/ann/followers/'],
    ['POST feed/timeline/ann/follows/', { target: 'timeline:bob' }],
    ['POST feed/timeline/ann/follows/', { target: 'topic:news' }],
    [
      'POST feed/user/ann/',
      { ...ACTIVITY, to: ['timeline:ann', 'notification:bob', 'topic:news'] },
    ],
    ['POST feed/user/ann/', { ...ACTIVITY, actor: 'user:ann' }],
  ]
  for (const [request, body] of allowed) await ann.ok(request, body)
  const refused: [string, object?][] = [
    ['GET feed/timeline/bob/'],
    ['GET enrich/feed/notification/bob/'],
    ['GET feed/private/bob/'],
    ['GET feed/user/bob/?mark_seen=true'],
    ['GET feed/user/bob/followers/'],
    ['POST feed/timeline/ann/follows/', { target: 'private:bob' }],
    ['POST feed/timeline/bob/follows/', { target: 'user:ann' }],
    ['POST feed/topic/ann/', ACTIVITY],
    ['POST feed/user/ann/', { ...ACTIVITY, actor: 'SU:bob' }],
    ['POST feed/user/ann/', { activities: [ACTIVITY, { ...ACTIVITY, actor: 'SU:joann' }] }],
    ['POST feed/user/ann/', { ...ACTIVITY, to: ['timeline:bob'] }],
    ['POST feed_targets/user/ann/activity_to_targets/', {}],
    ['POST feed/add_to_many/', {}],
    ['POST follow_many/', []],
    ['POST unfollow_many/', []],
    ['POST activity/', {}],
    ['POST activities/', {}],
    ['GET users/?ids=bob'],
    ['POST collections/', {}],
    ['GET data_privacy/export_ids/ann'],
  ]
  for (const [request, body] of refused) await ann.fails(403, /token/, request, body)
})

const from = (origin: string, request: string, body?: object): Promise<Response> =>
  ann.fetch(request, body, { origin, 'sec-fetch-site': 'cross-site' })

test("a user's token may have a number as its id", async () => {
  const user = new Api(service.url, sign({ user_id: 42 }))
  await user.ok('POST feed/timeline/42/', { ...ACTIVITY, actor: 'SU:42' })
  assert.deepEqual(await user.read('timeline/42/', 'actor'), ['SU:42'])
  await user.fails(403, /no permission/, 'GET feed/timeline/43/')
})

test('only the configured origin may call from a browser', async () => {
  const preflight = await from(ORIGIN, 'OPTIONS feed/user/ann/')
  assert.match(preflight.headers.get('access-control-allow-headers')!, /X-Stream-Client/)
  const responses = [
    preflight,
    await from(ORIGIN, 'POST feed/user/ann/', ACTIVITY),
    await from(ORIGIN, 'POST feed/user/bob/', ACTIVITY),
    await from(ORIGIN, 'GET nothing/'),
    await from('https://other.example.com', 'OPTIONS feed/user/ann/'),
    await from('https://other.example.com', 'POST feed/user/ann/', ACTIVITY),
  ]
  assert.deepEqual(
    responses.map(({ status, headers }) => [status, headers.get('access-control-allow-origin')]),
    [
      [200, ORIGIN],
      [201, ORIGIN],
      [403, ORIGIN],
      [404, ORIGIN],
      [403, null],
      [403, null],
    ],
  )
})

test('a cache buster is accepted, and a parameter without effect is reported', async () => {
  for (const [query, unused] of [
    ['user/a/?_=123&limit=1&nocache=1&refresh=true', undefined],
    ['user/a/followers/?_=123', undefined],
    ['user/a/?withOwnReactions=true&ownReactions=true&user_id=a&withUserId=a', undefined],
    ['notification/a/?mark_seen=true', undefined],
    ['digest/a/?mark_seen=true&mark_read=current', 'mark_read mark_seen'],
    ['user/a/?withScoreVars=true&rankingVars={}', 'rankingVars withScoreVars'],
    ['user/a/?recentReactionsLimit=3', 'recentReactionsLimit'],
    ['user/a/?withOwnReactions=true&user_id=a&withUserId=b', 'withUserId'],
  ]) {
    const { status, headers } = await api.fetch(`GET feed/${query}`)
    const warning = unused && `299 - "no effect on this request: ${unused}"`
    assert.deepEqual([status, headers.get('warning') ?? undefined], [200, warning], query)
  }
})
