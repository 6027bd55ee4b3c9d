// The level of durability, as the libraries and the commands set and show it.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicSummary } from '@tsq/admin/api'
import { REQUIRED } from '@tsq/admin/queue-settings'

import { Admin, EventBus, Producer, ProducerPool, Queue } from '../src/index.ts'
import { expectFailure, fileWith, start } from './apply/support.ts'
import type { World } from './matrix/world.ts'
import { NatsWorld } from './matrix/nats-world.ts'
import { startNsqd, tsq } from './support/tsq.ts'

async function levelsIn(world: World) {
  const { topics } = (await world.json<{ topics: TopicSummary[] }>('topic list'))!
  return Object.fromEntries(topics.map(({ name, durability }) => [name, durability]))
}

test('with --ack-after=write, jobs and events are synced, unless they ask for less', async (t) => {
  const nsqd = await startNsqd(t, 1, { ackAfter: 'write' })
  const { httpAddress: connection, tcpAddress, broker } = nsqd
  await using jobs = new Queue('jobs', { connection })
  await using quick = new Queue('quick', { connection, settings: { durability: 'written' } })
  await using bus = new EventBus({ connection })
  await using producer = new Producer({ nsqd: tcpAddress })
  bus.consume('consumed', 'c', () => {})
  await Promise.all([jobs.add(1), quick.add(1), bus.publish('published', 1), bus.ready()])
  await producer.publish('plain', '1')
  assert.deepEqual(
    Object.fromEntries(broker.list().map(({ name, own }) => [name, own.level.kept])),
    {
      consumed: 'synced',
      jobs: 'synced',
      plain: 'written',
      published: 'synced',
      quick: 'written',
    },
  )
  const at = `--nsqd-http-address=${connection}`
  assert.match((await tsq('topic', 'list', at)).out, /^jobs .* synced +active$/m)
  assert.match((await tsq('topic', 'show', 'jobs', at)).out, /^durability in effect: synced$/m)
})

test('a pool avoids a node that cannot keep the level, and the status names that node', async (t) => {
  const [refusing, other] = [await startNsqd(t), await startNsqd(t)]
  using admin = new Admin({ nsqd: refusing.httpAddress })
  const { warnings } = await admin.setTopicSettings('t', { durability: 'replicated' })
  assert.match(warnings.join(), /publishes are refused here/)
  await using pool = new ProducerPool({ nsqd: [refusing.tcpAddress, other.tcpAddress] })
  pool.on('error', () => {})
  for (let i = 0; i < 6; i++) await pool.publish('t', 'm', { key: String(i) })
  const counts = [refusing, other].map(({ broker }) => broker.find('t')!.stats().messageCount)
  assert.deepEqual(counts, [0, 6])
  const at = `--nsqd-http-address=${refusing.httpAddress}`
  const { code, out } = await tsq('status', at)
  assert.match(out, /topic t must be replicated, so its publishes are refused/)
  assert.equal(code, 1)
  assert.match((await tsq('topic', 'list', at)).out, /^t .* refusing /m)
})

test('a topology file raises the topics that it owns, and leaves a chosen level alone', async (t) => {
  const world = await start(t, 'without NATS')
  for (const topic of ['old', 'chosen', 'foreign']) await world.must(`topic create ${topic}`)
  await world.must('topic set chosen durability=written')
  const file = fileWith(
    t,
    '[topics.new]\n[topics.old]\n[topics.chosen]\n[topics.foreign.channels.c]\n[topics.quick]\ndurability = "written"\n',
  )
  assert.match(await world.must(`apply ${file}`), /~ topic old\n +durability: \(unset\) -> synced/)
  assert.deepEqual(await levelsIn(world), {
    chosen: 'written',
    foreign: 'written',
    new: 'synced',
    old: 'synced',
    quick: 'written',
  })
  assert.match((await world.run(`apply --dry-run ${file}`)).text, /^no changes/m)
  const replicated = fileWith(t, '[topics.t]\ndurability = "replicated"\n')
  await expectFailure(world, `apply ${replicated}`, /replicated needs nsqd with --replicate-to/)
})

test('during an upgrade, partitions that could reorder a backlog need consent', async (t) => {
  const world = await NatsWorld.start(t, 'replicated', true)
  await world.must('topic set t order_by=json:/key partitions=0')
  await world.must('channel create t c')
  await world.http(world.first, 'POST', '/pub?topic=t', '{"key":1}')
  await world.settle()
  await expectFailure(
    world,
    'topic set t partitions=3',
    /nothing was changed.* overtake the 1 unfinished/,
  )
  assert.match(await world.must('topic show t'), /partitions +0/)
  await world.must('topic set t partitions=3 --yes')
  assert.match(await world.must('topic show t'), /partitions +3/)
})

test('a node that cannot replicate refuses the jobs of a queue that the others replicate', async (t) => {
  const world = await start(t, 'replicated')
  const stray = await startNsqd(t)
  using admin = new Admin({ nsqd: [world.first.address, stray.httpAddress] })
  await admin.declare('q', 'c', { settings: REQUIRED })

  const response = await fetch(`http://${stray.httpAddress}/pub?topic=q`, {
    method: 'POST',
    body: 'x',
  })
  assert.equal(response.status, 503)
  assert.equal(stray.broker.find('q')!.stats().messageCount, 0)
})
