// A response that any node has confirmed survives the loss of the node that applied it.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { outcomesIn, type Reply, tokensIn } from '../../receive/socketless.ts'
import { consumerOn, stage } from '../remote/support.ts'
import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import type { SimulatedNode } from '../simulation/node.ts'
import { serverOf } from '../simulation/receive/servers.ts'
import { CHANNEL } from '../support.ts'
import { workerOn } from './support.ts'

const FLAGS = { msgTimeoutMs: 10_000 }
/** Long enough for a failover, and for a restored lease to expire. */
const FAILOVER_MS = 50_000

/** Jobs 1 and 2 wait in a log of `owner`, and the worker talks to `entry`. */
interface Setup {
  readonly cluster: SimulatedCluster
  readonly owner: SimulatedNode
  readonly entry: SimulatedNode
}

async function partition(where: 'leader' | 'relay'): Promise<Setup> {
  const staged = await stage({}, FLAGS)
  await staged.publish([0, 1])
  return { cluster: staged.cluster, owner: staged.leader, entry: staged[where] }
}

const LOGS: Record<string, () => Promise<Setup>> = {
  'a partition on its leader': () => partition('leader'),
  'a partition that another node leads': () => partition('relay'),
}

async function post(
  { cluster, entry }: Setup,
  path: string,
  fields: object,
  headers = {},
): Promise<Reply> {
  let reply: Reply | undefined
  void serverOf(entry)
    .post(path, fields, undefined, headers)
    .response.then((one) => (reply = one))
  assert.ok(await cluster.timeline.until(() => reply !== undefined, 10_000, 0.05))
  return reply!
}

const RECEIVE = { topic: TOPIC, channel: CHANNEL, wait: '1s' }

/** Each takes both jobs. It returns a function that finishes job 1, and says whether that was confirmed within 2.5 s. */
const WORKERS: Record<string, (setup: Setup) => Promise<() => Promise<boolean>>> = {
  TCP: async ({ cluster, entry }) => {
    const { worker, runs } = workerOn(cluster, entry, 2)
    assert.ok(await cluster.timeline.until(() => runs.length === 2, 2_000))
    return async () => {
      runs[0]!.respond('FIN')
      const isConfirmed = await cluster.timeline.until(
        () => worker.responses.size === 0,
        2_500,
        0.05,
      )
      worker.kill()
      return isConfirmed
    }
  },
  HTTP: async (setup) => {
    const tokens = tokensIn(await post(setup, '/receive', RECEIVE))
    return async () => (await post(setup, '/finish', { tokens })).status === 200
  },
}

for (const [log, setUp] of Object.entries(LOGS)) {
  for (const [protocol, start] of Object.entries(WORKERS)) {
    test(`a confirmed finish over ${protocol} survives a failover of ${log}`, async () => {
      const setup = await setUp()
      const { cluster, owner } = setup
      const finish = await start(setup)
      assert.ok(await finish())
      owner.link.cutUntilMs = Infinity
      owner.kill()
      await cluster.timeline.pass(FAILOVER_MS)
      const consumers = cluster.listening.map((node) => consumerOn(node, { finishes: true }))
      await cluster.timeline.pass(3_000)
      const ids = consumers.flatMap(({ received }) =>
        received.map(({ body }) => JSON.parse(body).id),
      )
      assert.deepEqual(ids, [2])
    })

    test(`a finish over ${protocol} is not confirmed before the stream of ${log} has it`, async () => {
      const setup = await setUp()
      const finish = await start(setup)
      const { replica } = setup.owner.broker.find(TOPIC)!.parts.at(-1)!
      replica!.written = () => new Promise(() => {})
      assert.equal(await finish(), false)
    })
  }
}

test('without a quorum, a worker learns that its finish is unsaved and still gets jobs', async () => {
  const setup = await partition('leader')
  const headers = { 'x-tsq-worker': 'w' }
  const finish = tokensIn(await post(setup, '/receive', RECEIVE, headers))
  setup.owner.link.cutUntilMs = setup.cluster.timeline.now + 4_000
  const reply = await post(setup, '/receive', { ...RECEIVE, finish }, headers)
  const results = [{ token: finish[0], outcome: 'unavailable', unsaved: true }]
  assert.deepEqual([reply.status, reply.results, reply.messages.length], [200, results, 1])
  const repeat = await post(setup, '/receive', { ...RECEIVE, finish })
  assert.deepEqual(
    [repeat.status, repeat.results],
    [503, results],
    'others may check only the status',
  )
  await setup.cluster.timeline.pass(6_000)
  assert.deepEqual(outcomesIn(await post(setup, '/finish', { tokens: finish })), ['lost'])
})
