// Topic settings, and their effect on messages, survive a failover.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { cancelMessage, doAll, resolvePosition, parsePosition } from '@tsq/broker'
import { Consumer } from '@tsq/broker/testing'
import type { ChannelName } from '@tsq/protocol'

import { MemoryStreams } from './stream/memory-streams.ts'
import { ADOPTED_MS, pass, TestNode } from './nodes.ts'

const C = 'c' as ChannelName

interface Pair {
  readonly replicaStreams: MemoryStreams
  readonly first: TestNode
  readonly second: TestNode
}

async function pair(): Promise<Pair> {
  const replicaStreams = new MemoryStreams()
  const [first, second] = [new TestNode(1, replicaStreams), new TestNode(2, replicaStreams)]
  await pass([first, second], 1_000)
  return { replicaStreams, first, second }
}

/** The first node dies with its disk, and the other one takes over its topics. */
async function lose({ first, second }: Pair): Promise<void> {
  await pass([first, second], 3_000)
  first.link.isCut = true
  await pass([second], ADOPTED_MS)
  assert.ok(second.replication.adopted.length > 0, second.notes.join('\n'))
}

/** What a consumer with header support receives. */
function consume({ broker }: TestNode, topic = 't', channel = 'c'): Consumer {
  const consumer = new Consumer(broker.channel(topic, channel), { takesHeaders: true })
  broker.run()
  return consumer
}

function seek({ broker }: TestNode, to: string, channel = C): void {
  const topic = broker.topic('t')
  const place = parsePosition(to, broker.clock.wallMs())!
  topic.seekChannel(topic.channel(channel), doAll(resolvePosition(topic, place))!)
  broker.run()
}

test('headers survive a failover, also those of deferred messages', async () => {
  const nodes = await pair()
  const { broker } = nodes.first
  broker.channel('t', 'c')
  broker.publish('t', 'plain')
  broker.publish('t', 'headed', 0, { '##key': 'c7' })
  broker.publish('t', 'later', 40_000, { a: 1 })
  await lose(nodes)
  const consumer = consume(nodes.second)
  await pass([nodes.second], 45_000)
  assert.deepEqual(
    consumer.take().map(({ body, headers }) => [body, headers]),
    [
      ['plain', undefined],
      ['headed', '{"##key":"c7"}'],
      ['later', '{"a":1}'],
    ],
  )
})

test('an adopter that lacks a topic gets its settings and those of its channels', async () => {
  const nodes = await pair()
  const topic = nodes.first.broker.topic('t')
  topic.channel(C)
  topic.changeSettings({ ttl: '1h', retain_for: '7d' })
  topic.changeSettings({ rate: 50 }, C)
  await lose(nodes)
  const adopted = nodes.second.broker.topic('t').settings
  assert.deepEqual(adopted.view().own, { ttl: '1h', retain_for: '7d' })
  assert.deepEqual(adopted.view(C).own, { rate: 50 })
})

test("a topic that exists on both nodes uses the adopter's settings", async () => {
  const nodes = await pair()
  for (const [{ broker }, ttl] of [
    [nodes.first, '1h'],
    [nodes.second, '10s'],
  ] as const) {
    broker.topic('t').changeSettings({ ttl })
    broker.channel('t', 'c')
  }
  nodes.first.broker.publish('t', 'old')
  await lose(nodes)
  const { broker } = nodes.second
  assert.deepEqual(broker.topic('t').settings.view().own, { ttl: '10s' })
  assert.deepEqual(consume(nodes.second).takeBodies(), [])
  assert.equal(broker.channel('t', 'c').stats().expiredCount, 1)
})

test('a rewound channel is replayed from the stream, and gets no extra messages', async () => {
  const nodes = await pair()
  const { first, second } = nodes
  first.broker.topic('t').changeSettings({ retain_for: '1h' })
  first.broker.channel('t', 'c')
  first.broker.publishMany('t', ['one', 'two', 'three'])
  const consumer = consume(first)
  assert.deepEqual(consumer.finishAll(), ['one', 'two', 'three'])
  consumer.leave()
  await pass([first, second], 3_000)
  seek(first, 'beginning')
  first.broker.publish('t', 'four')
  await lose(nodes)
  assert.deepEqual(consume(second).takeBodies(), ['one', 'two', 'three', 'four'])
})

test('a replay skips messages that existed only on the lost disk', async () => {
  const nodes = await pair()
  const { replicaStreams, first, second } = nodes
  first.broker.topic('t').changeSettings({ retain_for: '1h' })
  first.broker.channel('t', 'c')
  const body = 'x'.repeat(2_000)
  const consumer = consume(first)
  for (let i = 0; i < 2_000; i++) {
    for (let j = 0; j < 8; j++) first.broker.publish('t', body)
    first.broker.run()
    consumer.finishAll()
    if (i % 100 === 0) await pass([first, second], 1_000)
  }
  await pass([first, second], 60_000)
  const stream = replicaStreams.byName.get(first.replication.streamName!)!
  assert.ok(stream.first > 10, 'the head of the stream was purged')
  consumer.leave()
  seek(first, 'beginning')
  first.broker.publish('t', 'new')
  await lose(nodes)
  const again = consume(second)
  await pass([second], 2_000)
  assert.equal(again.newest.body, 'new')
  assert.ok(again.deliveries.length < 8_000)
  again.finishAll()
  await pass([second], 5_000)
  assert.equal(second.replication.adopted[0]?.state, 'settled', second.notes.join('\n'))
})

test("adopted messages that fail go to the adopter's dead-letter queue", async () => {
  const nodes = await pair()
  const { first, second } = nodes
  const topic = first.broker.topic('t')
  topic.changeSettings({ max_attempts: 1 })
  topic.channel(C)
  first.broker.publish('t', 'one', 0, { a: 1 })
  first.broker.publish('t', 'two')
  const before = consume(first)
  before.requeue(before.deliveries[0]!, 0)
  await pass([first, second], 2_000)
  await lose(nodes)
  const after = consume(second)
  assert.deepEqual(after.takeBodies(), ['two'])
  after.requeue(after.newest, 0)
  await pass([second], 2_000)
  const letters = consume(second, 't.c.dead', 'kept')
  await pass([second], 1_000)
  assert.deepEqual(letters.takeBodies().toSorted(), ['one', 'two'])
  letters.finish(letters.deliveries[0]!)
  letters.finish(letters.deliveries[1]!)
  await pass([second], 5_000)
  assert.equal(second.replication.adopted[0]?.state, 'settled', second.notes.join('\n'))
})

test('adopted messages with the same key keep their order', async () => {
  const nodes = await pair()
  const { broker } = nodes.first
  broker.topic('t').changeSettings({ order_by: 'json:/of' })
  broker.channel('t', 'c')
  const [ann, bob] = ['{"of":"ann"}', '{"of":"bob"}']
  broker.publishMany('t', [ann, `${ann} `, bob, `${ann}  `])
  await lose(nodes)
  const consumer = consume(nodes.second)
  assert.deepEqual(consumer.takeBodies(), [ann, bob])
  consumer.requeue(consumer.deliveries[0]!, 1_000)
  await pass([nodes.second], 500)
  assert.deepEqual(consumer.take(), [])
  await pass([nodes.second], 1_000)
  assert.deepEqual(consumer.takeBodies(), [ann])
  consumer.finish(consumer.newest)
  await pass([nodes.second], 500)
  assert.deepEqual(consumer.takeBodies(), [`${ann} `])
})

test('a single-channel message stays in its channel, and a cancelled one stays cancelled', async () => {
  const nodes = await pair()
  const { broker } = nodes.first
  for (const name of ['c', 'd']) broker.channel('t', name)
  const topic = broker.topic('t')
  topic.intake.publishFor(C, Buffer.from('for c'), false)
  const { end } = broker.publishMany('t', ['one', 'two'])
  broker.run()
  void cancelMessage(topic, topic.intake.idOf(end - 1))
  await lose(nodes)
  assert.deepEqual(consume(nodes.second).takeBodies().toSorted(), ['for c', 'one'])
  assert.deepEqual(consume(nodes.second, 't', 'd').takeBodies(), ['one'])
})

test('an adopted backlog does not count towards max_depth', async () => {
  const nodes = await pair()
  for (const { broker } of [nodes.first, nodes.second]) broker.channel('t', 'c')
  nodes.first.broker.publishMany('t', ['one', 'two', 'three'])
  const { broker } = nodes.second
  broker.topic('t').changeSettings({ max_depth: 2 })
  await lose(nodes)
  broker.publish('t', 'four')
  broker.run()
  broker.publish('t', 'five')
  broker.run()
  assert.throws(() => broker.publish('t', 'six'), { message: /2 waiting, max_depth is 2$/ })
  broker.topic('t').changeSettings({ when_full: 'drop_oldest' })
  broker.publish('t', 'six')
  broker.run()
  await pass([nodes.second], 1_000)
  assert.deepEqual(consume(nodes.second).takeBodies().toSorted(), [
    'five',
    'one',
    'six',
    'three',
    'two',
  ])
})

test('a duplicate is acknowledged with its original, and stored if the original failed', async () => {
  const { replicaStreams, first } = await pair()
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
  const nodes = await pair()
  const { replicaStreams, first, second } = nodes
  first.broker.topic('t').changeSettings({ dedupe_by: 'body' })
  first.broker.channel('t', 'c')
  await pass([first, second], 10_000)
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
  await lose({ replicaStreams, first: back, second })
  const found = consume(second).takeBodies()
  assert.ok(outcome === 'pending' || found.includes('one'), `${outcome}, and then: ${found.join()}`)
})

test('a node whose stream was adopted keeps its history, and replays only that', async () => {
  const { first, second } = await pair()
  first.broker.topic('t').changeSettings({ retain_for: '1h', dedupe_by: 'body' })
  first.broker.channel('t', 'c')
  first.broker.publishMany('t', ['one', 'two'])
  const consumer = consume(first)
  consumer.finish(consumer.deliveries[0]!)
  await pass([first, second], 3_000)
  await pass([second], ADOPTED_MS)
  await pass([first, second], 10_000)
  assert.match(first.notes.join('\n'), /was taken over by another node/)
  const again = consume(first)
  assert.deepEqual(again.takeBodies(), [])
  assert.deepEqual(first.broker.topic('t').settings.view().own, {
    retain_for: '1h',
    dedupe_by: 'body',
  })
  const ticket = first.broker.publish('t', 'one')
  await pass([first, second], 1_000)
  assert.equal(first.broker.outcome('t', ticket), 'acknowledged')
  assert.deepEqual(again.takeBodies(), ['one'])
  seek(first, 'beginning')
  await pass([first, second], 1_000)
  assert.deepEqual(again.takeBodies(), ['one', 'two', 'one'])
})
