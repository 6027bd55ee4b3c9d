// A queue whose jobs, dead letters and records are in a partition of a simulated cluster.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { Admin, Queue } from '../../src/index.ts'
import { preload } from '../contract/simulated/preload.ts'
import { Process } from '../contract/simulated/process.ts'
import { SETUPS, SimulatedSetup } from '../contract/simulated/setups.ts'

const IDS = Array.from({ length: 24 }, (_, i) => `job${i}`)

async function inCluster(
  play: (setup: SimulatedSetup, process: Process) => Promise<void>,
): Promise<void> {
  await preload()
  const process = new Process(SEED)
  await process.run(async () => {
    await using setup = await SimulatedSetup.start(process, SETUPS['discovered']!)
    await play(setup, process)
  })
}

test('a job is updated, replaced and cancelled whatever its orderBy value', () =>
  inCluster(async (setup) => {
    const { queue: connection, outbox } = setup
    await using queue = new Queue('jobs', {
      connection,
      outbox: { db: outbox },
      orderBy: 'json:/key',
    })
    queue.on('warning', () => undefined)
    for (const id of IDS) {
      await queue.add({ key: `${id} added` }, { id })
      await assert.rejects(queue.add({ key: `${id} again` }, { id }), { name: 'IdTakenError' })
      assert.equal(await queue.update(id, { data: { key: `${id} updated` } }), 'updated')
      await queue.add({ key: `${id} replaced` }, { id, replace: true, transaction: outbox })
    }
    await setup.relay()
    assert.equal((await queue.counts()).waiting, IDS.length)
    for (const id of IDS) {
      assert.deepEqual((await queue.find(id))!.data, { key: `${id} replaced` })
      await queue.cancel(id, { transaction: outbox })
    }
    await setup.relay()
    assert.equal((await queue.counts()).waiting, 0)
  }))

for (const topic of ['jobs.workers.dead', 'jobs.workers._tsq_finished']) {
  test(`emptying ${topic} is incomplete while a partition has no leader, although all nodes run`, () =>
    inCluster(async (setup, { cluster, loop }) => {
      await using queue = new Queue('jobs', {
        connection: setup.queue,
        attempts: 1,
        keepFinished: '1h',
      })
      using admin = new Admin(setup.admin)
      queue.on('error', () => undefined).on('failed', () => undefined)
      for (const id of IDS) await queue.add(id, { id })
      queue.work(() => assert.ok(!topic.endsWith('.dead')))
      await loop.sleep(5_000)
      const count = async () => (await admin.emptyChannel(topic, 'kept', { dryRun: true })).messages
      assert.equal(await count(), IDS.length)

      const all = [...cluster.nats.shards.byName.keys()]
      for (const shards of [all.slice(0, 1), all]) {
        cluster.nats.elect(shards, 30_000)
        for (const { coordinator } of cluster.listening)
          for (const shard of shards) coordinator.shards.led.get(Number(shard))?.onStorageFailure()
        await loop.sleep(1_000)
        const missed = { code: 'INCOMPLETE', message: /partitions were not reached/ }
        await assert.rejects(admin.emptyChannel(topic, 'kept'), missed)
        await assert.rejects(admin.emptyTopic(topic), missed)
        await assert.rejects(admin.seek(topic, 'kept', 'end'), missed)
        await loop.sleep(40_000)
      }
      assert.ok((await admin.emptyChannel(topic, 'kept')).messages > 0)
      assert.equal(await count(), 0)
    }))
}
