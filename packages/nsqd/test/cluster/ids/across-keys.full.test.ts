import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

import { SEED } from '@tsq/testing'

import { TOPIC } from '../simulation/clients.ts'
import { type Job, JobClient, type Publish } from '../simulation/ids/job-client.ts'
import { leaderOf } from '../support.ts'

const KEYS = Array.from({ length: 12 }, (_, key) => key)

/** `earlier` and `later` have one id, and keys that the nodes `from` and `to` lead. `via` leads neither. */
async function start(values = {}) {
  const client = await JobClient.start(SEED, { partitions: 3, ...values })
  const { cluster } = client
  const { timeline, nats } = cluster
  const nodeOf = (key: number) => leaderOf(cluster, client.shardOf(key))!
  assert.ok(
    await timeline.until(() => new Set(KEYS.map(nodeOf).filter(Boolean)).size === 3, 120_000),
  )
  const key = KEYS.find((one) => nodeOf(one) !== nodeOf(0))!
  const [from, to] = [nodeOf(0), nodeOf(key)]
  const via = cluster.listening.find((one) => one !== from && one !== to)!
  const { records } = nats.shards.byName.get(String(client.shardOf(key)))!
  const isStored = (): boolean => [...records.values()].some((one) => one.includes('"later"'))
  return {
    client,
    cluster,
    timeline,
    from,
    to,
    via,
    earlier: { id: 'x', key: 0, name: 'earlier' },
    later: { id: 'x', key, name: 'later' },
    publish: async (...all: Publish[]) =>
      assert.ok(await timeline.wait(client.publish(via, ...all))),
    untilLaterIsStored: async () => assert.ok(await timeline.until(isStored, 2_000, 0.25)),
    deliveries: (): Promise<string[]> => {
      client.work()
      return client.drain()
    },
  }
}

const jobOf = (key: number): Job => ({ id: 'x', key, name: `job${key}` })

describe('one id under several keys, with track_ids', () => {
  it('is stored once by concurrent adds, and the others count as duplicates', async () => {
    const { client, cluster, timeline, deliveries } = await start()
    const adds = KEYS.map((key) => client.publish(cluster.nodes[key % 3]!, [jobOf(key)]))
    assert.ok((await timeline.wait(Promise.all(adds))).every(Boolean))
    assert.equal((await deliveries()).length, 1)
    const parts = cluster.nodes.flatMap(({ broker }) => broker.find(TOPIC)!.parts)
    assert.equal(
      parts.reduce((sum, { intake }) => sum + intake.duplicateCount, 0),
      KEYS.length - 1,
    )
  })

  it('has one job after concurrent replacements, and lets one concurrent update win', async () => {
    const { client, cluster, timeline, via, deliveries } = await start()
    const replaceAll = async (offset: number, query?: string) => {
      const all = KEYS.map((key) =>
        client.replace(cluster.nodes[key % 3]!, jobOf(offset + key), query),
      )
      return (await timeline.wait(Promise.all(all))).map(({ result }) => String(result))
    }
    assert.deepEqual(
      (await replaceAll(0)).filter((one) => one !== 'replaced'),
      ['added'],
    )
    const { id } = await timeline.wait(client.find(via, 'x'))
    const updates = await replaceAll(100, `&if_id=${id}`)
    assert.deepEqual(
      updates.filter((one) => one !== 'changed'),
      ['replaced'],
    )
    assert.deepEqual(await deliveries(), [`job${100 + updates.indexOf('replaced')}`])
  })

  it('applies pipelined publishes in their order, also those without an id', async () => {
    const { publish, later, deliveries } = await start()
    await publish(
      ...KEYS.map((key): Publish => [jobOf(key), { '##replace': `token${key}` }]),
      [{ ...later, name: 'cancellation' }, { '##cancel': 'token' }],
      [later],
      [jobOf(0)],
      [{ ...later, id: '', name: 'without id' }],
      [{ ...later, id: 'y', name: 'last' }],
    )
    assert.deepEqual(await deliveries(), ['later', 'without id', 'last'])
  })

  it('neither starts nor cancels a job while its replacement is being stored', async () => {
    const { client, timeline, from, to, via, earlier, later, publish, untilLaterIsStored } =
      await start()
    await publish([earlier])
    const replaced = client.replace(via, later)
    await untilLaterIsStored()
    to.clock.pauseFor(500)
    client.work(from)
    for (const route of ['POST /message/cancel', 'POST /message/promote'])
      assert.equal((await timeline.wait(client.request(from, route, 'publish_id=x'))).status, 503)
    assert.equal((await timeline.wait(replaced)).result, 'replaced')
    assert.deepEqual(await client.drain(), ['later'])
  })

  for (const victim of ['from', 'to', 'via'] as const) {
    it(`completes a replacement that has run before its retry, after the node "${victim}" was killed halfway`, async () => {
      const setup = await start()
      const { client, cluster, timeline, earlier, later } = setup
      await setup.publish([earlier, { '##defer': '40000' }])
      const first = client.replace(setup.via, later)
      await setup.untilLaterIsStored()
      setup[victim].kill()
      await timeline.wait(first)
      await timeline.pass(8_000)
      assert.deepEqual(await setup.deliveries(), ['later'])
      const retry = await timeline.wait(client.replace(cluster.listening[0]!, later))
      assert.equal(retry.result, 'duplicate')
      await timeline.pass(40_000)
      assert.deepEqual(await client.drain(), ['later'])
    })
  }

  it('delivers the job if the node that was about to replace it has failed', async () => {
    const { client, timeline, from, via, earlier, later, publish, deliveries } = await start()
    await publish([earlier])
    const { id } = await timeline.wait(client.find(via, 'x'))
    void client.replace(via, later)
    assert.ok(await timeline.until(() => from.coordinator.idLocks.isMoving(TOPIC, id!), 100, 0.1))
    via.kill()
    assert.deepEqual(await deliveries(), ['earlier'])
  })

  it('does not undo a later replacement when an earlier one is retried', async () => {
    const { publish, earlier, later, deliveries } = await start()
    const retried: Publish = [later, { '##replace': 'first' }]
    await publish(
      [earlier],
      retried,
      [{ ...earlier, name: 'last' }, { '##replace': 'second' }],
      retried,
    )
    assert.deepEqual(await deliveries(), ['last'])
  })

  it('gives a repeated add the receipt of its first attempt', async () => {
    const { client, timeline, via, earlier } = await start()
    const add = (token: string) => timeline.wait(client.addForReceipt(via, earlier, token))
    const first = await add('first')
    assert.deepEqual(await add('first'), first)
    assert.notDeepEqual(await add('second'), first)
  })

  it('keeps the job if its replacement is refused', async () => {
    const { client, timeline, via, earlier, later, publish, deliveries } = await start({
      max_depth: 1,
    })
    await publish([earlier], [{ ...later, id: 'y', name: 'other' }])
    assert.equal((await timeline.wait(client.replace(via, later))).status, 503)
    assert.deepEqual((await deliveries()).toSorted(), ['earlier', 'other'])
  })

  it('lets a replacement wait for the run under the former key', async () => {
    const { client, timeline, via, earlier, later, publish } = await start()
    await publish([earlier])
    client.work()
    await timeline.pass(2_000)
    assert.equal((await timeline.wait(client.replace(via, later))).result, 'running')
    assert.equal(
      (await timeline.wait(client.replace(via, later, '&after_run=true'))).result,
      'replaced',
    )
    await publish([{ ...later, name: 'last' }, { '##replace': 'last' }])
    await timeline.pass(2_000)
    assert.deepEqual(client.delivered, [earlier])
    assert.deepEqual(await client.drain(), ['earlier', 'last'])
  })

  it('goes on adding during a long outage of another shard, but refuses to replace or cancel', async () => {
    const { client, cluster, timeline, via, earlier, later, publish, deliveries } = await start()
    await publish([earlier])
    cluster.nats.elect([String(client.shardOf(0))], 60_000)
    await timeline.pass(5_000)
    await publish([{ ...later, id: 'y', name: 'first' }])
    const refused = Promise.all([
      client.replace(via, later),
      client.publish(via, [later, { '##cancel': 'token' }]),
    ])
    const startMs = timeline.now
    await publish([{ ...later, id: 'z', name: 'second' }])
    assert.ok(timeline.now - startMs < 500)
    const [{ status }, isCancelled] = await timeline.wait(refused)
    assert.deepEqual([status, isCancelled], [503, false])
    await timeline.pass(50_000)
    assert.deepEqual((await deliveries()).toSorted(), ['earlier', 'first', 'second'])
  })

  it('is found in a partition that was retired', async () => {
    const { client, cluster, publish, deliveries } = await start()
    const jobs = KEYS.map((key): Job => ({ ...jobOf(key), id: `id${key}` }))
    await publish(...jobs.map((job): Publish => [job]))
    await deliveries()
    await cluster.change({ kind: 'set', values: { partitions: 1 } })
    await cluster.timeline.pass(1_000)
    await publish(...jobs.map((job): Publish => [{ ...job, key: 0 }]))
    assert.equal((await client.drain()).length, KEYS.length)
  })

  it('is not looked for in other partitions while a node is too old', async (t) => {
    const { timeline, via, earlier, later, publish, deliveries } = await start()
    t.mock.method(via.coordinator.peers, 'lacking', (feature: string) =>
      feature === 'id_locks' ? ['old:4151'] : [],
    )
    await timeline.pass(1_000)
    await publish([earlier], [later], [earlier])
    assert.deepEqual((await deliveries()).toSorted(), ['earlier', 'later'])
  })
})
