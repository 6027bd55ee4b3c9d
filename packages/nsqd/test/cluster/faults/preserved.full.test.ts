// What a takeover preserves.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { doAll, parsePosition, resolvePosition } from '@tsq/broker'
import type { ChannelName, TopicName } from '@tsq/protocol'
import { batch } from '@tsq/testing'

import type { SimulatedNode } from '../simulation/node.ts'
import { assertWithin, HEARTBEAT_MS, RESYNC, shifted, TAKEOVER } from './documented.ts'
import { adopterIn, LoadedCluster, type Received } from './loaded-cluster.ts'

const C = 'c' as ChannelName
const MIB = 1024 * 1024
const IDLE_TAKEOVER = shifted(TAKEOVER, -HEARTBEAT_MS, 0)

const bodiesOf = (received: readonly Received[]): string[] => received.map(({ body }) => body)

async function withoutLoad() {
  const cluster = await LoadedCluster.with()
  cluster.load.isPublishing = false
  const [node, ...others] = cluster.nodes as [SimulatedNode, ...SimulatedNode[]]
  const topic = (name: string) => node.broker.topic(name as TopicName)
  const publish = async (name: string, ...bodies: string[]): Promise<void> => {
    for (const body of bodies) assert.ok(await cluster.send(node, `PUB ${name}`, body))
  }
  /** Kills the node, and returns what the others then deliver. */
  const lose = async (target: string, count: number): Promise<string[]> => {
    const startMs = cluster.now
    node.kill()
    const received = cluster.receive(others, target)
    await cluster.until('the takeover', () => received.length >= count)
    assertWithin('the takeover', received[0]!.atMs - startMs, IDLE_TAKEOVER)
    assert.deepEqual(cluster.history.violations, [])
    return bodiesOf(received)
  }
  return { cluster, node, others, topic, publish, lose }
}

test('large-messages: messages of 1 MiB, alone and in an MPUB, are delivered intact', async () => {
  const { cluster, node, topic, publish, lose } = await withoutLoad()
  const bodies = [1, 2, 3].map(() =>
    cluster.random.bytes(1_021).toString('hex').repeat(520).slice(0, MIB),
  )
  topic('large').channel(C)
  await publish('large', bodies[0]!)
  assert.ok(await cluster.send(node, 'MPUB large', batch(bodies.slice(1))))
  const received = await lose('large c', 3)
  assert.ok(received.every((body, at) => body.length === MIB && body === bodies[at]))
})

test('stalled-channel: the stream stays small while traffic passes a backlog, and keeps that backlog', async () => {
  const { cluster, node, topic, publish, lose } = await withoutLoad()
  const unread = Array.from({ length: 20 }, (_, i) => String(i).padEnd(500))
  topic('unread').channel(C)
  await publish('unread', ...unread)
  cluster.receive([node], 'read c')
  const { records } = cluster.nats.nodes.byName.get(node.replication.streamName!)!
  let peakBytes = 0
  for (let second = 0; second < 200; second++) {
    await publish('read', 'x'.repeat(1_000))
    await cluster.timeline.pass(900)
    const bytes = [...records.values()].reduce((sum, { length }) => sum + length, 0)
    peakBytes = Math.max(peakBytes, bytes)
  }
  // Twice the backlog of 10 kB, and the traffic of 35 s with its headers and checkpoints. 200 kB have passed.
  assert.ok(peakBytes <= 2 * 11_000 + 35 * 1_300, `the stream peaked at ${peakBytes} bytes`)
  assert.deepEqual((await lose('unread c', unread.length)).toSorted(), unread.toSorted())
})

test('retained-history: a node that was taken over keeps its history, and stores the retry of a refused publish', async () => {
  const { cluster, node, others, topic, publish } = await withoutLoad()
  const bodies = [1, 2, 3].map((id) => JSON.stringify({ id }))
  const { streamName } = node.replication
  topic('kept').changeSettings({ retain_for: '7d', dedupe_by: 'json:/id' })
  topic('kept').channel(C)
  await publish('kept', ...bodies.slice(0, 2))
  const startMs = cluster.now
  node.clock.pauseFor(22_000)
  const adopted = cluster.receive(others, 'kept c')
  assert.equal(await cluster.send(node, 'PUB kept', bodies[2]!), false)
  assertWithin('the takeover', adopted[0]!.atMs - startMs, IDLE_TAKEOVER)
  const { replication } = node
  const isOpen = () => replication.streamName !== streamName && replication.state === 'open'
  await cluster.until('a new stream', isOpen, 20)
  assertWithin('the new stream', cluster.now - startMs - 22_000, RESYNC)
  await publish('kept', bodies[2]!)
  const beginning = parsePosition('beginning', node.clock.wallMs())!
  topic('kept').channel('again' as ChannelName, doAll(resolvePosition(topic('kept'), beginning)))
  const replayed = cluster.receive([node], 'kept again')
  await cluster.timeline.pass(1_000)
  assert.deepEqual(new Set(bodiesOf(replayed)), new Set(bodies))
})

test('message-states: pauses, empties, deletions, settings, attempts and due times are preserved', async () => {
  const { cluster, node, others, topic, publish } = await withoutLoad()
  const delayMs = 40_000
  const settings = { max_attempts: 5, retain_for: '7d' }
  for (const name of ['paused', 'slow', 'emptied', 'set', 'tried', 'later']) topic(name).channel(C)
  topic('paused').setPaused(true)
  topic('slow').setChannelPaused(topic('slow').channel(C), true)
  topic('set').changeSettings(settings)
  for (const name of ['paused', 'slow', 'emptied', 'deleted', 'unread', 'set']) {
    await publish(name, '1', '2')
  }
  topic('emptied').emptyChannel(topic('emptied').channel(C))
  topic('emptied').channel('deleted' as ChannelName)
  await publish('emptied', '3')
  topic('emptied').deleteChannel('deleted' as ChannelName)
  node.broker.delete('deleted')
  const dueMs = cluster.now + delayMs
  cluster.receive([node], 'tried c', (id, attempts) => `REQ ${id} ${attempts < 2 ? 0 : delayMs}`)
  await publish('tried', '1')
  assert.ok(await cluster.send(node, `DPUB later ${delayMs}`, '1'))
  // Checkpoints are about a second apart.
  await cluster.timeline.pass(2_000)
  const startMs = cluster.now
  node.kill()
  const adopter = await cluster.until('the takeover', () => adopterIn(others, 'served'), 20)
  assertWithin('the takeover', cluster.now - startMs, IDLE_TAKEOVER)

  const { broker } = adopter
  assert.equal(broker.find('deleted'), undefined)
  assert.deepEqual([...broker.find('emptied')!.channels.keys()], [C])
  assert.deepEqual(broker.find('set')!.settings.view().own, settings)
  const names = ['paused', 'slow', 'emptied', 'unread', 'tried', 'later']
  const received = names.map((name) => cluster.receive([adopter], `${name} c`))
  const seen = () => received.map((list) => list.map((one) => `${one.body}#${one.attempts}`).join())
  await cluster.timeline.pass(1_000)
  assert.deepEqual(seen(), ['', '', '3#1', '1#1,2#1', '', ''])
  broker.find('paused')!.setPaused(false)
  broker.find('slow')!.setChannelPaused(broker.find('slow')!.channel(C), false)
  await cluster.timeline.pass(delayMs)
  assert.deepEqual(seen(), ['1#1,2#1', '1#1,2#1', '3#1', '1#1,2#1', '1#3', '1#1'])
  const skewMs = adopter.clock.wallMs() - node.clock.wallMs()
  for (const { atMs } of received.slice(-2).flat()) {
    assertWithin('the delay beyond the due time', atMs + skewMs - dueMs, [0, 300])
  }
})
