import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { deadTopicName } from '@tsq/broker'

import type { Nsqd, NsqdOptions } from '../../../src/index.ts'
import { call, post } from '../../support/http.ts'
import { runNsqd } from '../../support/nsqd.ts'

const DEAD = 't.c.dead'
/** Each with the scope that its error names. */
const DISCARDING = [
  ['/topic/delete?topic=t', 'topic'],
  ['/topic/delete?topic=t&dry_run=true', 'topic'],
  ['/topic/delete?topic=t&tombstone=true', 'topic'],
  ['/topic/empty?topic=t', 'topic'],
  ['/channel/delete?topic=t&channel=c', 'channel'],
  ['/channel/empty?topic=t&channel=c', 'channel'],
  ['/channel/seek?topic=t&channel=c&to=end', 'channel'],
  ['/channel/seek?topic=t&channel=c&to=channel:other', 'channel'],
  ['/dead/drop?topic=t&channel=c', 'channel'],
  [`/topic/delete?topic=${DEAD}`, 'channel'],
  [`/topic/empty?topic=${DEAD}`, 'channel'],
  [`/channel/empty?topic=${DEAD}&channel=kept`, 'channel'],
  [`/channel/delete?topic=${DEAD}&channel=kept`, 'channel'],
  [`/channel/seek?topic=${DEAD}&channel=kept&to=end`, 'channel'],
] as const

async function stage(t: TestContext, options: Partial<NsqdOptions> = {}): Promise<Nsqd> {
  const nsqd = await runNsqd(t, options)
  for (const [topic, channel] of [
    ['t', 'c'],
    ['t', 'other'],
    [DEAD, 'kept'],
  ]) {
    await post(nsqd, `/topic/create?topic=${topic}`)
    await post(nsqd, `/channel/create?topic=${topic}&channel=${channel}`)
  }
  await post(nsqd, '/pub?topic=t', 'm')
  return nsqd
}

const set = ({ httpAddress }: Nsqd, query: string, value: string) =>
  call(httpAddress, 'PUT', `/topic/settings?${query}`, `{"protected":"${value}"}`)
const statusOf = async ({ httpAddress }: Nsqd, target: string) =>
  (await call(httpAddress, 'POST', target)).status

test('every route that discards in bulk is refused, with the command that lifts the protection', async (t) => {
  const nsqd = await stage(t, { topics: [{ match: '*', protected: true }] })
  for (const [target, scope] of DISCARDING) {
    const { status, body } = await call(nsqd.httpAddress, 'POST', target)
    const { message, detail } = JSON.parse(body)
    assert.deepEqual([status, message], [409, 'TOPIC_PROTECTED'], target)
    assert.ok(
      detail.endsWith(`"tsq ${scope} set ${scope === 'topic' ? 't' : 't c'} protected=no"`),
      detail,
    )
  }
  for (const target of [
    '/channel/seek?topic=t&channel=c&to=end&keep_unread=true',
    '/channel/seek?topic=t&channel=c&to=end&dry_run=true',
    '/channel/seek?topic=t&channel=c&to=beginning',
    '/dead/drop?topic=t&channel=c&id=0000000000000001',
    '/dead/return?topic=t&channel=c',
    '/channel/pause?topic=t&channel=c',
    '/channel/create?topic=t&channel=e%23ephemeral',
    '/channel/delete?topic=t&channel=e%23ephemeral',
    '/topic/create?topic=e%23ephemeral',
    '/topic/delete?topic=e%23ephemeral',
  ]) {
    assert.equal(await statusOf(nsqd, target), 200, target)
  }
  const depths = [...nsqd.broker.find('t')!.channels.values()].map((one) => one.stats().depth)
  assert.deepEqual(depths, [1, 1])

  await set(nsqd, 'topic=t&channel=other', 'no')
  assert.equal(await statusOf(nsqd, '/channel/delete?topic=t&channel=other'), 200)
  await set(nsqd, 'topic=t', 'no')
  for (const topic of [DEAD, 't'])
    assert.equal(await statusOf(nsqd, `/topic/delete?topic=${topic}`), 200)
})

test('a protected channel protects its topic and its dead letters, whatever their name, but no other channel', async (t) => {
  const nsqd = await stage(t)
  for (const channel of ['with.dot', 'x'.repeat(64)]) {
    const dead = deadTopicName('t', channel)!
    await post(nsqd, `/channel/create?topic=t&channel=${channel}`)
    await post(nsqd, `/topic/create?topic=${dead}`)
    await set(nsqd, `topic=t&channel=${channel}`, 'yes')
    assert.equal(await statusOf(nsqd, `/topic/delete?topic=${dead}`), 409)
  }
  assert.equal(await statusOf(nsqd, '/topic/delete?topic=t'), 409)
  assert.equal(await statusOf(nsqd, '/channel/empty?topic=t&channel=c'), 200)
  assert.equal(await statusOf(nsqd, `/topic/delete?topic=${DEAD}`), 200)
})

test('what is ephemeral cannot be protected', async (t) => {
  const nsqd = await stage(t)
  await post(nsqd, '/channel/create?topic=t&channel=e%23ephemeral')
  for (const query of ['topic=e%23ephemeral', 'topic=t&channel=e%23ephemeral'])
    assert.match((await set(nsqd, query, 'yes')).body, /INVALID_SETTING protected: an ephemeral/)
})
