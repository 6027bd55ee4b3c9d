import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'

import { PublishFailure, TopicFull } from '@tsq/broker'
import type { StatsSnapshot } from '@tsq/admin'
import type { TopicName } from '@tsq/protocol'

import type { Nsqd } from '../../src/index.ts'
import { call, get, getJson, post } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'
import { monitored } from './support.ts'

/** Once over HTTP and once over TCP. */
async function publishRefused(nsqd: Nsqd, topic: string, body: string): Promise<void> {
  const { status } = await call(nsqd.httpAddress, 'POST', `/pub?topic=${topic}`, body)
  assert.ok(status >= 400)
  const socket = connect(nsqd.tcpPort, '127.0.0.1')
  socket.end(`  V2PUB ${topic}\n\0\0\0${String.fromCharCode(body.length)}${body}`)
  await once(socket.resume(), 'close')
}

test('refusals over both protocols are in /stats and the metrics, by reason', async (t) => {
  const nsqd = await runNsqd(t, {
    maxMsgSize: 10,
    metricsMaxSeries: 2,
    topics: [{ match: 't', max_depth: 1 }],
  })
  await post(nsqd, '/pub?topic=t', 'm')
  await publishRefused(nsqd, 't', 'm')
  await publishRefused(nsqd, 't', 'much too long')
  await publishRefused(nsqd, '%zz', 'm')
  nsqd.drain()
  await publishRefused(nsqd, 'new', 'm')
  const listed = async (query: string) => {
    const { flow } = (await getJson(nsqd, `/stats?format=json${query}`)) as StatsSnapshot
    return flow!.flatMap((one) =>
      one.refusals!.map(({ reason, count }) => `${one.topic_name} ${reason} ${count}`),
    )
  }
  assert.deepEqual(await listed(''), [
    't max_depth 2',
    't invalid 2',
    '(other) invalid 2',
    'new stopping 2',
  ])
  assert.deepEqual(await listed('&topic=new'), ['new stopping 2'])
  assert.deepEqual(
    (await get(nsqd, '/metrics')).match(/(?<=^nsqd_topic_refused_publishes_total).*/gm),
    [
      '{topic="t",reason="max_depth"} 2',
      '{topic="t",reason="invalid"} 2',
      '{topic="(other)",reason="invalid"} 2',
      '{topic="(other)",reason="stopping"} 2',
    ],
  )
})

test('a denied login is reported for an hour', () => {
  const { flow, broker } = monitored()
  flow.refusals.denied('E_AUTH_FAILED', 'E_AUTH_FAILED for AUTH', '10.0.0.7')
  assert.deepEqual(flow.refusals.denials, {
    count: 1,
    first_age_ms: 0,
    last_age_ms: 0,
    error: 'E_AUTH_FAILED for AUTH',
    code: 'E_AUTH_FAILED',
    host: '10.0.0.7',
  })
  broker.advance(3_600_000)
  assert.equal(flow.refusals.denials, undefined)
})

test('a run of refusals is logged once, an error for a minute, and a notice for an hour', () => {
  const { broker, flow, pass, status } = monitored()
  pass(3, () => flow.refusals.failed(broker.t.name, new TopicFull('full')))
  assert.deepEqual(broker.notes, ['TOPIC(t): refusing publishes (max_depth): full'])
  assert.match(
    status(),
    /^error PUBLISHES_REFUSED a refused 3 publish requests to t, the last 1 s ago: full/,
  )
  pass(59)
  assert.match(status(), /^notice PUBLISHES_REFUSED/)
  pass(3_545)
  assert.equal(status(), '')
})

test('a disk that refuses any number of new topics is one finding, and takes bounded memory', () => {
  const { flow, status } = monitored()
  const failure = new PublishFailure('disk', 'cannot create it', {
    cause: Object.assign(new Error('cannot create it'), { code: 'ENOSPC' }),
  })
  for (let i = 0; i < 1_000; i++) flow.refusals.failed(`t${i}` as TopicName, failure)
  assert.equal(flow.refusals.topics.length, 101)
  assert.match(status(), /^error PUBLISHES_REFUSED a refused 1,000 .*enlarge the disk.*$/)
})

test("a refusal is listed under its failure's reason, whatever its text", () => {
  const { broker, flow } = monitored()
  const reasons = ['maintenance', 'disk', 'replication', 'stopping', 'other'] as const
  for (const reason of reasons)
    flow.refusals.failed(broker.t.name, new PublishFailure(reason, 'exiting'))
  assert.deepEqual(
    flow.refusals.of('t').map(({ reason, code }) => [reason, code]),
    reasons.map((reason) => [reason, '']),
  )
})

test('a topic that has refused is reported for as long as it stays full', () => {
  const { broker, pass, status } = monitored({ max_depth: 1 })
  broker.channel('t', 'c')
  broker.pub('1')
  assert.throws(() => broker.pub('2'), TopicFull)
  pass(70)
  assert.match(status(), /would refuse the next publish to t: t\/c is full/)
  const consumer = broker.consume()
  pass(1, () => consumer.finishAll())
  assert.doesNotMatch(status(), /would refuse/)
})

test('a worker that is told to declare its queue is no denied client', async (t) => {
  const nsqd = await runNsqd(t)
  for (const [query, status, denials] of [
    ['channel=workers&declared=true', 409, undefined],
    ['channel=no+name', 400, 1],
  ] as const) {
    const response = await call(nsqd.httpAddress, 'POST', `/receive?topic=mail&${query}`)
    assert.deepEqual([response.status, nsqd.flow.refusals.denials?.count], [status, denials])
  }
})
