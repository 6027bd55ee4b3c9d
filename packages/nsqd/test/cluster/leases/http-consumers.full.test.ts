// HTTP consumers of a partitioned topic, whichever node each request reaches.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { outcomesIn, type Reply, tokensIn } from '../../receive/socketless.ts'
import { stage } from '../remote/support.ts'
import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedNode } from '../simulation/node.ts'
import { serverOf } from '../simulation/receive/servers.ts'
import { CHANNEL } from '../support.ts'
import { moveTo } from './support.ts'

const seenIn = ({ messages }: Reply): string[] =>
  messages.map(({ body, attempts }) => `${JSON.parse(body!).id}/${attempts}`)

async function setUp(values: object = {}) {
  const staged = await stage(values)
  const { timeline } = staged.cluster
  const post = async (
    node: SimulatedNode,
    path: string,
    fields: object,
    headers = {},
  ): Promise<Reply> => {
    let reply: Reply | undefined
    void serverOf(node)
      .post(path, fields, undefined, headers)
      .response.then((one) => (reply = one))
    assert.ok(await timeline.until(() => reply !== undefined, 60_000, 1))
    return reply!
  }
  const receive = (node: SimulatedNode, fields: object = {}): Promise<Reply> =>
    post(node, '/receive', { topic: TOPIC, channel: CHANNEL, wait: 0, ...fields })
  return { ...staged, timeline, post, receive }
}

test('a job is received, renewed and finished at three nodes, also across a handover', async () => {
  const { cluster, leader, relay, other, publish, pass, post, receive } = await setUp()
  await publish([0, 0])
  const first = await receive(relay, { max: 10, lease: '5s' })
  assert.deepEqual(seenIn(first), ['1/1'])
  const tokens = tokensIn(first)
  assert.deepEqual(outcomesIn(await post(other, '/extend', { tokens, lease: '1m' })), ['ok'])
  await moveTo(cluster, other)
  await pass(30_000)
  const second = await receive(leader, { finish: tokens })
  assert.deepEqual([outcomesIn(second), seenIn(second)], [['ok'], ['2/1']])
  assert.deepEqual(outcomesIn(await post(relay, '/finish', { tokens })), ['lost'])
})

test("a job in flight on the leader does not keep its messages from another node's request", async () => {
  const { leader, relay, publish, receive } = await setUp()
  await publish([0, 1, 2])
  assert.deepEqual(seenIn(await receive(leader)), ['1/1'])
  assert.deepEqual(seenIn(await receive(relay)), ['2/1'])
})

test('a relay does not count leases that are finished through other nodes', async () => {
  const { leader, relay, publish, post, receive } = await setUp()
  await publish([0])
  await post(leader, '/finish', { tokens: tokensIn(await receive(relay)) })
  const [consumer] = serverOf(relay).consumers
  assert.equal(consumer!.inFlightElsewhere, 0)
})

test("a node's own partitions do not starve those of the others", async () => {
  const { leader, publish, pass, receive } = await setUp({ partitions: 3 })
  await pass(10_000)
  await receive(leader)
  const keys = [...Array(12).keys()]
  await publish([...keys, ...keys])
  await pass(500)
  assert.equal((await receive(leader, { max: 100 })).messages.length, keys.length)
})

test('a finish without a leader fails, and succeeds when it is repeated', async () => {
  const { leader, relay, publish, pass, post, receive } = await setUp()
  await publish([0, 0])
  const tokens = tokensIn(await receive(relay))
  await pass(3_000)
  leader.kill()
  const refused = await receive(relay, { finish: tokens })
  assert.deepEqual(
    [refused.status, refused.message, outcomesIn(refused)],
    [503, 'LEASE_UNAVAILABLE', ['unavailable']],
  )
  await pass(15_000)
  assert.deepEqual(outcomesIn(await post(relay, '/finish', { tokens })), ['ok'])
  assert.deepEqual(seenIn(await receive(relay)), ['2/1'])
})

test('a node that is cut off calls no lease lost', async () => {
  const { relay, isolate, publish, pass, post, receive } = await setUp()
  await publish([0])
  const tokens = tokensIn(await receive(relay))
  isolate(relay, 120_000)
  await pass(40_000)
  assert.deepEqual(outcomesIn(await post(relay, '/extend', { tokens })), ['unavailable'])
})

test('the token of a deleted channel is lost, so that its worker goes on', async () => {
  const { cluster, relay, other, publish, pass, receive } = await setUp()
  await publish([0])
  const tokens = tokensIn(await receive(relay))
  await cluster.change({ kind: 'delete', channel: CHANNEL })
  await pass(1_000)
  const reply = await receive(other, { finish: tokens })
  assert.deepEqual([reply.status, outcomesIn(reply)], [200, ['lost']])
})

test('a receive creates its channel in the whole cluster', async () => {
  const { relay, other, publish, receive } = await setUp()
  assert.equal((await receive(relay, { channel: 'new' })).status, 200)
  await publish([0])
  assert.deepEqual(seenIn(await receive(other, { channel: 'new' })), ['1/1'])
})

test("a worker's crashes and stops are told apart through other nodes, and across a handover", async () => {
  const { cluster, relay, other, publish, pass, post } = await setUp({ max_attempts: 1 })
  await publish([0])
  const suspected: boolean[] = []
  for (const [run, stopping] of ['true', 'true', 'false', 'false', 'false'].entries()) {
    const headers = { 'x-tsq-worker': `w${run}` }
    const reply = await post(
      relay,
      '/receive',
      { topic: TOPIC, channel: CHANNEL, lease: '10s' },
      headers,
    )
    assert.deepEqual(seenIn(reply), ['1/1'])
    suspected.push(reply.messages[0]!.suspect === true)
    if (run === 3) await moveTo(cluster, other)
    const renewed = await post(other, '/extend', { tokens: tokensIn(reply), stopping }, headers)
    assert.deepEqual(outcomesIn(renewed), ['ok'])
    await pass(15_000)
  }
  assert.deepEqual(suspected, [false, false, false, false, true])
})
