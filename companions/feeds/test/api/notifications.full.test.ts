// Aggregated and notification feeds, through Stream's official client.

import assert from 'node:assert/strict'
import { after, test } from 'node:test'

import { until } from '@tsq/testing'
import { connect } from 'getstream'

import { TestService } from '../support/service.ts'

const service = await TestService.start({
  groups: [
    { name: 'notification', type: 'notification', aggregation: '{{ verb }} {{ object }}' },
    { name: 'aggregated', type: 'aggregated' },
  ],
})
after(() => service[Symbol.asyncDispose]())
const client = connect('key', 'secret', 'app', { urlOverride: { api: service.url } })

interface Group {
  readonly id: string
  readonly group: string
  readonly activity_count: number
  readonly actor_count: number
  readonly is_seen: boolean
  readonly is_read: boolean
  readonly activities: readonly { readonly actor: string }[]
}

interface FeedResponse {
  readonly results: readonly Group[]
  readonly next: string
  readonly unseen?: number
  readonly unread?: number
}

async function read(slug: string, user: string, options: object = {}): Promise<FeedResponse> {
  return (await client.feed(slug, user).get(options)) as unknown as FeedResponse
}

const like = (actor: string, object: string, to: string): Promise<unknown> =>
  client
    .feed('user', actor)
    .addActivity({ actor, verb: 'like', object, to: [`notification:${to}`] })

async function untilUnseen(user: string, unseen: number): Promise<void> {
  await until(`${unseen} new`, async () => (await read('notification', user)).unseen === unseen)
}

test('an aggregated feed groups activities by verb and day', async () => {
  await client.feed('aggregated', 'anna').follow('user', 'eric')
  const time = '2026-07-01T12:00:00'
  for (const object of ['a', 'b']) {
    await client.feed('user', 'eric').addActivity({ actor: 'eric', verb: 'run', object, time })
  }
  await until(
    'both came',
    async () => (await read('aggregated', 'anna')).results[0]?.activity_count === 2,
  )
  const { results, unseen } = await read('aggregated', 'anna')
  assert.equal(unseen, undefined)
  assert.equal(results.length, 1)
  const { group, activity_count, actor_count, activities } = results[0]!
  assert.deepEqual([group, activity_count, actor_count], ['run_2026-07-01', 2, 1])
  assert.equal(activities.length, 2)
})

test('notifications are unseen until marked, and again after a new activity', async () => {
  await like('anna', 'post:1', 'zoe')
  await like('ben', 'post:2', 'zoe')
  await untilUnseen('zoe', 2)
  // The response has the state from before the mark.
  const first = await read('notification', 'zoe', { mark_seen: true })
  assert.deepEqual([first.unseen, first.unread], [2, 2])
  const second = await read('notification', 'zoe')
  assert.deepEqual([second.unseen, second.unread], [0, 2])
  assert.deepEqual(
    second.results.map((one) => one.is_seen),
    [true, true],
  )
  await like('carl', 'post:1', 'zoe')
  await untilUnseen('zoe', 1)
  const { results } = await read('notification', 'zoe')
  assert.deepEqual(
    results.map((one) => [one.group, one.actor_count, one.is_seen]),
    [
      ['like post:1', 2, false],
      ['like post:2', 1, true],
    ],
  )
})

test('groups can be marked by id or by page', async () => {
  for (const object of ['post:1', 'post:2', 'post:3']) await like('anna', object, 'yan')
  await untilUnseen('yan', 3)
  const { results, next } = await read('notification', 'yan', { limit: 1, mark_read: 'current' })
  assert.match(next, new RegExp(`id_lt=${results[0]!.id}&limit=1`))
  const rest = await read('notification', 'yan', { id_lt: results[0]!.id })
  assert.deepEqual(
    rest.results.map((one) => one.group),
    ['like post:2', 'like post:1'],
  )
  assert.equal(rest.unread, 2)
  await read('notification', 'yan', { mark_read: [rest.results[1]!.id] })
  const { results: all, unread } = await read('notification', 'yan')
  assert.equal(unread, 1)
  assert.deepEqual(
    all.map((one) => one.is_read),
    [true, false, true],
  )
})

test('next continues where a page ended, even if its last group has moved to the top', async () => {
  for (const object of ['a', 'b', 'c', 'd']) await like('anna', object, 'xia')
  await untilUnseen('xia', 4)
  const { next } = await read('notification', 'xia', { limit: 2, mark_seen: true })
  await like('ben', 'c', 'xia')
  await untilUnseen('xia', 1)
  const { results } = (await (await fetch(new URL(next, service.url))).json()) as FeedResponse
  assert.deepEqual(
    results.map((one) => one.group),
    ['like b', 'like a'],
  )
})

test('only flat feeds can be followed', async () => {
  await assert.rejects(
    client.feed('timeline', 'anna').follow('notification', 'zoe'),
    /notification:zoe cannot be followed: its type is notification.*"code":6/,
  )
})

test('a followed activity is removed from one feed, by its id or foreign id', async () => {
  const author = client.feed('user', 'followed')
  const readers = [client.feed('timeline', 'hiding'), client.feed('notification', 'hiding')]
  const other = client.feed('timeline', 'keeping')
  for (const feed of [...readers, other]) await feed.follow('user', 'followed')
  const post = (object: string) =>
    author.addActivity({ actor: 'a', verb: 'post', object, foreign_id: object })
  const [{ id }] = await Promise.all([post('1'), post('2'), post('3')])
  for (const feed of readers) {
    await feed.removeActivity(id)
    await feed.removeActivity({ foreign_id: '2' })
    await feed.follow('user', 'followed')
    assert.equal((await feed.get()).results.length, 1)
  }
  for (const feed of [author, other]) assert.equal((await feed.get()).results.length, 3)
})

test('a group is removed by its id, and a later activity begins it anew', async () => {
  const feed = client.feed('notification', 'dismissing')
  const sizes = async () =>
    (await read('notification', 'dismissing')).results.map(
      (one) => `${one.group}: ${one.activity_count}`,
    )
  await feed.follow('user', 'friend')
  await like('stranger', 'old', 'dismissing')
  await like('stranger', 'new', 'dismissing')
  await like('friend', 'new', 'dismissing')
  await like('friend', 'new', 'elsewhere')
  await client.addToMany!({ actor: 'a', verb: 'like', object: 'new' }, [feed.id])
  assert.deepEqual(await sizes(), ['like new: 4', 'like old: 1'])
  await feed.removeActivity((await read('notification', 'dismissing')).results[0]!.id)
  assert.deepEqual(await sizes(), ['like old: 1'])
  await like('friend', 'new', 'dismissing')
  assert.deepEqual(await sizes(), ['like new: 1', 'like old: 1'])
})
