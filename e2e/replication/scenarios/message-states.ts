import assert from 'node:assert/strict'

import { Consumer, Producer } from '@tsq/client'
import { type ReplicaTopic, replicaTopics } from '@tsq/cluster/testing'
import { until } from '@tsq/testing'
import type { ReplicatedCluster, ReplicatedNode } from '@tsq/testing/cluster'

import { timeUntil } from '../../cluster/time-until.ts'
import { connectToNats, onCluster } from '../cluster.ts'
import { LONG_TIMEOUTS } from '../load.ts'
import type { Result, Scenario, ScenarioOptions } from '../scenario.ts'

/** Deferred messages are due this long after the failover timeout, when another node has adopted them. */
const LATER_MS = 12_000
/** Checkpoints are written every second, and must have reached NATS after this time. */
const CHECKPOINT_MS = 2_500
/** The allowed difference between the wall clock and the monotonic clock. */
const EARLY_MS = 50
const TIMEOUT_MS = 60_000
const SETTINGS = { max_attempts: 5, retain_for: '7d', order_by: 'key' }

interface Received {
  readonly text: string
  readonly attempts: number
  readonly key: string | undefined
  readonly atMs: number
}

/** The adopter restores every kind of pending message, as a restart would. */
async function run({ adoptAfterS, graceMs }: ScenarioOptions): Promise<Result> {
  return onCluster(adoptAfterS, async (cluster) => {
    const [node, ...others] = cluster.nodes
    await using link = await connectToNats(cluster)
    const streamName = (await node!.stats()).replication.home!
    const dueMs = await createStates(cluster, node!, adoptAfterS * 1_000 + LATER_MS)
    const replicatedMs = await timeUntil('the replica has every state', TIMEOUT_MS, async () => {
      return hasStates(replicaTopics(await link.replicaStreams.read(streamName, 1)))
    })
    await node!.lose()
    let adopter: ReplicatedNode | undefined
    const adoptedMs = await timeUntil('another node serves the stream', TIMEOUT_MS, async () => {
      for (const other of others) {
        if (await other.isServing()) adopter = other
      }
      return adopter !== undefined
    })
    await check(adopter!, dueMs)
    const late = Number(replicatedMs > CHECKPOINT_MS + graceMs)
    return { replicated_ms: replicatedMs, taken_over_ms: adoptedMs, late }
  })
}

/** Returns a time before which no deferred message is due. */
async function createStates(
  cluster: ReplicatedCluster,
  node: ReplicatedNode,
  delayMs: number,
): Promise<number> {
  await using producer = new Producer({ nsqd: node.tcpAddress, ...LONG_TIMEOUTS })
  const publish = (topic: string, texts: readonly string[]): Promise<void> =>
    producer.publishMany(topic, texts)
  const create = (topic: string, channel: string): Promise<void> =>
    node.postOk(`/channel/create?topic=${topic}&channel=${channel}`)

  for (const topic of ['held', 'slow', 'emptied', 'tried', 'later']) {
    await node.postOk(`/topic/create?topic=${topic}`)
    await create(topic, 'c')
  }
  await node.postOk('/topic/pause?topic=held')
  await publish('held', ['1', '2'])
  await node.postOk('/channel/pause?topic=slow&channel=c')
  await publish('slow', ['1', '2'])
  await publish('emptied', ['1', '2'])
  await node.postOk('/channel/empty?topic=emptied&channel=c')
  await publish('emptied', ['3'])
  await create('emptied', 'deleted')
  // As nsqadmin does, since the channels that nsqlookupd knows are created with the topic on other nodes.
  await cluster.lookupd.post('/channel/delete?topic=emptied&channel=deleted')
  await node.postOk('/channel/delete?topic=emptied&channel=deleted')
  await publish('deleted', ['1', '2'])
  await node.postOk('/topic/delete?topic=deleted')
  await publish('unread', ['1', '2', '3'])
  await node.requestOk('PUT', '/topic/settings?topic=set', JSON.stringify(SETTINGS))
  await create('set', 'c')
  await create('set', 'd')
  await node.postOk('/pub?topic=set&key=c7', '1')
  await node.postOk('/pub?topic=set&channel=c', '2')
  await publish('tried', ['1'])
  const dueMs = Date.now() + delayMs
  await tryTwice(node, delayMs)
  await node.postOk(`/pub?topic=later&defer=${delayMs}`, '1')
  return dueMs
}

/** Whether the replica has what `createStates` changed without a publish. A publish is replicated before its `OK`. */
function hasStates(topics: ReadonlyMap<string, ReplicaTopic>): boolean {
  const channels = (topic: string): ReplicaTopic['channels'] =>
    topics.get(topic)?.channels ?? new Map()
  let isRequeued = false
  channels('tried')
    .get('c')
    ?.forEach((_, dueMs, attempts) => (isRequeued = attempts === 2 && dueMs > 0))
  return (
    isRequeued &&
    topics.get('held')?.isPaused === true &&
    channels('slow').get('c')?.isPaused === true &&
    channels('emptied').get('c')?.cursor === 3 &&
    !channels('emptied').has('deleted') &&
    !topics.has('deleted') &&
    topics.get('set')?.hasSettings === true &&
    channels('set').size === 2
  )
}

/** The message is attempted twice, and requeued until the deferred one is due. */
async function tryTwice(node: ReplicatedNode, delayMs: number): Promise<void> {
  let attempts = 0
  const options = { topic: 'tried', channel: 'c', nsqd: node.tcpAddress, maxBackoffMs: 0 }
  await using consumer = new Consumer(options)
  consumer.run((message) => {
    ;({ attempts } = message)
    message.requeue(attempts === 2 ? delayMs : 0)
  })
  await until('the message was tried twice', () => attempts === 2)
}

async function check(node: ReplicatedNode, dueMs: number): Promise<void> {
  const { topics } = await node.stats()
  const states = topics.map(({ topic_name: name, paused, channels }) => {
    const known = channels.map((one) => `${one.channel_name}${one.paused ? ' paused' : ''}`)
    return `${name}${paused ? ' paused' : ''}: ${known.join()}`
  })
  assert.deepEqual(states.toSorted(), [
    'emptied: c',
    'held paused: c',
    'later: c',
    'set: c,d',
    'slow: c paused',
    'tried: c',
    'unread: ',
  ])
  const [held, slow, emptied, unread, set, tried, later] = await Promise.all([
    receive(node, 'held', 2),
    receive(node, 'slow', 2),
    receive(node, 'emptied', 1),
    receive(node, 'unread', 3),
    receive(node, 'set', 2),
    receive(node, 'tried', 1),
    receive(node, 'later', 1),
    node.postOk('/topic/unpause?topic=held'),
    node.postOk('/channel/unpause?topic=slow&channel=c'),
  ])
  assert.deepEqual(textsOf(held), ['1', '2'])
  assert.deepEqual(textsOf(slow), ['1', '2'])
  assert.deepEqual(textsOf(emptied), ['3'])
  assert.deepEqual(textsOf(unread), ['1', '2', '3'])
  assert.deepEqual(set.map(({ text, key }) => `${text} ${key}`).toSorted(), ['1 c7', '2 undefined'])
  const { own } = JSON.parse(await node.requestOk('GET', '/topic/settings?topic=set')) as {
    own: unknown
  }
  assert.deepEqual(own, SETTINGS)
  assert.equal(tried[0]!.attempts, 3)
  assert.equal(later[0]!.attempts, 1)
  for (const { text, atMs } of [...tried, ...later]) {
    assert.ok(atMs >= dueMs - EARLY_MS, `${text} came ${dueMs - atMs} ms too early`)
  }
}

async function receive(node: ReplicatedNode, topic: string, count: number): Promise<Received[]> {
  const received: Received[] = []
  const options = { topic, channel: 'c', nsqd: node.tcpAddress, headers: true, ...LONG_TIMEOUTS }
  await using consumer = new Consumer(options)
  consumer.run((message) => {
    const { attempts, key } = message
    received.push({ text: message.text(), attempts, key, atMs: Date.now() })
  })
  await until(`${topic} is delivered`, () => received.length >= count, { timeoutMs: TIMEOUT_MS })
  return received
}

function textsOf(received: readonly Received[]): string[] {
  return received.map(({ text }) => text).toSorted()
}

export const messageStates: Scenario = {
  about:
    'deferred, requeued, paused, emptied and deleted state, settings and headers survive an adoption',
  rounds: 1,
  run,
}
