import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import type { Directory } from '../src/directory.ts'
import { encodeMessage } from '../src/messages.ts'
import { GossipingCluster } from './gossiping-cluster.ts'

/** All query results of a directory. */
function seen(directory: Directory): unknown {
  return {
    topics: directory.topics().map((name) => [name, directory.channels(name)]),
    nodes: directory
      .listed()
      .map(({ address, topics }) => `${address} ${[...topics.keys()].toSorted().join(' ')}`)
      .toSorted(),
  }
}

void suite('nodes that gossip', () => {
  void test('learn all topics and channels, whichever node they joined', () => {
    const cluster = new GossipingCluster()
    cluster.start('a', { orders: ['billing'] })
    cluster.start('b', { orders: ['archive'], mail: [] })
    cluster.start('c')
    cluster.settle()
    for (const name of cluster.names) {
      const directory = cluster.directory(name)
      assert.deepEqual(directory.topics(), ['mail', 'orders'])
      assert.deepEqual(directory.channels('orders'), ['archive', 'billing'])
      assert.equal(directory.listed().length, 3)
    }
  })

  void test('know at their start which channels a topic has elsewhere, before any list arrived', () => {
    const cluster = new GossipingCluster()
    cluster.start('a', { orders: ['billing', 'tail#ephemeral'] })
    cluster.start('b')
    assert.deepEqual(cluster.directory('b').durableChannels('orders'), ['billing'])
  })

  void test('learn of a new channel from one message', () => {
    const cluster = new GossipingCluster()
    const a = cluster.start('a')
    cluster.start('b')
    cluster.settle()
    a.change('had', 'orders')
    a.change('had', 'orders', 'billing')
    cluster.settle()
    assert.deepEqual(cluster.directory('b').durableChannels('orders'), ['billing'])
  })

  void test('recover a list at once when its changes are repeatedly lost', () => {
    const cluster = new GossipingCluster()
    const a = cluster.start('a')
    cluster.start('b')
    cluster.settle()
    for (let i = 0; i < 3; i++) {
      cluster.loss = 1
      a.change('had', `lost-${i}`)
      cluster.settle()
      cluster.loss = 0
      a.change('had', `heard-${i}`)
      cluster.settle()
      assert.equal(cluster.directory('b').nodes.get('a')!.topics.size, 2 * i + 2)
    }
  })

  void test('recover a list that was overtaken by changes', () => {
    const cluster = new GossipingCluster()
    const a = cluster.start('a')
    const b = cluster.start('b')
    cluster.settle()
    cluster.loss = 1
    for (const topic of ['t2', 't3', 't4', 't5']) a.change('had', topic)
    cluster.settle()
    const known = b.directory.nodes.get('a')!
    known.requestedAt = cluster.nowMs
    const changes = [{ kind: 'had', topic: 't5', channel: '', at: 1 } as const]
    b.receive(encodeMessage({ kind: 'changes', node: 'a', version: 5, changes }))
    const topics = new Map([['t2', new Set<string>()]])
    b.receive(encodeMessage({ kind: 'list', node: 'a', version: 2, at: 1, known: 1, topics }))
    cluster.settle()
    assert.deepEqual([...known.topics.keys()], ['t2', 't3', 't4', 't5'])
  })

  void test('learn of ten thousand new topics at once', () => {
    const cluster = new GossipingCluster()
    const a = cluster.start('a')
    cluster.start('b')
    cluster.settle()
    for (let i = 0; i < 10_000; i++) a.change('had', `topic-${i}`)
    cluster.settle()
    assert.equal(cluster.directory('b').topics().length, 10_000)
  })

  void test('keep the durable names of a dead node, but do not list the node', () => {
    const cluster = new GossipingCluster()
    cluster.start('a')
    cluster.start('b', { orders: ['billing', 'tail#ephemeral'], 'debug#ephemeral': ['x'] })
    cluster.settle()
    const directory = cluster.directory('a')
    assert.deepEqual(directory.topics(), ['debug#ephemeral', 'orders'])
    cluster.kill('b')
    assert.deepEqual(directory.topics(), ['orders'])
    assert.deepEqual(directory.channels('orders'), ['billing'])
    assert.equal(directory.listed().length, 1)
    cluster.revive('b')
    assert.deepEqual(directory.topics(), ['debug#ephemeral', 'orders'])
    assert.equal(directory.listed().length, 2)
  })

  void test('give a new node the names of nodes that died before it joined', () => {
    const cluster = new GossipingCluster()
    cluster.start('a')
    cluster.start('b', { orders: ['billing'] })
    cluster.settle()
    cluster.kill('b')
    cluster.start('c')
    cluster.settle()
    assert.deepEqual(cluster.directory('c').channels('orders'), ['billing'])
  })

  void test('forget a name that is deleted at one of them, wherever it was', () => {
    const cluster = new GossipingCluster()
    const a = cluster.start('a')
    cluster.start('b', { orders: ['billing'], mail: ['out'] })
    cluster.start('c')
    cluster.settle()
    cluster.kill('b')
    a.change('gone', 'orders')
    a.change('gone', 'mail', 'out')
    cluster.settle()
    assert.deepEqual(cluster.directory('c').topics(), ['mail'])
    assert.deepEqual(cluster.directory('c').channels('mail'), [])
    // A recreated topic does not get its old channels back.
    a.change('had', 'orders')
    cluster.settle()
    assert.deepEqual(cluster.directory('c').channels('orders'), [])
  })

  void test('keep a name that another node still has, until that deletes it too', () => {
    const cluster = new GossipingCluster()
    const a = cluster.start('a', { orders: ['billing'] })
    const b = cluster.start('b', { orders: ['billing'] }, {}, -3_600_000)
    cluster.start('c')
    cluster.settle()
    a.change('gone', 'orders')
    cluster.settle()
    assert.deepEqual(cluster.directory('c').names.channels('orders'), ['billing'])
    assert.equal(
      cluster
        .directory('c')
        .listed()
        .filter(({ topics }) => topics.has('orders')).length,
      1,
    )
    b.change('gone', 'orders')
    cluster.settle()
    for (const name of cluster.names) assert.deepEqual(cluster.directory(name).topics(), [])
  })

  void test('converge after a partition, with the changes of both sides', () => {
    const cluster = new GossipingCluster()
    const a = cluster.start('a', { orders: ['billing'] })
    const b = cluster.start('b')
    cluster.settle()
    cluster.cut('b')
    a.change('gone', 'orders')
    b.change('had', 'mail')
    cluster.settle()
    assert.deepEqual(b.directory.topics(), ['mail', 'orders'])
    cluster.heal()
    cluster.settle()
    cluster.compare('a', 'b')
    cluster.settle()
    for (const name of cluster.names) assert.deepEqual(cluster.directory(name).topics(), ['mail'])
  })

  void test('list an address once: a restarted node replaces its previous member', () => {
    const cluster = new GossipingCluster()
    cluster.start('a')
    cluster.start('b-1', { orders: [] }, { tcpPort: 5_000 })
    cluster.settle()
    cluster.nowMs += 1_000
    cluster.start('b-2', {}, { tcpPort: 5_000 })
    cluster.settle()
    const listed = cluster.directory('a').listed()
    assert.deepEqual(
      listed.map(({ name }) => name),
      ['a', 'b-2'],
    )
  })

  void test('do not list an nsqlookupd', () => {
    const cluster = new GossipingCluster()
    cluster.start('a')
    cluster.start('lookupd', {}, { tcpPort: 0 })
    cluster.settle()
    assert.equal(cluster.directory('a').listed().length, 1)
  })

  void test('stop exchanging lists even if higher versions were forged', () => {
    const cluster = new GossipingCluster()
    cluster.start('a')
    cluster.start('b')
    cluster.settle()
    const forged = {
      kind: 'list',
      version: 0xffff_ffff,
      at: 1,
      known: 9,
      topics: new Map(),
    } as const
    cluster.gossip('a').receive(encodeMessage({ ...forged, node: 'b' }))
    cluster.gossip('b').receive(encodeMessage({ ...forged, node: 'a', known: 0 }))
    cluster.settle()
  })

  void test('refuse lists above the total limit, and accept them when there is room', () => {
    const cluster = new GossipingCluster()
    cluster.maxListed = 200
    const a = cluster.start('a')
    for (const name of ['b', 'c', 'd']) cluster.start(name)
    cluster.settle()
    const topics = new Map([['orders', new Set(Array.from({ length: 90 }, (_, i) => `c${i}`))]])
    const list = (node: string): Uint8Array =>
      encodeMessage({ kind: 'list', node, version: 9, at: 1, known: 1, topics })
    a.receive(list('b'))
    a.receive(list('c'))
    assert.throws(
      () => a.receive(list('d')),
      /^RangeError: over 200 topics and channels in the cluster/,
    )
    a.nodeLeft('b')
    a.receive(list('d'))
    const receiveNames = (i: number): void => {
      const changes = [{ kind: 'had', topic: `t${i}`, channel: 'c', at: 1 } as const]
      a.receive(encodeMessage({ kind: 'changes', node: 'd', version: 10 + i, changes }))
    }
    for (let i = 0; i < 9; i++) receiveNames(i)
    assert.throws(() => receiveNames(9), /^RangeError: over 200/)
  })

  void test('refuse a timestamp too far in the future', () => {
    const cluster = new GossipingCluster()
    const a = cluster.start('a')
    cluster.start('b')
    cluster.settle()
    const names = [{ topic: 'orders', channel: '', had: 0, deleted: 2 ** 48 - 1 }]
    assert.throws(
      () => a.receive(encodeMessage({ kind: 'names', names })),
      /^RangeError: \+010889-.* is too far in the future$/,
    )
    a.change('had', 'orders')
    cluster.settle()
    assert.ok(cluster.directory('b').names.isKnown('orders'))
  })

  void test('refuse invalid messages without changing state', () => {
    const cluster = new GossipingCluster()
    const a = cluster.start('a', { orders: ['billing'] })
    const before = seen(a.directory)
    const random = new Random(7)
    const valid = a.state(true)
    for (let i = 0; i < 20_000; i++) {
      const bytes = random.chance(0.5) ? random.bytes(random.below(60)) : Buffer.from(valid)
      bytes[0] = 1
      if (bytes.length > 1) bytes[random.below(bytes.length)] = random.below(256)
      for (const receive of [() => a.receive(bytes), () => a.receiveState(bytes, false)]) {
        try {
          receive()
        } catch (error) {
          assert.ok(error instanceof RangeError, String(error))
        }
      }
    }
    assert.deepEqual(
      (seen(a.directory) as { nodes: unknown }).nodes,
      (before as { nodes: unknown }).nodes,
    )
  })
})

void test('converge after a full sync, whatever changes are made or lost', () => {
  const first = SEED
  for (let seed = first; seed < first + 300; seed++) runScenario(seed)
})

function runScenario(seed: number): void {
  const random = new Random(seed)
  const cluster = new GossipingCluster(seed, random.pick([0, 0.1, 0.9]))
  /** What each living node has. */
  const having = new Map<string, Map<string, Set<string>>>()
  const start = (): void => {
    const name = `n${having.size}`
    having.set(name, new Map())
    cluster.start(name, {}, {}, random.between(-5_000, 5_000))
  }
  for (let i = 0; i < 3; i++) start()
  const topics = ['t1', 't2', 't3#ephemeral']
  const channels = ['c1', 'c2', 'c3#ephemeral']
  for (let step = 0; step < 60; step++) {
    cluster.nowMs += random.below(3) * 400
    const name = random.pick(cluster.names)
    const own = having.get(name)!
    const topic = random.pick(topics)
    const channel = random.pick(channels)
    random.weighted([
      [
        6,
        () => {
          if (!own.has(topic)) cluster.gossip(name).change('had', topic)
          own.set(topic, own.get(topic) ?? new Set())
          own.get(topic)!.add(channel)
          cluster.gossip(name).change('had', topic, channel)
        },
      ],
      [
        2,
        () => {
          own.delete(topic)
          cluster.gossip(name).change('gone', topic)
        },
      ],
      [
        2,
        () => {
          own.get(topic)?.delete(channel)
          cluster.gossip(name).change('gone', topic, channel)
        },
      ],
      [3, () => cluster.settle()],
      [1, () => cluster.names.length < 6 && start()],
      [1, () => cluster.names.length > 2 && cluster.kill(name)],
      [1, () => cluster.cut(name)],
      [1, () => cluster.heal()],
    ])()
  }
  cluster.heal()
  cluster.settle()
  for (let round = 0; round < 3; round++) {
    cluster.nowMs += 30_000
    for (const one of cluster.names) {
      for (const other of cluster.names) if (one < other) cluster.compare(one, other)
      cluster.settle()
    }
  }
  const [reference] = cluster.names.map((name) => seen(cluster.directory(name)))
  for (const name of cluster.names) {
    const { directory } = cluster.gossip(name)
    assert.deepEqual(seen(directory), reference, `seed ${seed}`)
    for (const node of directory.listed()) {
      assert.deepEqual(node.topics, having.get(node.name), `seed ${seed}: ${node.name} by ${name}`)
      for (const [topic, own] of node.topics) {
        for (const channel of own) assert.ok(directory.channels(topic).includes(channel))
      }
    }
  }
}
