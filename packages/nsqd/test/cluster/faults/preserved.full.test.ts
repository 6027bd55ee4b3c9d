// What a failover preserves of topics that have no settings.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Change } from '@tsq/cluster'
import type { ChannelName } from '@tsq/protocol'
import { batch } from '@tsq/testing'

import { LoadedCluster } from './loaded-cluster.ts'

const C = 'c' as ChannelName
const MIB = 1024 * 1024

async function withoutLoad() {
  const cluster = await LoadedCluster.with()
  cluster.load.isPublishing = false
  const node = cluster.nodes[0]!
  const change = (topic: string, one: Change) => cluster.change(one, topic)
  const publish = async (name: string, ...bodies: string[]): Promise<void> => {
    for (const body of bodies) assert.ok(await cluster.send(node, `PUB ${name}`, body))
  }
  /** Replaces each machine in turn, so that only NATS has kept anything. */
  const replaceAll = async (): Promise<void> => {
    for (const one of cluster.nodes) {
      one.kill()
      await cluster.startAgain(one, 'empty')
      await cluster.timeline.pass(7_000)
    }
  }
  const take = async (target: string, count: number): Promise<string[]> => {
    const received = cluster.receive(cluster.listening.slice(0, 1), target)
    await cluster.until('the deliveries', () => received.length >= count)
    assert.deepEqual(cluster.history.violations, [])
    return received.map(({ body }) => body)
  }
  return { cluster, node, change, publish, replaceAll, take }
}

test('large-messages: messages of 1 MiB, alone and in an MPUB, are delivered intact', async () => {
  const { cluster, node, publish, replaceAll, take } = await withoutLoad()
  const bodies = [1, 2, 3].map(() =>
    cluster.random.bytes(1_021).toString('hex').repeat(520).slice(0, MIB),
  )
  await publish('large', bodies[0]!)
  assert.ok(await cluster.send(node, 'MPUB large', batch(bodies.slice(1))))
  await replaceAll()
  const received = await take('large c', 3)
  assert.ok(received.every((body, at) => body.length === MIB && body === bodies[at]))
})

test('stalled-channel: the streams stay small while traffic passes a backlog, and keep that backlog', async () => {
  const { cluster, node, change, publish, replaceAll, take } = await withoutLoad()
  const unread = Array.from({ length: 20 }, (_, i) => String(i).padEnd(500))
  await change('busy', { kind: 'create', channel: C })
  for (const body of unread) assert.ok(await cluster.send(node, 'DPUB busy 210000', body))
  cluster.receive([node], 'busy c')
  const { shard } = node.coordinator.catalog.get('busy')!.layout!.partitions[0]!
  const { records } = cluster.nats.shards.byName.get(String(shard))!
  let peakBytes = 0
  for (let second = 0; second < 200; second++) {
    await publish('busy', 'x'.repeat(1_000))
    await cluster.timeline.pass(900)
    const bytes = [...records.values()].reduce((sum, { length }) => sum + length, 0)
    peakBytes = Math.max(peakBytes, bytes)
  }
  // Twice the backlog of 10 kB, and the traffic of 35 s with its headers and checkpoints. 200 kB have passed.
  assert.ok(peakBytes <= 2 * 11_000 + 35 * 1_300, `the stream peaked at ${peakBytes} bytes`)
  await cluster.timeline.pass(2_000)
  await replaceAll()
  assert.deepEqual((await take('busy c', unread.length)).toSorted(), unread.toSorted())
})

test('message-states: pauses, empties, deletions, settings, attempts and due times are preserved', async () => {
  const { cluster, node, change, publish, replaceAll } = await withoutLoad()
  const delayMs = 60_000
  const settings = { max_attempts: 5, retain_for: '7d' }
  for (const name of ['paused', 'slow', 'emptied', 'set', 'tried', 'later'])
    await change(name, { kind: 'create', channel: C })
  await change('paused', { kind: 'pause', paused: true })
  await change('slow', { kind: 'pause', channel: C, paused: true })
  await change('set', { kind: 'set', values: settings })
  for (const name of ['paused', 'slow', 'emptied', 'deleted', 'unread', 'set']) {
    await publish(name, '1', '2')
  }
  await change('emptied', { kind: 'empty', channel: C })
  await change('emptied', { kind: 'create', channel: 'deleted' as ChannelName })
  await publish('emptied', '3')
  await change('emptied', { kind: 'delete', channel: 'deleted' as ChannelName })
  await change('deleted', { kind: 'delete' })
  const dueMs = cluster.now + delayMs
  cluster.receive([node], 'tried c', (id, attempts) => `REQ ${id} ${attempts < 2 ? 0 : delayMs}`)
  await publish('tried', '1')
  assert.ok(await cluster.send(node, `DPUB later ${delayMs}`, '1'))
  // Checkpoints are about a second apart.
  await cluster.timeline.pass(2_000)
  await replaceAll()

  const [next] = cluster.listening
  const { broker } = next!
  assert.equal(broker.find('deleted'), undefined)
  assert.deepEqual([...broker.find('emptied')!.channels.keys()], [C])
  assert.deepEqual(broker.find('set')!.settings.view().own, { ...settings, partitions: 1 })
  const names = ['paused', 'slow', 'emptied', 'unread', 'tried', 'later']
  const received = names.map((name) => cluster.receive([next!], `${name} c`))
  const seen = () => received.map((list) => list.map((one) => `${one.body}#${one.attempts}`).join())
  await cluster.timeline.pass(2_000)
  assert.deepEqual(seen(), ['', '', '3#1', '1#1,2#1', '', ''])
  await change('paused', { kind: 'pause', paused: false })
  await change('slow', { kind: 'pause', channel: C, paused: false })
  await cluster.timeline.pass(delayMs)
  assert.deepEqual(seen(), ['1#1,2#1', '1#1,2#1', '3#1', '1#1,2#1', '1#3', '1#1'])
  // The nodes' clocks differ by up to 400 ms.
  for (const { atMs } of received.slice(-2).flat())
    assert.ok(Math.abs(atMs - dueMs) < 1_000, `${atMs - dueMs} ms beyond the due time`)
})
