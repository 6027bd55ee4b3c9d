// A refusal during a change of partitions must leave a publish the retries that it would otherwise have.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { CHANGING_PARTITIONS } from '@tsq/protocol'
import { until } from '@tsq/testing'
import { WAITS_FOR_PARTITIONS } from '../../src/producer/pool-pauses.ts'
import { ProducerPool } from '../../src/producer/producer-pool.ts'
import { codesOf, connectedCount, keyOf, Node, QUICK } from '../support/publishing.ts'

const PAUSE = `E_PUB_FAILED PUB_EXT failed topic t${CHANGING_PARTITIONS}4 partitions; retry`
const DRAINING = 'E_PUB_FAILED PUB_EXT failed draining [USE_ANOTHER_NODE]'
const DROP = 'the connection drops'

/** The first node responds as listed, and then accepts. `key` belongs to that node. */
async function setUp(t: TestContext, responses: string[], { count = 1, waits = true } = {}) {
  const nodes = await Promise.all(Array.from({ length: count }, () => Node.start()))
  const first = nodes[0]!
  first.refuse = () => {
    if (responses[0] === DROP) first.fake.sessions.at(-1)!.destroy()
    return responses.shift()
  }
  const nsqd = nodes.map(({ address }) => address)
  const pool = new ProducerPool({ nsqd, ...QUICK, ...(waits && { [WAITS_FOR_PARTITIONS]: true }) })
  pool.on('error', () => {})
  t.after(async () => {
    await pool.close()
    await Promise.all(nodes.map((node) => node.fake.close()))
  })
  await until('connected', () => connectedCount(pool) === count)
  return { nodes, pool, key: keyOf(first, nodes) }
}

for (const hasKey of [true, false]) {
  void test(`after a pause, a publish ${hasKey ? 'with' : 'without'} a key survives a lost connection`, async (t) => {
    const { nodes, pool, key } = await setUp(t, [PAUSE, DROP])
    await pool.publish('t', 'x', hasKey ? { key } : {})
    assert.deepEqual(nodes[0]!.stored, ['x'])
  })
}

void test('after a pause, a publish still fails when one node has failed it twice', async (t) => {
  const responses = [PAUSE, DROP, DROP]
  const { pool, key } = await setUp(t, responses)
  assert.deepEqual(await codesOf([pool.publish('t', 'x', { key })]), ['ERR_OUTCOME_UNKNOWN'])
  assert.deepEqual(responses, [])
})

void test('a long pause does not use up the detours of a publish', async (t) => {
  const full = 'E_PUB_FAILED PUB_EXT failed topic t is full'
  const { nodes, pool, key } = await setUp(t, [PAUSE, PAUSE, PAUSE, full, DRAINING], { count: 2 })
  await pool.publish('t', 'x', { key })
  assert.deepEqual(nodes[1]!.stored, ['x'])
})

void test('a pool that does not wait for a pause reports its second refusal', async (t) => {
  const { pool, key } = await setUp(t, [PAUSE, PAUSE], { waits: false })
  await assert.rejects(pool.publish('t', 'x', { key }), /is changing to 4 partitions/)
})
