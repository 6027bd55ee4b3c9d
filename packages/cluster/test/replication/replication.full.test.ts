import assert from 'node:assert/strict'
import { test } from 'node:test'

import { noSpace } from '@tsq/broker/testing'

import { MemoryStreams } from './stream/memory-streams.ts'
import { bodies, pass, TestNode, twoNodes } from './nodes.ts'
import { takeOver } from './successor.ts'

const ALL = ['one', 'two', 'three']

async function waiting(node: Pick<TestNode, 'broker' | 'clock'>): Promise<string[]> {
  const reader = node.broker.subscribe('t', 'c')
  await pass([node], 1_000)
  return bodies(reader)
}

function assertStreamless({ replication, files, notes }: TestNode): void {
  const { streamName, replicator } = replication
  const found = [streamName, replicator.closedBecause, files.readWhole('/data/topics/.home')]
  assert.deepEqual(found, [undefined, undefined, undefined], notes.join('\n'))
}

test('a publish is acknowledged once the quorum has it', async () => {
  const replicaStreams = new MemoryStreams()
  const node = new TestNode(1, replicaStreams)
  await pass([node], 1_000)
  node.broker.topic('t')
  replicaStreams.isAway = true
  const ticket = node.broker.publish('t', 'hello')
  await pass([node], 500)
  assert.equal(node.broker.outcome('t', ticket), 'pending')
  replicaStreams.isAway = false
  await pass([node], 2_000)
  assert.equal(node.broker.outcome('t', ticket), 'acknowledged')
})

test('without a quorum publishes time out, are then refused, and are accepted once it returns', async () => {
  const { replicaStreams, first } = await twoNodes()
  const reader = first.broker.subscribe('t', 'c')
  replicaStreams.isAway = true
  const ticket = first.broker.publish('t', 'four')
  await pass([first], 17_000)
  assert.match(
    first.broker.outcome('t', ticket),
    /^no quorum: NATS has not acknowledged for 1\d s$/,
  )
  assert.throws(() => first.broker.publish('t', 'five'), { message: /^no quorum/ })
  assert.deepEqual(bodies(reader), ['one', 'two', 'three', 'four'])
  first.broker.channel('t', 'later')
  replicaStreams.isAway = false
  await pass([first], 3_000)
  const six = first.broker.publish('t', 'six')
  await pass([first], 500)
  assert.equal(first.broker.outcome('t', six), 'acknowledged')
})

for (const isSettled of [false, true]) {
  const what = isSettled ? 'delivered and deleted' : 'taken over'

  test(`a node that comes back after its stream was ${what} discards what that had`, async () => {
    const { first } = await twoNodes()
    first.link.isCut = true
    const second = await takeOver(first)
    if (isSettled) await second.settle()
    const back = first.afterKill()
    await pass([back], 2_000)
    assert.deepEqual([await waiting(second), await waiting(back)], [ALL, []])
    assertStreamless(back)
    assert.deepEqual(back.replication.totals.losses, [])
  })

  test(`a node that was paused until its stream was ${what} discards what that had`, async () => {
    const { first } = await twoNodes()
    const second = await takeOver(first)
    if (isSettled) await second.settle()
    const topic = first.broker.topic('t')
    const { end } = first.broker.publish('t', 'late')
    await pass([first], 15_000)
    assert.match(String(topic.intake.outcomeOf(end - 1, end)), /^PublishFailure/)
    assert.deepEqual([await waiting(second), await waiting(first)], [ALL, []])
    assertStreamless(first)
  })
}

test('a node keeps its messages if the next owner lacked a record that is newer than .home', async () => {
  const { replicaStreams, first } = await twoNodes()
  await pass([first], 20_000)
  const stream = replicaStreams.byName.get(first.replication.streamName!)!
  const earlier = { last: stream.last, records: new Map(stream.records) }
  first.broker.publish('t', 'four')
  await pass([first], 250)
  const back = first.afterKill()
  back.link.isCut = true
  Object.assign(stream, earlier)
  await takeOver(first)
  back.link.isCut = false
  await pass([back], 5_000)
  assert.deepEqual(await waiting(back), [...ALL, 'four'])
})

test('a node that restarts continues its stream, after a kill or a graceful shutdown', async () => {
  const { first } = await twoNodes()
  const { streamName } = first.replication
  const again = first.afterKill()
  await pass([again], 5_000)
  await again.stop()
  const back = again.afterKill()
  await pass([back], 2_000)
  const { replication } = back
  assert.deepEqual(
    [replication.streamName, replication.term],
    [streamName, first.replication.term + 2],
  )
  assert.deepEqual(await waiting(back), ALL)
})

test('a node keeps its backlog when NATS loses all streams, and stops writing its own', async () => {
  const { replicaStreams, first } = await twoNodes()
  replicaStreams.byName.clear()
  await pass([first], 15_000)
  assertStreamless(first)
  assert.equal(first.replication.totals.losses.length, 1)
  assert.deepEqual(await waiting(first), ALL)
  const { reconnects } = first.link
  await pass([first], 30_000)
  assert.equal(first.link.reconnects, reconnects)
})

test('a node that loses its stream while reading it leaves the messages to the next owner', async () => {
  const { first } = await twoNodes()
  const back = first.afterKill()
  const { read } = back.link
  back.link.read = () => Promise.reject(new Error('no answer'))
  await pass([back], 2_000)
  const second = await takeOver(first)
  await pass([back], 3_000)
  back.link.read = read
  await pass([back], 5_000)
  assertStreamless(back)
  assert.deepEqual(await waiting(second), ALL)
})

test('the initial sync finds one message among many unused sequence numbers', async (t) => {
  const replicaStreams = new MemoryStreams()
  const local = new TestNode(1, replicaStreams, undefined, {}, 'other')
  await pass([local], 1_000)
  const { broker, files } = local
  broker.channel('t', 'c')
  broker.pub(...ALL)
  t.mock.method(files, 'writev', () => {
    throw noSpace()
  })
  broker.publishMany('t', Array<string>(10_000).fill('too much'))
  await pass([local], 500)
  t.mock.restoreAll()
  await pass([local], 5_000)
  broker.pub('four')
  const replicated = local.afterKill()
  await pass([replicated], 10_000)
  assert.deepEqual(await waiting(await takeOver(replicated)), [...ALL, 'four'])
})

test('the logs of a lost stream get new epochs, even if a full disk delays that', async (t) => {
  const { replicaStreams, first } = await twoNodes()
  const { epoch } = first.broker.t.own
  replicaStreams.byName.clear()
  const back = first.afterKill()
  const replace = back.files.replaceInSteps.bind(back.files)
  t.mock.method(back.files, 'replaceInSteps', (...args: Parameters<typeof replace>) => {
    if (args[0].includes('/.epoch')) throw noSpace()
    return replace(...args)
  })
  await pass([back], 3_000)
  assert.equal(back.replication.state, 'connecting')
  t.mock.restoreAll()
  await pass([back], 3_000)
  assert.notEqual(back.broker.t.own.epoch, epoch)
  assert.deepEqual(await waiting(back), ALL)
})

test('a node whose .home is damaged keeps its messages under a new epoch', async () => {
  const { first } = await twoNodes()
  first.files.put('/data/topics/.home', Buffer.from('damaged'))
  const back = first.afterKill()
  await pass([back], 2_000)
  assertStreamless(back)
  assert.notEqual(back.broker.t.own.epoch, first.broker.t.own.epoch)
  assert.deepEqual(await waiting(back), ALL)
})

test("an operator's change without a quorum is confirmed once the stream has it", async () => {
  const { replicaStreams, first } = await twoNodes()
  replicaStreams.isAway = true
  await pass([first], 20_000)
  const topic = first.broker.topic('t')
  // These are written first.
  for (let i = 0; i < 100; i++) first.broker.channel('t', `other${i}`)
  topic.emptyChannel(first.broker.channel('t', 'c'))
  const written = topic.own.replica!.written().then(() => (first.link.isCut = true))
  replicaStreams.isAway = false
  await pass([first], 5_000)
  assert.equal(first.link.isCut, true)
  await written
  assert.deepEqual(await waiting(await takeOver(first)), [])
})

test('records may be shorter than a publish', async () => {
  const replicaStreams = new MemoryStreams()
  replicaStreams.maxRecordBytes = 63 * 1024
  const node = new TestNode(1, replicaStreams)
  await pass([node], 1_000)
  const ticket = node.broker.publish('t', 'x'.repeat(200_000))
  await pass([node], 1_000)
  assert.equal(node.broker.outcome('t', ticket), 'acknowledged')
})

test('a node keeps its backlog if its stream lost the newest records in a power cut of all servers', async () => {
  const { replicaStreams, first } = await twoNodes()
  await pass([first], 20_000)
  const stream = replicaStreams.byName.get(first.replication.streamName!)!
  for (; stream.last > 1; stream.last--) stream.records.delete(stream.last)
  const back = first.afterKill()
  await pass([back], 5_000)
  assertStreamless(back)
  assert.deepEqual(await waiting(back), ALL)
})

test('a publish that is committed after the others have failed fails too', async () => {
  const { replicaStreams, first } = await twoNodes()
  const { broker, clock } = first
  replicaStreams.isAway = true
  const before = broker.publish('t', 'before')
  let late = before
  // Each is committed after time has passed.
  while (broker.outcome('t', before) === 'pending') {
    late = broker.publish('t', 'late')
    clock.advance(250)
    await pass([first], 250)
  }
  assert.match(broker.outcome('t', late), /^no quorum/)
})

test('a node gives up a stream that has lost its oldest records, and keeps its backlog', async () => {
  const { replicaStreams, first } = await twoNodes()
  await pass([first], 5_000)
  await replicaStreams.purge(first.replication.streamName!, 4)
  await pass([first], 15_000)
  assertStreamless(first)
  assert.deepEqual(await waiting(first), ALL)
})

test('a message that was refused without a quorum is not a duplicate when it is published again', async () => {
  const { replicaStreams, first } = await twoNodes()
  first.broker.topic('t').changeSettings({ dedupe_by: 'body' })
  replicaStreams.isAway = true
  const refused = first.broker.publish('t', 'four')
  const again = first.broker.publish('t', 'four')
  await pass([first], 17_000)
  assert.match(first.broker.outcome('t', refused), /^no quorum/)
  assert.match(first.broker.outcome('t', again), /^no quorum/)
  replicaStreams.isAway = false
  await pass([first], 3_000)
  const reader = first.broker.subscribe('t', 'c')
  const tickets = [first.broker.publish('t', 'four'), first.broker.publish('t', 'four')]
  await pass([first], 500)
  for (const ticket of tickets) assert.equal(first.broker.outcome('t', ticket), 'acknowledged')
  assert.deepEqual(bodies(reader), ['one', 'two', 'three', 'four', 'four'])
})
