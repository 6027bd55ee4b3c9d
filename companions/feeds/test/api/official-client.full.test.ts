// Stream's official npm client, unmodified except for the API's URL.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { after, test } from 'node:test'

import { TempFolder, until } from '@tsq/testing'
import { connect, JWTScopeToken } from 'getstream'
import { SignJWT, UnsecuredJWT } from 'jose'

import { TestService } from '../support/service.ts'

const folder = new TempFolder('feeds-secret')
const apiSecretFile = folder.at('secrets')
writeFileSync(apiSecretFile, '# applications\nkey:secret\n')
const service = await TestService.start({ apiSecretFile, permissions: 'open' })
after(async () => {
  await service[Symbol.asyncDispose]()
  folder[Symbol.dispose]()
})

const options = { urlOverride: { api: service.url } }
const client = connect('key', 'secret', 'app', options)

type Results = readonly { readonly id: string; readonly text?: string; readonly origin?: string }[]

/** The `text` fields of a feed's activities, newest first. */
async function texts(feed: string, given: object = {}): Promise<unknown[]> {
  const [slug = '', user = ''] = feed.split(':')
  const { results } = await client.feed(slug, user).get(given)
  return (results as Results).map(({ text }) => text)
}

/** Waits for fan-out to produce these texts. */
async function eventually(feed: string, expected: unknown[], given: object = {}): Promise<void> {
  let found: unknown[] = []
  try {
    await until(
      `${feed} has ${expected.join(' ')}`,
      async () => {
        found = await texts(feed, given)
        return JSON.stringify(found) === JSON.stringify(expected)
      },
      { timeoutMs: 10_000 },
    )
  } catch {
    assert.deepEqual(found, expected)
  }
}

const post = (
  text: string,
  more: object = {},
): { actor: string; verb: string; object: string; text: string } => ({
  actor: 'user:eric',
  verb: 'post',
  object: `post:${text}`,
  text,
  ...more,
})

/** Asserts that the request fails with this status and Stream error code. */
async function fails(
  work: Promise<unknown>,
  status: number,
  code: number,
  detail: RegExp,
): Promise<void> {
  await assert.rejects(
    work,
    (error: { error: { code: number; detail: string }; response: { status: number } }) => {
      assert.match(error.error.detail, detail)
      assert.deepEqual([error.response.status, error.error.code], [status, code])
      return true
    },
  )
}

test('adds an activity, which is readable immediately', async () => {
  const feed = client.feed('user', 'add')
  const added = await feed.addActivity(
    post('one', { foreign_id: 'post:1', time: '2026-07-01T12:00:00.123456' }),
  )
  assert.equal(added.time, '2026-07-01T12:00:00.123456')
  const { results, next } = await feed.get({ limit: 5 })
  assert.equal(next, '')
  const { duration, ...activity } = added as Record<string, unknown>
  assert.match(String(duration), /ms$/)
  assert.deepEqual(results, [activity])
})

test('adding the same foreign id and time again replaces the content', async () => {
  const feed = client.feed('user', 'again')
  const one = { foreign_id: 'post:1', time: '2026-07-01T12:00:00' }
  const { id } = await feed.addActivity(post('one', one))
  await client.activityPartialUpdate({ id, set: { likes: 3 } })
  const again = await feed.addActivity(post('two', one))
  assert.equal(again.id, id)
  const { results } = await feed.get()
  assert.deepEqual(
    (results as unknown as { text: string; likes?: number }[]).map((it) => [it.text, it.likes]),
    [['two', undefined]],
  )
})

test('reads by limit, offset and ids', async () => {
  const feed = client.feed('user', 'pages')
  const times = Array.from({ length: 9 }, (_, at) => `2026-07-01T12:00:0${at}`)
  const added = (await feed.addActivities(
    times.map((time, at) => post(String(at), { time })),
  )) as unknown as { activities: { id: string }[] }
  const ids = added.activities.map(({ id }) => id)
  assert.deepEqual(await texts('user:pages', { limit: 3 }), ['8', '7', '6'])
  assert.deepEqual(await texts('user:pages', { limit: 3, offset: 3 }), ['5', '4', '3'])
  assert.deepEqual(await texts('user:pages', { limit: 3, id_lt: ids[6] }), ['5', '4', '3'])
  assert.deepEqual(await texts('user:pages', { limit: 3, id_lte: ids[6] }), ['6', '5', '4'])
  assert.deepEqual(await texts('user:pages', { id_gt: ids[6] }), ['8', '7'])
  assert.deepEqual(await texts('user:pages', { id_gte: ids[6] }), ['8', '7', '6'])
  const { results } = await feed.getActivityDetail(ids[4]!, {})
  assert.deepEqual(
    (results as Results).map(({ text }) => text),
    ['4'],
  )
  const { next } = await feed.get({ limit: 3 })
  assert.match(next, new RegExp(`^/api/v1.0/feed/user/pages/\\?id_lt=${ids[6]}&limit=3$`))
  const bounded = await feed.get({ limit: 3, id_gt: ids[2]! })
  assert.equal(bounded.next, `${next}&id_gt=${ids[2]}`)
})

test('follows with and without copies', async () => {
  const target = client.feed('user', 'followed')
  const posts = Array.from({ length: 1_100 }, (_, at) =>
    post(String(at), { time: new Date(Date.UTC(2026, 6, 1, 12, 0, at)).toISOString() }),
  )
  while (posts.length > 0) await target.addActivities(posts.splice(0, 100))
  for (const limit of [0, 2, 100, 1_000]) {
    await client.feed('timeline', `copy${limit}`).follow('user', 'followed', { limit })
  }
  await client.feed('timeline', 'default').follow('user', 'followed')
  // The oldest copied activity is the last in the feed.
  await eventually('timeline:copy100', ['1000'], { offset: 99 })
  await eventually('timeline:default', ['1000'], { offset: 99 })
  await eventually('timeline:copy1000', ['100'], { offset: 999 })
  await target.addActivity(post('new'))
  await eventually('timeline:copy0', ['new'])
  await eventually('timeline:copy2', ['new', '1099', '1098'])
  const { results } = await client.feed('timeline', 'copy0').get()
  assert.equal((results as Results)[0]!.origin, 'user:followed')
})

test('unfollows, with and without keeping history', async () => {
  const target = client.feed('user', 'left')
  await target.addActivity(post('old'))
  for (const user of ['gone', 'kept']) await client.feed('timeline', user).follow('user', 'left')
  await eventually('timeline:gone', ['old'])
  await eventually('timeline:kept', ['old'])
  await client.feed('timeline', 'gone').unfollow('user', 'left')
  await client.feed('timeline', 'kept').unfollow('user', 'left', { keepHistory: true })
  await target.addActivity(post('new'))
  await eventually('timeline:gone', [])
  await eventually('timeline:kept', ['old'])
})

test('removes by id and by foreign id, from followers too', async () => {
  const feed = client.feed('user', 'removed')
  await client.feed('timeline', 'removed').follow('user', 'removed')
  const { id } = await feed.addActivity(post('one'))
  await feed.addActivity(post('two', { foreign_id: 'post:2', time: '2026-07-01T12:00:00' }))
  await feed.addActivity(post('three', { foreign_id: 'post:2', time: '2026-07-02T12:00:00' }))
  await eventually('timeline:removed', ['one', 'three', 'two'])
  assert.equal((await feed.removeActivity(id)).removed, id)
  await eventually('timeline:removed', ['three', 'two'])
  await feed.removeActivity({ foreignId: 'post:2' })
  assert.deepEqual(await texts('user:removed'), [])
  await eventually('timeline:removed', [])
})

test('sends activities to other feeds, and changes their targets', async () => {
  const named = { foreign_id: 'post:1', time: '2026-07-01T12:00:00' }
  const feed = client.feed('user', 'sender')
  await feed.addActivity(post('hello', { ...named, to: ['inbox:a', 'inbox:b'] }))
  await eventually('inbox:a', ['hello'])
  await eventually('inbox:b', ['hello'])
  const changed = await feed.updateActivityToTargets(
    'post:1',
    named.time,
    undefined,
    ['inbox:c'],
    ['inbox:a'],
  )
  assert.deepEqual([changed.added, changed.removed], [['inbox:c'], ['inbox:a']])
  await eventually('inbox:a', [])
  await eventually('inbox:c', ['hello'])
  await feed.updateActivityToTargets('post:1', named.time, ['inbox:a'])
  await eventually('inbox:a', ['hello'])
  await eventually('inbox:b', [])
  await eventually('inbox:c', [])
})

test('updates an activity in all its feeds', async () => {
  const named = { foreign_id: 'post:1', time: '2026-07-01T12:00:00' }
  await client.feed('timeline', 'changes').follow('user', 'changes')
  const { id } = await client
    .feed('user', 'changes')
    .addActivity(post('old', { ...named, stats: { likes: 1 } }))
  const part = await client.activityPartialUpdate({
    id,
    set: { 'stats.views': 2 },
    unset: ['text'],
  })
  assert.deepEqual((part as Record<string, unknown>)['stats'], { likes: 1, views: 2 })
  await eventually('timeline:changes', [null])
  await client.updateActivity({ ...post('new'), ...named })
  await eventually('timeline:changes', ['new'])
  const byId = await client.getActivities({ ids: [id] })
  const byName = await client.getActivities({ foreignIDTimes: [named] })
  assert.deepEqual(byId.results, byName.results)
  assert.equal((byId.results as Results)[0]!.text, 'new')
})

test('adds, follows and unfollows in batches', async () => {
  await client.addToMany!(post('to all'), ['inbox:m1', 'inbox:m2', 'inbox:m3'])
  await eventually('inbox:m3', ['to all'])
  await client.feed('user', 'm1').addActivity(post('one'))
  await client.feed('user', 'm2').addActivity(post('two'))
  await client.followMany!([
    { source: 'timeline:many', target: 'user:m1' },
    { source: 'timeline:many', target: 'user:m2', activity_copy_limit: 0 },
  ])
  await eventually('timeline:many', ['one'])
  await client.unfollowMany!([
    { source: 'timeline:many', target: 'user:m1', keep_history: true },
    { source: 'timeline:many', target: 'user:m2' },
  ])
  await client.feed('user', 'm1').addActivity(post('late'))
  await eventually('timeline:many', ['one'])
})

test('lists and counts who follows whom', async () => {
  const feed = client.feed('timeline', 'lists')
  for (const user of ['a', 'b', 'c']) await feed.follow('user', `lists_${user}`)
  await feed.unfollow('user', 'lists_b')
  const targets = async (given: object): Promise<string[]> =>
    (await feed.following(given)).results.map((one) => one.target_id)
  assert.deepEqual(await targets({}), ['user:lists_c', 'user:lists_a'])
  assert.deepEqual(await targets({ limit: 1, offset: 1 }), ['user:lists_a'])
  assert.deepEqual(await targets({ filter: ['user:lists_b', 'user:lists_c'] }), ['user:lists_c'])
  const page = { limit: 1 }
  const { next } = (await feed.following(page)) as unknown as { readonly next: string }
  assert.match(next, /following\/\?limit=1&after=[\da-f-]+$/)
  const rest = await fetch(`${new URL(next, service.url).href}&api_key=key`, {
    headers: { authorization: client.feed('timeline', 'lists').token ?? '' },
  })
  assert.match(await rest.text(), /user:lists_a.*"next":"[^"]/)
  await fails(feed.following({ offset: 10_001 }), 400, 4, /offset 10001 .* the limit is 10000/)
  const { results } = await client.feed('user', 'lists_a').followers()
  assert.deepEqual(
    results.map((one) => one.feed_id),
    ['timeline:lists'],
  )
  const stats = await feed.followStats()
  assert.equal(stats.results.following.count, 2)
  assert.equal((await feed.followStats({ followingSlugs: ['group'] })).results.following.count, 0)
})

test("gets errors with Stream's codes", async () => {
  const feed = client.feed('user', 'errors')
  await fails(feed.addActivity({ actor: 'a', verb: 'b' } as never), 400, 4, /object is required/)
  await fails(feed.get({ limit: 101 }), 400, 4, /limit 101 is too large, the limit is 100/)
  await fails(feed.get({ id_lt: 'x' }), 400, 4, /invalid id_lt "x"/)
  await fails(feed.follow('user', 'errors'), 400, 4, /cannot follow itself/)
  const unknown = { id: '00000000-0000-8000-8000-000000000000', set: { a: 1 } }
  await fails(client.activityPartialUpdate(unknown), 404, 16, /activity 00000000.* does not exist/)
  const unknownKey = connect('nobody', 'secret', 'app', options)
  await fails(unknownKey.feed('user', '1').get(), 401, 2, /api_key/)
  const wrongSecret = connect('key', 'wrong', 'app', options)
  await fails(wrongSecret.feed('user', '1').get(), 401, 3, /signature/)
})

test('lets a user read all feeds, and write to their own', async () => {
  const eric = connect('key', client.createUserToken('eric'), 'app', options)
  await eric.feed('user', 'eric').addActivity(post('mine'))
  const { results } = await eric.feed('user', 'pages').get({ limit: 1 })
  assert.equal(results.length, 1)
  await fails(
    eric.feed('user', 'pages').addActivity(post('theirs')),
    403,
    17,
    /no permission to write user:pages/,
  )
  await eric.feed('timeline', 'lists').get()
  const own = eric.feed('user', 'eric')
  await fails(own.addActivity(post('x', { actor: 'SU:bob' })), 403, 17, /cannot post as "SU:bob"/)
  await fails(own.addActivity(post('x', { to: ['timeline:carl'] })), 403, 17, /to timeline:carl/)
  const reader = client.feed('user', 'pages', client.getReadOnlyToken('user', 'pages'))
  await fails(reader.addActivity(post('x')), 403, 17, /no permission/)
})

test("keeps a user from changing another user's activity by its foreign id and time", async () => {
  const named = { foreign_id: 'post:ann', time: '2026-07-01T12:00:00' }
  const [hers, his] = [
    { ...named, actor: 'SU:ann' },
    { ...named, actor: 'SU:mal' },
  ]
  const ann = connect('key', client.createUserToken('ann'), 'app', options)
  const mal = connect('key', client.createUserToken('mal'), 'app', options).feed('user', 'mal')
  const { id } = await ann.feed('user', 'ann').addActivity(post('hers', hers))
  // This leaves a tombstone for the activity in mal's feed.
  await mal.removeActivity(id)
  await fails(mal.addActivity(post('his', his)), 403, 17, /which mal may not change/)
  const sending = mal.updateActivityToTargets(named.foreign_id, named.time, ['inbox:mal'])
  await fails(sending, 403, 17, /which mal may not change/)
  assert.deepEqual(await texts('user:ann'), ['hers'])
  await ann.feed('pinned', 'ann').addActivity(post('hers', hers))
  await ann.feed('user', 'ann').updateActivityToTargets(named.foreign_id, named.time, ['inbox:ann'])
  // A copy in mal's feed does not make mal its owner.
  await client.feed('saved', 'mal').addActivity(post('hers', hers))
  await fails(mal.addActivity(post('his', his)), 403, 17, /which mal may not change/)
})

test('restricts a token to its resource and action', async () => {
  const feedWith = (resource: string, action: string): ReturnType<typeof client.feed> =>
    client.feed('user', 'scoped', JWTScopeToken('secret', resource, action, { feedId: '*' }))
  await fails(feedWith('collections', '*').addActivity(post('x')), 403, 17, /no permission/)
  await fails(feedWith('feed', '*').follow('user', 'other'), 403, 17, /no permission/)
  // As Stream's client for Python makes them.
  await feedWith('feed', 'write').addActivity(post('x'))
  await feedWith('feed', 'read').get({ mark_seen: true })
  await feedWith('follower', 'write').follow('user', 'other')
  await feedWith('follower', 'delete').unfollow('user', 'other')
  const eric = connect('key', client.createUserToken('eric'), 'app', options)
  await fails(eric.feed('user', 'scoped').get({ mark_seen: true }), 403, 17, /to mark user:scoped/)
})

test('reads the same data after a restart', async () => {
  await client.feed('user', 'restart').addActivity(post('before'))
  await service.stopFeeds()
  await service.startFeeds()
  options.urlOverride.api = service.url
  const again = connect('key', 'secret', 'app', { urlOverride: { api: service.url } })
  const { results } = await again.feed('user', 'restart').get()
  assert.deepEqual(
    (results as Results).map(({ text }) => text),
    ['before'],
  )
})

const EVERYTHING = { resource: '*', action: '*', feed_id: '*' }

function sign(claims = {}, secret = 'secret', alg = 'HS256') {
  return new SignJWT({ ...EVERYTHING, ...claims })
    .setProtectedHeader({ alg })
    .sign(Buffer.from(secret))
}

function send(authorization: string, path: string, body?: string) {
  const init = body === undefined ? {} : { method: 'POST', body }
  return fetch(`${service.url}v1.0/${path}?api_key=key`, { ...init, headers: { authorization } })
}

test('a token is accepted only with the right secret, algorithm and validity period', async () => {
  const now = Date.now() / 1_000
  const [yesterday, tomorrow] = [now - 86_400, now + 86_400]
  assert.ok((await send(await sign({ nbf: yesterday, exp: tomorrow }), 'feed/user/jwt/')).ok)
  for (const token of [
    await sign({ nbf: tomorrow }),
    await sign({ exp: yesterday }),
    await sign({}, 'another secret'),
    await sign({}, 'secret', 'HS512'),
    new UnsecuredJWT(EVERYTHING).encode(),
    '',
  ]) {
    assert.match(await (await send(token, 'feed/user/jwt/')).text(), /AuthenticationFailed/, token)
  }
})

test('64-bit ids keep their digits when an activity is added, changed and read', async () => {
  const token = await sign()
  const fields = '"order":{"ids":[9007199254740993]}'
  const added = await send(
    token,
    'feed/user/large/',
    `{"actor":9007199254740995,"verb":"v","object":"o",${fields}}`,
  )
  const { id } = (await added.json()) as { id: string }
  const change = `{"changes":[{"id":"${id}","set":{"parent":9007199254740997}}]}`
  for (const response of [
    await send(token, 'activity/', change),
    await send(token, 'feed/user/large/'),
  ]) {
    const text = await response.text()
    assert.ok(text.includes('"actor":"9007199254740995"'), text)
    assert.ok(text.includes(`${fields},"parent":9007199254740997`), text)
  }
})
