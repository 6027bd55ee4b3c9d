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
const ADDS = KEYS.map((key): Publish => [jobOf(key)])
const NAMES = KEYS.map((key) => jobOf(key).name).toSorted()
const KEYLESS: Job = { id: 'x', key: undefined, name: 'keyless' }

type Setup = Awaited<ReturnType<typeof start>>

/** The calls that act on an id under all keys, with the jobs that they leave. */
const CALLS: Record<string, [left: string[], call: (setup: Setup) => Promise<unknown>]> = {
  'a replacement': [['keyless'], ({ client, via }) => client.replace(via, KEYLESS)],
  'an update': [
    ['keyless'],
    async ({ client, via }) =>
      client.replace(via, KEYLESS, `&if_id=${(await client.find(via, 'x')).id}`),
  ],
  'a cancellation': [[], ({ client, via }) => client.cancel(via, 'x')],
  'a published cancellation': [
    [],
    ({ client, via }) => client.publish(via, [KEYLESS, { '##cancel': 'token' }]),
  ],
}

describe('one id under several keys, with track_ids', () => {
  it('is stored once for each key, and no add asks another partition', async (t) => {
    const { via, publish, deliveries } = await start()
    const lock = t.mock.method(via.coordinator.idRequests, 'lock')
    await publish(...KEYS.map((key): Publish => [jobOf(key), { '##once': 'shared' }]), ...ADDS)
    assert.deepEqual((await deliveries()).toSorted(), NAMES)
    await publish(...ADDS)
    assert.deepEqual((await deliveries()).toSorted(), NAMES)
    assert.equal(lock.mock.callCount(), 0)
  })

  for (const failsOver of [false, true]) {
    const suffix = failsOver ? ', through failovers' : ''
    const disturb = async ({ cluster, timeline, from, to }: Setup, turn: 0 | 1): Promise<void> => {
      const node = turn === 0 ? from : to
      if (failsOver) node.kill()
      await timeline.pass(10_000)
      if (failsOver) void cluster.restart(node)
      await timeline.pass(5_000)
    }

    it(`stays taken under each key after dedupe_for while it is pending${suffix}`, async () => {
      const setup = await start({ dedupe_for: '1s' })
      await setup.publish(...ADDS.slice(0, 8))
      await disturb(setup, 0)
      await setup.publish(...ADDS)
      assert.deepEqual((await setup.deliveries()).toSorted(), NAMES)
    })

    for (const [name, [left, call]] of Object.entries(CALLS)) {
      it(`loses the jobs of all keys to ${name}, and is then free under them${suffix}`, async () => {
        const setup = await start()
        await setup.publish(...ADDS)
        await disturb(setup, 0)
        await setup.timeline.wait(call(setup))
        await disturb(setup, 1)
        assert.deepEqual(await setup.deliveries(), left)
        await setup.publish(...ADDS)
        assert.deepEqual((await setup.deliveries()).toSorted(), [...NAMES, ...left])
      })
    }
  }

  it('is freed under all keys by a cancellation after its jobs have ended', async () => {
    const { publish, deliveries } = await start()
    await publish(...ADDS)
    await deliveries()
    await publish([KEYLESS, { '##cancel': 'token' }], ...ADDS)
    assert.equal((await deliveries()).length, 2 * KEYS.length)
  })

  it('loses its waiting jobs to a replacement although later ones are running', async () => {
    const { client, timeline, via, publish } = await start()
    await publish(...KEYS.map((key): Publish => [jobOf(100 + key), { '##defer': '5000' }]), ...ADDS)
    client.work()
    await timeline.pass(2_000)
    assert.equal((await timeline.wait(client.replace(via, KEYLESS))).result, 'replaced')
    assert.deepEqual((await client.drain()).toSorted(), [...NAMES, 'keyless'])
  })

  it('counts within a key only once the topic has got several partitions', async () => {
    const client = await JobClient.start(SEED, { partitions: 1, dedupe_for: '1s' })
    const { cluster } = client
    const publish = async (...all: Publish[]) =>
      assert.ok(await cluster.timeline.wait(client.publish(cluster.listening[0]!, ...all)))
    await publish(...ADDS)
    client.work()
    assert.deepEqual(await client.drain(), ['job0'])
    await cluster.change({ kind: 'set', values: { partitions: 3 } })
    await cluster.timeline.pass(5_000)
    await publish(...ADDS, ...ADDS)
    assert.deepEqual((await client.drain()).slice(1).toSorted(), NAMES)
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
      ...ADDS,
      ...KEYS.map((key): Publish => [jobOf(key), { '##replace': `token${key}` }]),
      ...ADDS,
      [{ ...later, name: 'cancellation' }, { '##cancel': 'token' }],
      [later],
      [{ ...later, name: 'duplicate' }],
      [{ ...later, id: '', name: 'without id' }],
      [{ ...later, id: 'y', name: 'last' }],
    )
    assert.deepEqual(await deliveries(), ['later', 'without id', 'last'])
  })

  it('lets a replacement meet the adds that were pipelined before it', async () => {
    const { publish, deliveries } = await start()
    await publish(...ADDS, [KEYLESS, { '##replace': 'token' }])
    assert.deepEqual(await deliveries(), ['keyless'])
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
    assert.equal((await timeline.wait(client.replace(via, later))).result, 'replaced')
    await publish([{ ...later, name: 'last' }, { '##replace': 'last' }])
    await timeline.pass(2_000)
    assert.deepEqual(client.delivered, [earlier])
    assert.deepEqual(await client.drain(), ['earlier', 'last'])
  })

  it('goes on adding during an outage of another shard, but refuses to replace or cancel', async () => {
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
    await publish(...jobs.map((job): Publish => [job]))
    assert.equal((await client.drain()).length, KEYS.length)
  })
})
