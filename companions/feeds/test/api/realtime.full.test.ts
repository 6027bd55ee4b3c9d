import assert from 'node:assert/strict'
import { after, test } from 'node:test'

import { until } from '@tsq/testing'
import * as fc from '@tsq/testing/fast-check'
import { connect } from 'getstream'

import { ACTIVITY, Api, type Json, sign, startWithSecret } from '../support/api.ts'

const clients: { disconnect(): unknown }[] = []
after(() => Promise.all(clients.map(async (client) => client.disconnect())))
const service = await startWithSecret({
  permissions: 'stream',
  realtimeAddress: '127.0.0.1:0',
  realtimeClients: 8,
  groups: [{ name: 'notification', type: 'notification', aggregation: '{{ verb }}' }],
})
const api = new Api(service.url)

/** Subscribes with Stream's client, which uses a WebSocket. */
async function subscribe(user: string, group: string, owner = user): Promise<Json[]> {
  const options = { urlOverride: { api: service.url }, fayeUrl: service.realtimeUrl }
  const client = connect('key', sign({ user_id: user }), 'app', options)
  const faye = client.getFayeClient()
  // Faye retries its last poll even after a disconnect, which would keep the process alive for 5 s.
  Object.assign((faye as unknown as { _dispatcher: object })._dispatcher, { retry: 0.05 })
  clients.push(faye)
  const messages: Json[] = []
  await client.feed(group, owner).subscribe((message) => void messages.push(message))
  return messages
}

async function bayeux(body: unknown, headers = {}): Promise<Json[]> {
  const init = { method: 'POST', headers: { 'content-type': 'application/json', ...headers } }
  const response = await fetch(service.realtimeUrl, { ...init, body: JSON.stringify(body) })
  assert.equal(response.status, 200)
  return (await response.json()) as Json[]
}

async function handshake(): Promise<Json> {
  return (
    await bayeux({
      channel: '/meta/handshake',
      version: '1.0',
      supportedConnectionTypes: ['long-polling'],
    })
  )[0]
}

test('a follower gets an activity once, enriched, and then its removal', async () => {
  await api.ok('POST user/', { id: 'ann', data: { name: 'Ann' } })
  for (const target of ['user:ann', 'team:x'])
    await api.ok('POST feed/timeline/bob/follows/', { target })
  const messages = await subscribe('bob', 'timeline')
  const body =
    '{"actor":"SU:ann","verb":"post","object":"o","foreign_id":"f","to":["team:x"],"big":9007199254740993}'
  const { id, time } = await api.ok('POST feed/user/ann/', body)
  await until('the activity arrives', () => messages.length > 0)
  await api.ok(`DELETE feed/user/ann/${id}/`)
  await until('its removal arrives', () => messages.at(-1).deleted.length > 0)
  const [
    {
      feed,
      app_id: app,
      new: [activity],
    },
    removal,
    ...more
  ] = messages
  assert.deepEqual(
    [feed, app, activity.id, activity.actor.data.name, activity.big],
    ['timeline:bob', 'app', id, 'Ann', '9007199254740993'],
  )
  assert.deepEqual(
    [removal.new, removal.deleted, removal.deleted_foreign_ids, more],
    [[], [id], [['f', time]], []],
  )
})

test("a reaction's target gets it with its group", async () => {
  const messages = await subscribe('ann', 'notification')
  const { id } = await api.ok('POST feed/user/ann/', ACTIVITY)
  await api
    .as('bob')
    .ok('POST reaction/', { kind: 'like', activity_id: id, target_feeds: ['notification:ann'] })
  await until('the notification arrives', () => messages.length > 0)
  const [{ group, object, reaction }] = messages[0].new
  assert.deepEqual([group, object.id, reaction.user_id], ['like', id, 'bob'])
})

test("a token gets nothing of another user's feed, even one that shares its channel", async () => {
  await assert.rejects(subscribe('mal', 'timeline', 'carl'), { code: 403 })
  const messages = await subscribe('linecarl', 'time')
  await api.ok('POST feed/timeline/carl/', ACTIVITY)
  await api.ok('POST feed/time/linecarl/', ACTIVITY)
  await until('its own activity arrives', () => messages.length > 0)
  assert.deepEqual(
    messages.map(({ feed }) => feed),
    ['time:linecarl'],
  )
})

test('a polling client subscribes and unsubscribes, and can neither publish nor use wildcards', async () => {
  const { clientId } = await handshake()
  const subscription = '/site-app-feed-userpoll'
  const signature = sign({ resource: '*', action: 'read', feed_id: 'userpoll' })
  const send = async (message: object): Promise<Json> =>
    (await bayeux([{ clientId, subscription, ext: { api_key: 'key', signature }, ...message }]))[0]
  const refused = [
    { channel: '/meta/subscribe', subscription: '/**' },
    { channel: '/meta/subscribe', subscription: '/site-app-feed-userother' },
    { channel: '/meta/subscribe', ext: { api_key: 'key', signature: `${signature}x` } },
    { channel: `${subscription}/${clientId}`, data: { new: [] } },
  ]
  for (const message of refused) assert.equal((await send(message)).successful, false)
  assert.deepEqual(await send({ channel: '/meta/subscribe', id: '1' }), {
    id: '1',
    clientId,
    channel: '/meta/subscribe',
    subscription,
    successful: true,
  })
  const { id } = await api.ok('POST feed/user/poll/', ACTIVITY)
  const [, news, ...more] = await bayeux({
    channel: '/meta/connect',
    clientId,
    connectionType: 'long-polling',
  })
  assert.deepEqual([news.channel, news.data.new[0].id, more], [subscription, id, []])
  assert.equal((await send({ channel: '/meta/unsubscribe' })).subscription, subscription)
})

const subscribes = async (feed: string): Promise<boolean> => {
  const { clientId } = await handshake()
  const signature = sign({ resource: 'feed', action: 'write', feed_id: feed })
  const [reply] = await bayeux({
    channel: '/meta/subscribe',
    clientId,
    subscription: '/site-app-feed-timelinego',
    ext: { api_key: 'key', signature },
  })
  await bayeux({ channel: '/meta/disconnect', clientId })
  return reply.successful
}

test('a write token subscribes only if it names the feed', async () => {
  assert.deepEqual(
    [await subscribes('timelinego'), await subscribes('timelineother'), await subscribes('*')],
    [true, false, false],
  )
})

test('any message gets a reply', async () => {
  const { clientId } = await handshake()
  const channel = fc.constantFrom(
    '/meta/subscribe',
    '/meta/unsubscribe',
    '/meta/connect',
    '/meta/x',
    '/a',
    '',
    7,
  )
  const any = fc.jsonValue({ maxDepth: 2 })
  const message = fc.record({
    channel,
    clientId: fc.oneof(fc.constant(clientId), any),
    subscription: any,
    ext: any,
    id: any,
    advice: any,
    connectionType: any,
  })
  await fc.assert(
    fc.property(fc.oneof(message, any), async (given) => {
      assert.deepEqual(
        (await bayeux([given])).map(({ successful }) => successful),
        [false],
      )
    }),
    { numRuns: 100 },
  )
})

test('other origins and too many clients are refused', async () => {
  const response = await fetch(service.realtimeUrl, {
    method: 'POST',
    headers: { origin: 'https://other.example.com' },
  })
  assert.equal(response.status, 403)
  const jsonp = await fetch(`${service.realtimeUrl}?message=[]`, {
    headers: { referer: 'https://other.example.com/' },
  })
  assert.equal(jsonp.status, 403)
  const replies = await Promise.all(Array.from({ length: 9 }, handshake))
  assert.match(replies.find(({ successful }) => !successful).error, /Too many clients/)
})
