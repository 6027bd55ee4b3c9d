import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ACTIVITY, Api, type Json, startWithSecret } from '../support/api.ts'

const service = await startWithSecret({
  corsOrigins: ['https://app.example.com'],
})
const api = new Api(service.url)
const [vera, eve] = [api.as('vera'), api.as('eve')]
const time = '2026-07-01T12:00:00'
const secret = { ...ACTIVITY, object: 'secret', foreign_id: 'hidden', time }
const { id } = await api.ok('POST feed/private/ben/', { ...secret, to: ['timeline:vera'] })
const comment = { kind: 'comment', activity_id: id, data: { text: 'secret' } }
await vera.ok('POST reaction/', { ...comment, id: 'top' })
await vera.ok('POST reaction/', { ...comment, id: 'reply', parent: 'top' })

test('every read gives a private activity and its reactions only to its readers', async () => {
  const reads = [
    'feed/timeline/vera/',
    'enrich/feed/timeline/vera/',
    `activities/?ids=${id}`,
    `enrich/activities/?foreign_ids=hidden&timestamps=${time}`,
    'reaction/top/',
    'reaction/get_many/?ids=top,reply',
    'reaction/user_id/vera/',
    `reaction/activity_id/${id}/`,
    `reaction/activity_id/${id}/like/?with_activity_data=true`,
    'reaction/reaction_id/top/',
    'reaction/reaction_id/top/like/?with_activity_data=true',
  ]
  for (const path of reads) {
    const [ofServer, ofVera, ofEve] = await Promise.all(
      [api, vera, eve].map(async (one) => (await one.fetch(`GET ${path}`)).text()),
    )
    assert.match(ofServer!, /secret/, path)
    assert.match(ofVera!, /secret/, path)
    assert.doesNotMatch(ofEve!, new RegExp(`secret|${id}`), path)
  }
})

test('no write brings a private activity into a feed of another user', async () => {
  const own = { ...ACTIVITY, actor: 'SU:eve' }
  const open = await eve.ok('POST feed/user/eve/', own)
  const like = { kind: 'like', activity_id: open.id, target_feeds: ['timeline:eve'] }
  const extra = { target_feeds_extra_data: { of: `SA:${id}` } }
  await eve.ok('POST reaction/', { ...like, id: 'own' })
  const writes: [string, Json][] = [
    ['POST feed/timeline/eve/following/', { target: 'timeline:vera' }],
    ['POST feed/user/eve/follows', { target: 'private:ben' }],
    ['POST follow_many/', [{ source: 'timeline:eve', target: 'timeline:vera' }]],
    ['POST feed/timeline/eve/', { ...secret, actor: 'SU:eve' }],
    ['POST feed/timeline/eve/', { ...own, object: `SA:${id}` }],
    ['POST feed/timeline/eve/', { activities: [own, { ...own, deep: [{ of: 'SR:top' }] }] }],
    ['POST feed_targets/timeline/eve/activity_to_targets/', { id, new_targets: ['user:eve'] }],
    ['POST reaction/', { ...like, activity_id: id }],
    ['POST reaction/', { kind: 'like', parent: 'top' }],
    ['POST reaction/', { ...like, ...extra }],
    ['PUT reaction/own/', { target_feeds: ['timeline:eve'], ...extra }],
  ]
  for (const [request, body] of writes) await eve.fails(403, /./, request, body)
  assert.doesNotMatch(JSON.stringify(await eve.ok('GET enrich/feed/timeline/eve/')), /secret/)
})

test('a follower whom the server has admitted reads, reposts and reacts until the unfollow', async () => {
  const fan = api.as('fan')
  await api.ok('POST feed/home/fan/following/', { target: 'private:ben' })
  assert.equal((await fan.ok(`GET activities/?ids=${id}`)).results.length, 1)
  await fan.ok('POST feed/home/fan/', { ...ACTIVITY, actor: 'fan', of: [`SA:${id}`, 'SR:top'] })
  await fan.ok('POST reaction/', { id: 'of-fan', kind: 'like', activity_id: id })
  await api.ok('DELETE feed/home/fan/following/private:ben/')
  assert.deepEqual((await fan.ok(`GET activities/?ids=${id}`)).results, [])
  await fan.fails(403, /no permission/, 'PUT reaction/of-fan/', { target_feeds: ['home:fan'] })
  await fan.ok('GET reaction/of-fan/')
  await fan.ok('DELETE reaction/of-fan/')
})
