// A schedule with an id in a cluster. `local.full.test.ts` has a single node.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { REQUIRED } from '@tsq/admin/queue-settings'
import { SEED } from '@tsq/testing'

import { TOPIC } from '../cluster/simulation/clients.ts'
import { CHANNEL } from '../cluster/support.ts'
import { consumerOn } from '../cluster/remote/support.ts'
import { schedulesOf, startWithSchedules } from './simulation/scenario.ts'

const POLL = { name: 'poll' }
const GIVEN = { topic: TOPIC, body: '{"key":{{due_ms}}}', every: '1s', id: 'poll', missed: 'all' }

async function stage(values: object) {
  const cluster = await startWithSchedules(SEED)
  const { timeline } = cluster
  await cluster.change({ kind: 'set', values: { ...REQUIRED, dedupe_for: '1h', ...values } })
  await cluster.change({ kind: 'create', channel: CHANNEL })
  const schedules = () => schedulesOf(cluster.listening[0]!)
  const view = () => timeline.wait(schedules().get(POLL))
  await timeline.wait(schedules().set(POLL, GIVEN))
  /** Checks that the time passes with skipped runs only, after the first. */
  const expectOneRun = async (ms: number): Promise<void> => {
    const before = (await view()).overlaps?.count ?? 0
    await timeline.pass(ms)
    const { runs, overlaps, error } = await view()
    assert.deepEqual([runs, error], [1, null])
    assert.ok(overlaps!.count >= before + ms / 2_000, `${overlaps!.count} after ${before}`)
  }
  return { cluster, timeline, schedules, view, expectOneRun }
}

const SETUPS = {
  'without partitions': {},
  'with partitions': { partitions: 6 },
  'whose key changes with every run': { partitions: 6, order_by: 'json:/key' },
}

for (const [name, values] of Object.entries(SETUPS)) {
  test(`one message is pending through a failover, in a topic ${name}`, async () => {
    const { cluster, timeline, schedules, view, expectOneRun } = await stage(values)
    await expectOneRun(12_000)
    await assert.rejects(timeline.wait(schedules().run(POLL)), /id "poll" is still pending/)
    const { owner } = await view()
    cluster.nodes.find((node) => node.coordinator.peers.self.address === owner)!.kill()
    await expectOneRun(20_000)

    const consumers = cluster.listening.map((node) => consumerOn(node, { finishes: true }))
    await timeline.pass(5_000)
    assert.ok(consumers.flatMap(({ received }) => received).length >= 4)
  })
}

test('one message is pending while the number of partitions changes', async () => {
  const { cluster, expectOneRun } = await stage({ partitions: 1 })
  await expectOneRun(8_000)
  for (const partitions of [6, 5, 2]) {
    await cluster.change({ kind: 'set', values: { partitions } })
    await expectOneRun(8_000)
  }
})

test('one message is pending while its topic gets partitions', async () => {
  const { cluster, expectOneRun } = await stage({})
  await expectOneRun(8_000)
  await cluster.change({ kind: 'set', values: { partitions: 6 } })
  await expectOneRun(8_000)
})
