import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { encodeResponse, homeOf, withPartitionTag } from '@tsq/protocol'
import type { GivenPoolOptions } from '../../src/producer/pool-options.ts'
import { ProducerPool } from '../../src/producer/producer-pool.ts'
import { FakeNsqd } from '../support/fake-nsqd.ts'

const OK = encodeResponse('OK')

const bodiesOf = ({ commands }: { commands: string[] }): string[] =>
  commands.map((command) => command.slice(-1))

/** A pool of two nodes, of which `slow` has read the publishes a and b of one key and has not responded. */
async function setUp(t: TestContext, isPartitioned: boolean, options: GivenPoolOptions = {}) {
  t.mock.timers.enable({ apis: ['setInterval'] })
  // No tick may look like the end of a pause.
  t.mock.method(performance, 'now', () => 0)
  t.mock.method(Date, 'now', () => 0)
  const ok = isPartitioned ? withPartitionTag(OK, 7) : OK
  const start = (isSlow: boolean): Promise<FakeNsqd> =>
    FakeNsqd.start({
      identify: { extend_support: true, partition_tags: true, fast_heartbeats: true },
      grants: { tls: true },
      onCommand: ({ name, bodies }, session) => {
        if (name !== 'PUB_EXT') return false
        if (!isSlow || String(bodies[0]).endsWith('first')) session.raw(ok)
        return true
      },
    })
  const [slow, other] = await Promise.all([start(true), start(false)])
  const pool = new ProducerPool({
    nsqd: [slow.address, other.address],
    ...options,
  })
  t.after(() => Promise.all([pool.close(), slow.close(), other.close()]))
  let connected = 0
  pool.on('connect', () => connected++).on('disconnect', () => connected--)
  await slow.until(() => connected === 2)
  let key = 'k'
  while (homeOf(key, [slow, other]) !== slow) key += 'k'
  await pool.publish('t', 'first', { key })
  const published = Promise.all(['a', 'b'].map((body) => pool.publish('t', body, { key })))
  await slow.until(() => slow.commands.length === 3)
  /** Returns the number of connections afterwards. */
  const pass = async (seconds: number, beating: FakeNsqd[]): Promise<number> => {
    for (let second = 0; second < seconds; second++) {
      for (const node of beating) {
        const { nops } = node.last
        node.last.respond('_heartbeat_')
        await node.until(() => node.last.nops > nops)
      }
      t.mock.timers.tick(1_000)
    }
    return connected
  }
  return { slow, other, published, pass }
}

for (const tls of [false, { rejectUnauthorized: false }]) {
  void test(`the keys of a silent node move after 4 s, in order${tls ? ', with TLS' : ''}`, async (t) => {
    const { other, published, pass } = await setUp(t, true, { tls })
    assert.equal(await pass(4, [other]), 2)
    assert.equal(await pass(1, [other]), 1)
    await published
    assert.deepEqual(bodiesOf(other), ['a', 'b'])
  })
}

for (const [when, isPartitioned, beating] of [
  ['the node sends heartbeats', true, ['slow', 'other']],
  ['all nodes are silent', true, []],
  ['no topic is partitioned', false, ['other']],
] as const) {
  void test(`nothing is sent again while ${when}`, async (t) => {
    const { pass, published, ...nodes } = await setUp(t, isPartitioned)
    assert.equal(
      await pass(
        10,
        beating.map((name) => nodes[name]),
      ),
      2,
    )
    nodes.slow.last.raw(Buffer.concat([OK, OK]))
    await published
    assert.deepEqual(nodes.other.commands, [])
  })
}

void test('what a stalled node has not read is sent again, even without retryUnknown', async (t) => {
  const { slow, published } = await setUp(t, true, { retryUnknown: false })
  slow.last.ok()
  slow.last.error('E_STALLED nsqd was paused')
  await slow.until(() => slow.commands.length === 4)
  slow.last.ok()
  await published
  assert.deepEqual(bodiesOf(slow.last), ['b'])
})
