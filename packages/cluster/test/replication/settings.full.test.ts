// Topic settings, and their effect on messages, survive a failover.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { cancelMessage, doAll, resolvePosition, parsePosition } from '@tsq/broker'
import { Consumer } from '@tsq/broker/testing'
import type { ChannelName } from '@tsq/protocol'

import { MemoryStreams } from './stream/memory-streams.ts'
import { pass, TestNode } from './nodes.ts'
import { type Successor, takeOver } from './successor.ts'

const C = 'c' as ChannelName

type Served = Pick<TestNode, 'broker'>

async function start(): Promise<TestNode> {
  const node = new TestNode(1, new MemoryStreams())
  await pass([node], 1_000)
  return node
}

/** The node dies with its disk, and another one takes over its topics. */
async function lose(node: TestNode): Promise<Successor> {
  await pass([node], 3_000)
  node.link.isCut = true
  return takeOver(node)
}

/** What a consumer with header support receives. */
function consume({ broker }: Served, topic = 't', channel = 'c'): Consumer {
  const consumer = new Consumer(broker.channel(topic, channel), { takesHeaders: true })
  broker.run()
  return consumer
}

function seek({ broker }: Served, to: string, channel = C): void {
  const topic = broker.topic('t')
  const place = parsePosition(to, broker.clock.wallMs())!
  topic.seekChannel(topic.channel(channel), doAll(resolvePosition(topic, place))!)
  broker.run()
}

test('headers survive a failover, also those of deferred messages', async () => {
  const first = await start()
  const { broker } = first
  broker.channel('t', 'c')
  broker.publish('t', 'plain')
  broker.publish('t', 'headed', 0, { '##key': 'c7' })
  broker.publish('t', 'later', 40_000, { a: 1 })
  const second = await lose(first)
  const consumer = consume(second)
  await pass([second], 45_000)
  assert.deepEqual(
    consumer.take().map(({ body, headers }) => [body, headers]),
    [
      ['plain', undefined],
      ['headed', '{"##key":"c7"}'],
      ['later', '{"a":1}'],
    ],
  )
})

test('the settings of a topic and of its channels survive a failover', async () => {
  const first = await start()
  const topic = first.broker.topic('t')
  topic.channel(C)
  topic.changeSettings({ ttl: '1h', retain_for: '7d' })
  topic.changeSettings({ rate: 50 }, C)
  const second = await lose(first)
  const { settings } = second.broker.topic('t')
  assert.deepEqual(settings.view().own, { ttl: '1h', retain_for: '7d' })
  assert.deepEqual(settings.view(C).own, { rate: 50 })
})

test('a rewound channel is replayed from the stream, and gets no extra messages', async () => {
  const first = await start()
  first.broker.topic('t').changeSettings({ retain_for: '1h' })
  first.broker.channel('t', 'c')
  first.broker.publishMany('t', ['one', 'two', 'three'])
  const consumer = consume(first)
  assert.deepEqual(consumer.finishAll(), ['one', 'two', 'three'])
  consumer.leave()
  await pass([first], 3_000)
  seek(first, 'beginning')
  first.broker.publish('t', 'four')
  const second = await lose(first)
  assert.deepEqual(consume(second).takeBodies(), ['one', 'two', 'three', 'four'])
})

test('a replay skips messages that existed only on the lost disk', async () => {
  const first = await start()
  const { replicaStreams } = first
  first.broker.topic('t').changeSettings({ retain_for: '1h' })
  first.broker.channel('t', 'c')
  const body = 'x'.repeat(2_000)
  const consumer = consume(first)
  for (let i = 0; i < 2_000; i++) {
    for (let j = 0; j < 8; j++) first.broker.publish('t', body)
    first.broker.run()
    consumer.finishAll()
    if (i % 100 === 0) await pass([first], 1_000)
  }
  await pass([first], 60_000)
  const stream = replicaStreams.byName.get(first.replication.streamName!)!
  assert.ok(stream.first > 10, 'the head of the stream was purged')
  consumer.leave()
  seek(first, 'beginning')
  first.broker.publish('t', 'new')
  const second = await lose(first)
  const again = consume(second)
  await pass([second], 2_000)
  assert.equal(again.newest.body, 'new')
  assert.ok(again.deliveries.length < 8_000)
})

test('dead letters and attempts survive a failover', async () => {
  const first = await start()
  const topic = first.broker.topic('t')
  topic.changeSettings({ max_attempts: 1 })
  topic.channel(C)
  first.broker.publish('t', 'one', 0, { a: 1 })
  first.broker.publish('t', 'two')
  const before = consume(first)
  before.requeue(before.deliveries[0]!, 0)
  await pass([first], 2_000)
  const second = await lose(first)
  const after = consume(second)
  assert.deepEqual(after.takeBodies(), ['two'])
  after.requeue(after.newest, 0)
  await pass([second], 2_000)
  const letters = consume(second, 't.c.dead', 'kept')
  await pass([second], 1_000)
  assert.deepEqual(letters.takeBodies().toSorted(), ['one', 'two'])
})

test('the order of a key survives a failover', async () => {
  const first = await start()
  const { broker } = first
  broker.topic('t').changeSettings({ order_by: 'json:/of' })
  broker.channel('t', 'c')
  const [ann, bob] = ['{"of":"ann"}', '{"of":"bob"}']
  broker.publishMany('t', [ann, `${ann} `, bob, `${ann}  `])
  const second = await lose(first)
  const consumer = consume(second)
  assert.deepEqual(consumer.takeBodies(), [ann, bob])
  consumer.requeue(consumer.deliveries[0]!, 1_000)
  await pass([second], 500)
  assert.deepEqual(consumer.take(), [])
  await pass([second], 1_000)
  assert.deepEqual(consumer.takeBodies(), [ann])
  consumer.finish(consumer.newest)
  await pass([second], 500)
  assert.deepEqual(consumer.takeBodies(), [`${ann} `])
})

test('a single-channel message stays in its channel, and a cancelled one stays cancelled', async () => {
  const first = await start()
  const { broker } = first
  for (const name of ['c', 'd']) broker.channel('t', name)
  const topic = broker.topic('t')
  topic.intake.publishFor(C, Buffer.from('for c'), false)
  const { end } = broker.publishMany('t', ['one', 'two'])
  broker.run()
  void cancelMessage(topic, topic.intake.idOf(end - 1))
  const second = await lose(first)
  assert.deepEqual(consume(second).takeBodies().toSorted(), ['for c', 'one'])
  assert.deepEqual(consume(second, 't', 'd').takeBodies(), ['one'])
})

test('a duplicate is acknowledged with its original, and stored if the original failed', async () => {
  const first = await start()
  const { replicaStreams } = first
  const { broker } = first
  broker.topic('t').changeSettings({ dedupe_by: 'body' })
  broker.channel('t', 'c')
  await pass([first], 1_000)
  replicaStreams.isAway = true
  const tickets = [broker.publish('t', 'one'), broker.publish('t', 'one')]
  broker.run()
  tickets.push(broker.publish('t', 'one'))
  await pass([first], 1_000)
  for (const ticket of tickets) assert.equal(broker.outcome('t', ticket), 'pending')
  await pass([first], 20_000)
  for (const ticket of tickets) assert.match(broker.outcome('t', ticket), /^no quorum/)
  replicaStreams.isAway = false
  await pass([first], 3_000)
  const again = broker.publish('t', 'one')
  await pass([first], 1_000)
  assert.equal(broker.outcome('t', again), 'acknowledged')
  assert.deepEqual(consume(first).takeBodies(), ['one', 'one'])
})

test('a publish that never reached the stream does not count as stored after a restart', async () => {
  const first = await start()
  const { replicaStreams } = first
  first.broker.topic('t').changeSettings({ dedupe_by: 'body' })
  first.broker.channel('t', 'c')
  await pass([first], 10_000)
  replicaStreams.isAway = true
  first.broker.publish('t', 'one')
  first.broker.run()
  const { last } = replicaStreams.byName.get(first.replication.streamName!)!
  const back = first.afterKill()
  replicaStreams.isAway = false
  // Lets only the claim through.
  back.link.refuses = (streamName, before) =>
    streamName === back.replication.streamName && before > last
  await pass([back], 250)
  const ticket = back.broker.publish('t', 'one')
  await pass([back], 1_000)
  const outcome = back.broker.outcome('t', ticket)
  const second = await lose(back)
  const found = consume(second).takeBodies()
  assert.ok(outcome === 'pending' || found.includes('one'), `${outcome}, and then: ${found.join()}`)
})

test('a node whose stream was taken over keeps its history, and replays only that', async () => {
  const first = await start()
  first.broker.topic('t').changeSettings({ retain_for: '1h', dedupe_by: 'body' })
  first.broker.channel('t', 'c')
  first.broker.publishMany('t', ['one', 'two'])
  const consumer = consume(first)
  consumer.finish(consumer.deliveries[0]!)
  await pass([first], 3_000)
  await takeOver(first)
  await pass([first], 10_000)
  assert.match(first.notes.join('\n'), /was taken over by another node/)
  const again = consume(first)
  assert.deepEqual(again.takeBodies(), [])
  assert.deepEqual(first.broker.topic('t').settings.view().own, {
    retain_for: '1h',
    dedupe_by: 'body',
  })
  seek(first, 'beginning')
  await pass([first], 1_000)
  assert.deepEqual(again.takeBodies(), ['one', 'two'])
})
