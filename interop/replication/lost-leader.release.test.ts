// The leaders of replicated topics are lost with their disks. Their successor restores every state, as a restart would.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { Consumer, Producer } from '@tsq/client'
import { Random, SEED, until } from '@tsq/testing'
import { ReplicatedCluster, type ReplicatedNode } from '@tsq/testing/cluster'

import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

const MIB = 1024 * 1024
/** The overhead of an MPUB: its message count, and the size of each message. */
const BATCH_OVERHEAD_BYTES = 8
/** Deferred messages are due after the failover. */
const DELAY_MS = 30_000
/** A requeue is not confirmed. Checkpoints are written every second, and must have reached NATS after this time. */
const CHECKPOINT_MS = 5_000
/** The allowed difference between the wall clock and the monotonic clock. */
const EARLY_MS = 50
const WAIT = { timeoutMs: 90_000 }
const SETTINGS = { max_attempts: 5, retain_for: '7d', order_by: 'key', dedupe_by: 'id' }
const CHANNELS = {
  emptied: 'c',
  'held paused': 'c',
  large: 'c',
  later: 'c',
  set: 'c,d',
  slow: 'c paused',
  tried: 'c',
  unread: '',
}

interface Received {
  readonly body: Buffer
  readonly attempts: number
  readonly key: string | undefined
  readonly atMs: number
}

async function receive(
  node: ReplicatedNode,
  topic: string,
  count: number,
  channel = 'c',
): Promise<Received[]> {
  const received: Received[] = []
  await using consumer = new Consumer({ topic, channel, nsqd: node.tcpAddress, headers: true })
  consumer.run(({ body, attempts, key }) => {
    received.push({ body: Buffer.from(body), attempts, key, atMs: Date.now() })
  })
  await until(`${topic} is delivered`, () => received.length >= count, WAIT)
  return received
}

async function textsOf(...args: Parameters<typeof receive>): Promise<string[]> {
  return (await receive(...args)).map(({ body }) => body.toString()).toSorted()
}

async function createStates(node: ReplicatedNode): Promise<void> {
  for (const topic of ['held', 'slow', 'emptied', 'deleted']) await node.createTopic(topic, 'c')
  await node.postOk('/topic/pause?topic=held')
  await node.postOk('/channel/pause?topic=slow&channel=c')
  for (const topic of ['held', 'slow', 'emptied', 'deleted', 'unread'])
    await node.publish(topic, '1', '2')
  await node.postOk('/channel/empty?topic=emptied&channel=c&cluster=true')
  await node.publish('emptied', '3')
  await node.createTopic('emptied', 'deleted')
  await node.postOk('/channel/delete?topic=emptied&channel=deleted&cluster=true')
  await node.postOk('/topic/delete?topic=deleted&cluster=true')
  await node.configureTopic('set', SETTINGS)
  await node.createTopic('set', 'c', 'd')
  await node.postOk('/pub?topic=set&id=finished', '0')
  for (const channel of ['c', 'd']) await receive(node, 'set', 1, channel)
  await node.postOk('/pub?topic=set&key=c7', '1')
  await node.postOk('/pub?topic=set&channel=c', '2')
}

/** Defers one message, and requeues another after its second attempt. Returns a time before which neither is due. */
async function defer(node: ReplicatedNode): Promise<number> {
  for (const topic of ['tried', 'later']) await node.createTopic(topic, 'c')
  const dueMs = Date.now() + DELAY_MS
  await node.publish('tried', '1')
  await node.postOk(`/pub?topic=later&defer=${DELAY_MS}`, '1')
  let attempts = 0
  const options = { topic: 'tried', channel: 'c', nsqd: node.tcpAddress, maxBackoffMs: 0 }
  await using consumer = new Consumer(options)
  consumer.run((message) => {
    ;({ attempts } = message)
    message.requeue(attempts === 2 ? DELAY_MS : 0)
  })
  await until('the message was tried twice', () => attempts === 2)
  return dueMs
}

/** Messages of the maximum size, alone and five to a batch. */
async function publishLarge(node: ReplicatedNode): Promise<Buffer[]> {
  const random = new Random(SEED)
  const alone = Array.from({ length: 5 }, () => random.bytes(MIB))
  const together = Array.from({ length: 5 }, () => random.bytes(MIB - BATCH_OVERHEAD_BYTES))
  await node.createTopic('large', 'c')
  await using producer = new Producer({ nsqd: node.tcpAddress })
  for (const body of alone) await producer.publish('large', body)
  await producer.publishMany('large', together)
  return [...alone, ...together]
}

test('every state of a replicated topic outlasts its leader', async (t) => {
  const natsServer = await prepareOrSkip(t, buildNatsServer)
  if (natsServer === undefined) return
  await using cluster = await ReplicatedCluster.start({ natsServer })
  const first = cluster.nodes[0]!
  await createStates(first)
  const large = await publishLarge(first)
  const dueMs = await defer(first)
  await sleep(CHECKPOINT_MS)
  await Promise.all(cluster.nodes.map((node) => node.lose()))
  for (const node of cluster.nodes.toReversed()) await cluster.removeNode(node)
  const node = await cluster.addNode()
  for (const name of Object.keys(CHANNELS)) {
    const topic = name.replace(' paused', '')
    await cluster.until(
      `${topic} has moved`,
      async () => (await cluster.leaders(topic))[0] === node,
    )
  }

  await t.test('topics and channels', async () => {
    const states = (await node.topics()).map(({ topic_name: name, paused, channels }) => [
      `${name}${paused ? ' paused' : ''}`,
      channels.map((one) => `${one.channel_name}${one.paused ? ' paused' : ''}`).join(),
    ])
    assert.deepEqual(Object.fromEntries(states), CHANNELS)
  })

  await t.test('due times and attempts', async () => {
    const both = await Promise.all([receive(node, 'tried', 1), receive(node, 'later', 1)])
    assert.deepEqual(
      both.flat().map(({ attempts }) => attempts),
      [3, 1],
    )
    for (const { atMs } of both.flat())
      assert.ok(atMs >= dueMs - EARLY_MS, `${dueMs - atMs} ms too early`)
  })

  await t.test('paused, emptied and unread backlogs', async () => {
    await node.postOk('/topic/unpause?topic=held')
    await node.postOk('/channel/unpause?topic=slow&channel=c')
    for (const topic of ['held', 'slow', 'unread'])
      assert.deepEqual(await textsOf(node, topic, 2), ['1', '2'])
    assert.deepEqual(await textsOf(node, 'emptied', 1), ['3'])
  })

  await t.test('settings, headers, ids and history', async () => {
    const { own } = JSON.parse(await node.get('/topic/settings?topic=set')) as { own: unknown }
    assert.partialDeepStrictEqual(own, SETTINGS)
    await node.postOk('/pub?topic=set&id=finished', '0')
    const keys = (await receive(node, 'set', 2)).map(({ body, key }) => `${body.toString()} ${key}`)
    assert.deepEqual(keys.toSorted(), ['1 c7', '2 undefined'])
    await node.postOk('/channel/create?topic=set&channel=replay&from=beginning')
    assert.deepEqual(await textsOf(node, 'set', 2, 'replay'), ['0', '1'])
  })

  await t.test('messages of the maximum size', async () => {
    const received = await receive(node, 'large', large.length)
    assert.ok(large.every((body) => received.some((one) => one.body.equals(body))))
  })
})
