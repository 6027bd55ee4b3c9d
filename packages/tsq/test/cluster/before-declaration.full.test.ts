// A topic can exist before the first instance of its queue starts.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin } from '@tsq/admin/api'
import { REQUIRED, SERVER_DEFAULTS } from '@tsq/admin/queue-settings'

import { NatsWorld } from '../matrix/nats-world.ts'

interface Received {
  readonly messages: readonly { readonly token: string }[]
}

async function runSchedule(world: NatsWorld): Promise<void> {
  const definition = JSON.stringify({ every: '24h', body: 'x' })
  await world.http(world.first, 'PUT', '/schedule?name=s&topic=t', definition)
  await world.must('schedule run s')
}

/** Each leaves `count` messages. */
const BEGINNINGS = {
  'a schedule has run': { begin: runSchedule, count: 1 },
  'a schedule has run on a topic that deduplicates': {
    begin: (world) => world.must('topic set t dedupe_by=id').then(() => runSchedule(world)),
    count: 1,
  },
  'a message was published': {
    begin: (world) => world.http(world.first, 'POST', '/pub?topic=t&id=early', 'x'),
    count: 1,
  },
  'a consumer has subscribed': {
    begin: (world) => world.http(world.first, 'POST', '/receive?topic=t&channel=c&wait=0s'),
    count: 0,
  },
  'an operator has set track_ids': {
    begin: (world) => world.must('topic set t dedupe_by=id track_ids=yes'),
    count: 0,
  },
} satisfies Record<string, { begin(world: NatsWorld): Promise<unknown>; count: number }>

for (const [name, { begin, count }] of Object.entries(BEGINNINGS)) {
  for (const through of ['one node', 'every node']) {
    test(`a queue that is declared through ${through} has unique ids after ${name}`, async (t) => {
      const world = await NatsWorld.start(t, 'partitioned')
      // The shard of the schedules is then not among the least used.
      await world.must('topic set other partitions=1')
      await begin(world)
      await world.settle()
      const addresses = world.nodes.map(({ address }) => address)
      const nsqd = through === 'one node' ? addresses.slice(1) : addresses
      using admin = new Admin({ nsqd, wholeCluster: true, requestTimeoutMs: 120_000 })
      const { warnings } = await admin.declare('t', 'c', {
        settings: REQUIRED,
        defaults: SERVER_DEFAULTS,
      })
      assert.deepEqual(warnings, [])
      await world.settle(30_000)
      for (const node of world.nodes) await world.http(node, 'POST', '/pub?topic=t&id=a', 'x')
      assert.equal((await admin.countMessages('t', 'c')).waiting, count + 1)

      // A worker with a single address gets them all, even from the node that runs no schedules.
      const worker = world.nodes.find(({ process }) => !process.coordinator.shards.led.has(0))!
      for (let i = 0; i <= count; i++) {
        const { messages } = await world.http<Received>(
          worker,
          'POST',
          '/receive?topic=t&channel=c&max=1&wait=20s',
        )
        assert.equal(messages.length, 1)
        await world.http(worker, 'POST', `/finish?token=${messages[0]!.token}`)
      }
      const { waiting, inFlight } = await admin.countMessages('t', 'c')
      assert.deepEqual([waiting, inFlight], [0, 0])
    })
  }
}
