// An adopter keeps an emptied stream while a NATS server is down, and its node takes it back if NATS creates no other.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { HARSHEST_CUT } from '../disks.ts'
import { ADOPTED_MS, bodies, finishAll, pass, TestNode, twoNodes } from '../nodes.ts'

/** The first node has stalled, and the second has delivered its backlog. */
async function delivered() {
  const { replicaStreams, first, second } = await twoNodes()
  const name = first.replication.streamName!
  await pass([first, second], 6_000)
  replicaStreams.isServerDown = true
  await pass([second], ADOPTED_MS)
  const reader = second.broker.subscribe('t', 'c')
  await pass([second], 1_000)
  finishAll(second, reader)
  await pass([second], 3_000)
  assert.deepEqual(
    second.replication.adopted.map(({ state, depth }) => [state, depth]),
    [['settled', 0]],
  )
  assert.ok(replicaStreams.byName.has(name))
  return { replicaStreams, first, second, name, reader }
}

async function publish(node: TestNode, other: TestNode, body: string): Promise<void> {
  node.broker.channel('t', 'c')
  const ticket = node.broker.publishMany('t', [body])
  await pass([node, other], 10_000)
  assert.equal(node.broker.outcome('t', ticket), 'acknowledged')
}

async function backlogOf(node: TestNode, other: TestNode): Promise<string[]> {
  const reader = node.broker.subscribe('t', 'c')
  await pass([node, other], 1_000)
  return bodies(reader)
}

const isOpen = ({ replication }: TestNode): boolean => !replication.isRefusing

const RETURNS: Record<string, (node: TestNode) => TestNode> = {
  'a pause': (node) => node,
  'a crash': (node) => node.afterKill(),
  // Without the latest rename of `.home`, any node delivers its messages again.
  'a power cut': (node) => node.afterPowerCut({ ...HARSHEST_CUT, isEntryKept: () => true }),
  'the loss of its disk': (node) => new TestNode(node.nodeId, node.replicaStreams),
}

for (const [absence, restart] of Object.entries(RETURNS)) {
  test(`a node takes its stream back after ${absence}, each time without a loss or a duplicate`, async () => {
    const { replicaStreams, first, second, name, reader } = await delivered()
    replicaStreams.lacksThirdServer = true
    let node = first
    for (const body of ['four', 'five']) {
      node = restart(node)
      await pass([node, second], 8_000)
      assert.deepEqual([node.replication.state, node.replication.streamName], ['open', name])
      assert.deepEqual(second.replication.adopted, [])
      await publish(node, second, body)
      assert.deepEqual(await backlogOf(node, second), [body])
      assert.equal(node.replication.totals.lostRecords, 0)
      await pass([second], ADOPTED_MS)
      reader.finish(reader.deliveries.at(-1)!)
      await pass([second], 3_000)
    }
    assert.deepEqual(bodies(reader), ['one', 'two', 'three', 'four', 'five'])
    assert.equal(new Set(reader.deliveries.map(({ id }) => id)).size, 5)
    assert.doesNotMatch(second.notes.join('\n'), /taken over|lost|try again/)
  })
}

test('the offer outlasts a restart of the adopter, and the stream is resumed like any other', async () => {
  const { replicaStreams, first, second, name } = await delivered()
  replicaStreams.lacksThirdServer = true
  const adopter = second.afterPowerCut()
  await pass([adopter], 5_000)
  const back = first.afterKill()
  await pass([back, adopter], 2_000)
  await publish(back, adopter, 'four')
  replicaStreams.lacksThirdServer = replicaStreams.isServerDown = false
  const again = back.afterPowerCut()
  await pass([again, adopter], 15_000)
  assert.equal(again.replication.streamName, name)
  assert.deepEqual(await backlogOf(again, adopter), ['four'])
})

test('an adopter whose withdrawal comes after the claim deletes nothing', async () => {
  const { replicaStreams, first, second, name } = await delivered()
  second.link.refuses = (streamName) => streamName === name
  replicaStreams.isServerDown = false
  await pass([second], 7_000)
  replicaStreams.lacksThirdServer = true
  const back = first.afterKill()
  await pass([back], 1_000)
  second.link.refuses = () => false
  await publish(back, second, 'four')
  assert.equal(back.replication.streamName, name)
})

test('an adopter that has missed the stream in one listing leaves it to its node', async (t) => {
  const { replicaStreams, first, second, name } = await delivered()
  const without = async () => (await replicaStreams.list()).filter((one) => one.streamName !== name)
  t.mock.method(second.link, 'list', without, { times: 1 })
  await pass([second], 2 * ADOPTED_MS)
  replicaStreams.lacksThirdServer = true
  const back = first.afterKill()
  await pass([back, second], 8_000)
  replicaStreams.lacksThirdServer = replicaStreams.isServerDown = false
  await publish(back, second, 'four')
  assert.equal(back.replication.streamName, name)
})

/** Makes the node read the stream's current owner record as damaged. Later ones are intact. */
async function damageOwnerRecord(t: TestContext, node: TestNode, name: string): Promise<void> {
  const { number } = (await node.replicaStreams.lastOwner(name))!
  const lastOwner = node.link.lastOwner.bind(node.link)
  t.mock.method(node.link, 'lastOwner', async (streamName: string) => {
    const stored = await lastOwner(streamName)
    const isDamaged = streamName === name && stored?.number === number
    return isDamaged ? { number, record: Buffer.alloc(stored.record.length) } : stored
  })
}

for (const condition of ['intact', 'damaged']) {
  test(`a superseded adopter does not delete the stream that its successor has handed back, with its owner record ${condition}`, async (t) => {
    const { replicaStreams, first, second } = await twoNodes()
    const name = first.replication.streamName!
    replicaStreams.isServerDown = true
    // Its writer gets no response, and so does not learn of the successor.
    const streamOf = second.link.stream.bind(second.link)
    t.mock.method(second.link, 'stream', (streamName: string) => ({
      ...streamOf(streamName),
      firstFrom: () => Promise.reject(new Error('no answer')),
    }))
    await pass([second], ADOPTED_MS + 6_000)
    const late = second.broker.subscribe('t', 'c')
    await pass([second], 1_000)
    second.link.refuses = (streamName) => streamName === name
    const third = new TestNode(3, replicaStreams)
    await pass([second, third], ADOPTED_MS + 6_000)
    const reader = third.broker.subscribe('t', 'c')
    await pass([second, third], 1_000)
    finishAll(third, reader)
    await pass([second, third], 3_000)
    replicaStreams.lacksThirdServer = true
    const back = first.afterKill()
    await pass([back, second, third], 8_000)
    assert.equal(back.replication.streamName, name)
    assert.deepEqual(
      second.replication.adopted.map(({ state }) => state),
      ['served'],
    )
    if (condition === 'damaged') await damageOwnerRecord(t, second, name)
    finishAll(second, late)
    await pass([back, second, third], 3_000)
    assert.ok(replicaStreams.byName.has(name))
    await publish(back, third, 'four')
  })
}

test('an adopter whose own owner record is damaged deletes the stream after writing another', async (t) => {
  const { replicaStreams, first, second } = await twoNodes()
  const name = first.replication.streamName!
  await pass([second], ADOPTED_MS + 6_000)
  const reader = second.broker.subscribe('t', 'c')
  await pass([second], 1_000)
  await damageOwnerRecord(t, second, name)
  finishAll(second, reader)
  await pass([second], 10_000)
  assert.match(second.notes.join('\n'), /its latest owner record is unreadable/)
  assert.equal(replicaStreams.byName.has(name), false)
})

for (const reason of ['the server is back', 'its node has another', 'an operator has deleted it']) {
  test(`the stream is given up once ${reason}`, async () => {
    const { replicaStreams, first, second, name } = await delivered()
    if (reason === 'the server is back') replicaStreams.isServerDown = false
    if (reason === 'an operator has deleted it') await replicaStreams.delete(name)
    await pass([second], 7_000)
    assert.equal(replicaStreams.byName.has(name), reason === 'its node has another')
    const back = first.afterKill()
    await pass([back, second], 8_000)
    assert.ok(!replicaStreams.byName.has(name))
    assert.deepEqual(await backlogOf(back, second), [])
  })
}

test('no stream is kept for a node that has drained', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  const third = new TestNode(3, replicaStreams)
  await pass([first, second, third], 1_000)
  replicaStreams.isServerDown = true
  await third.stop(true)
  await pass([first, second], ADOPTED_MS)
  assert.equal(replicaStreams.byName.size, 2)
})

test('nothing is lost while nodes stall and crash, and the third server comes and goes', async () => {
  const random = new Random(SEED)
  const { replicaStreams, first, second } = await twoNodes()
  const nodes = [first, second, new TestNode(3, replicaStreams)]
  await pass(nodes, 1_000)
  const missing = new Set(['one', 'two', 'three'])
  const readers = new Map<unknown, ReturnType<TestNode['broker']['subscribe']>>()
  const consume = async (running: TestNode[], seconds: number): Promise<void> => {
    for (let i = 0; i < seconds; i++) {
      for (const { broker } of running.filter(isOpen)) {
        // A node's channels are new objects after it has lost its stream.
        const channel = broker.channel('t', 'c')
        const reader = readers.get(channel) ?? broker.subscribe('t', 'c')
        readers.set(channel, reader)
        for (const delivery of reader.deliveries.splice(0)) {
          missing.delete(delivery.body)
          reader.finish(delivery)
        }
      }
      await pass(running, 1_000)
    }
  }
  for (let round = 0; round < 15; round++) {
    replicaStreams.lacksThirdServer = random.chance(0.85)
    const at = random.below(nodes.length)
    const node = nodes[at]!
    if (isOpen(node)) {
      const ticket = node.broker.publishMany('t', [`${round}`])
      await pass(nodes, 250)
      if (isOpen(node) && node.broker.outcome('t', ticket) === 'acknowledged')
        missing.add(`${round}`)
    }
    await consume(nodes.toSpliced(at, 1), random.between(15, 30))
    nodes[at] = random.pick(Object.values(RETURNS))(node)
    await consume(nodes, random.between(4, 8))
  }
  replicaStreams.lacksThirdServer = false
  await consume(nodes, 60)
  assert.deepEqual([...missing], [])
  assert.deepEqual(
    new Set(replicaStreams.byName.keys()),
    new Set(nodes.map(({ replication }) => replication.streamName)),
  )
  for (const { replication } of nodes) assert.equal(replication.totals.lostRecords, 0)
})
