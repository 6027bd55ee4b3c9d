import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MemoryStreams } from './stream/memory-streams.ts'
import { ADOPTED_MS, bodies, finishAll, pass, TestNode, twoNodes } from './nodes.ts'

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

test('another node delivers the messages of a dead one, and then deletes its stream', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  first.link.isCut = true
  const reader = second.broker.subscribe('t', 'c')
  await pass([second], ADOPTED_MS)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'], second.notes.join('\n'))
  finishAll(second, reader)
  await pass([second], 5_000)
  assert.equal(replicaStreams.byName.size, 1, second.notes.join('\n'))
  assert.equal(second.replication.adopted[0]?.state, 'settled')
})

test('other nodes report when a silent node will be adopted', async () => {
  const { first, second } = await twoNodes()
  first.link.isCut = true
  const logged: string[] = []
  for (let seconds = 0; seconds < 20; seconds++) {
    await pass([second], 1_000)
    const [silent] = second.replication.silent
    const text = silent === undefined ? 'nothing' : `${silent.why} ${silent.dueMs}`
    if (text !== logged.at(-1)) logged.push(text)
  }
  assert.deepEqual(logged.slice(0, 4), ['nothing', 'quiet 9000', 'quiet 6000', 'quiet 3000'])
  assert.equal(second.replication.adopted.length, 1)
})

test('a dead node is adopted even if NATS lists streams slowly', async () => {
  const { first, second } = await twoNodes()
  first.link.isCut = true
  const { list } = second.link
  second.link.list = async () => {
    await new Promise<void>((resolve) => second.clock.after(4_000, resolve))
    return list()
  }
  const reader = second.broker.subscribe('t', 'c')
  await pass([second], 35_000)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'], second.notes.join('\n'))
})

test('a node that comes back after its messages were delivered elsewhere does not deliver them again', async () => {
  const { first, second } = await twoNodes()
  first.link.isCut = true
  const reader = second.broker.subscribe('t', 'c')
  await pass([second], ADOPTED_MS)
  finishAll(second, reader)
  await pass([second], 5_000)
  const back = first.afterKill()
  await pass([back, second], 2_000)
  const again = back.broker.subscribe('t', 'c')
  await pass([back, second], 2_000)
  assert.deepEqual(bodies(again), [], back.notes.join('\n'))
  back.broker.publish('t', 'new')
  await pass([back, second], 500)
  assert.deepEqual(bodies(again), ['new'])
})

test('a node that was paused for too long loses its stream, and starts a new one', async () => {
  const { first, second } = await twoNodes()
  const reader = second.broker.subscribe('t', 'c')
  const before = first.replication.streamName
  await pass([second], ADOPTED_MS)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'])
  const topic = first.broker.topic('t')
  const { end } = first.broker.publish('t', 'late')
  await pass([first, second], 5_000)
  assert.notEqual(first.replication.streamName, before, first.notes.join('\n'))
  assert.match(String(topic.intake.outcomeOf(end - 1, end)), /^PublishFailure/)
  const ticket = first.broker.publish('t', 'after')
  const own = first.broker.subscribe('t', 'c')
  await pass([first, second], 1_000)
  assert.equal(first.broker.outcome('t', ticket), 'acknowledged')
  assert.deepEqual(bodies(own), ['after'])
})

test('a node that was paused until all was delivered elsewhere does not deliver it again', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  const reader = second.broker.subscribe('t', 'c')
  await pass([second], ADOPTED_MS)
  finishAll(second, reader)
  await pass([second], 5_000)
  assert.equal(replicaStreams.byName.size, 1, second.notes.join('\n'))
  await pass([first, second], 15_000)
  const again = first.broker.subscribe('t', 'c')
  first.broker.publish('t', 'new')
  await pass([first, second], 500)
  assert.deepEqual(bodies(again), ['new'], first.notes.join('\n'))
})

test('a node that restarts at once continues with its own log', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  const back = first.afterKill()
  await pass([back, second], 5_000)
  assert.equal(back.replication.streamName, first.replication.streamName)
  assert.equal(back.replication.term, 2)
  assert.deepEqual(bodies(back.broker.subscribe('t', 'c')), [])
  await pass([back, second], 30_000)
  assert.equal(replicaStreams.byName.size, 2)
  assert.equal(second.replication.adopted.length, 0)
})

test('a node is not adopted for five minutes after a graceful shutdown', async () => {
  const { first, second } = await twoNodes()
  await first.stop()
  await pass([second], 60_000)
  const [silent] = second.replication.silent
  assert.equal(silent?.why, 'stopped', second.notes.join('\n'))
  assert.ok(silent.dueMs! > 240_000 && silent.dueMs! < 300_000)
  const back = new TestNode(1, first.replicaStreams, first.files)
  await pass([back, second], 2_000)
  const reader = back.broker.subscribe('t', 'c')
  await pass([back, second], 2_000)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'])
  await back.stop()
  await pass([second], 330_000)
  assert.equal(second.replication.adopted[0]?.depth, 3, second.notes.join('\n'))
})

test('a node that lost its disk starts a new stream, and another delivers its old messages', async () => {
  const { first, second } = await twoNodes()
  first.link.isCut = true
  const fresh = new TestNode(1, first.replicaStreams)
  await pass([fresh, second], ADOPTED_MS + 6_000)
  const ids = new Set<string>()
  const readers = [fresh, second].map(({ broker }) => broker.subscribe('t', 'c'))
  fresh.broker.publishMany('t', ['four', 'five'])
  await pass([fresh, second], 2_000)
  const received = readers.flatMap((reader) => reader.deliveries)
  for (const { id } of received) ids.add(id)
  assert.deepEqual(received.map(({ body }) => body).toSorted(), [
    'five',
    'four',
    'one',
    'three',
    'two',
  ])
  assert.equal(ids.size, 5)
})

test('a second node with the same id refuses to start', async () => {
  const { first, second } = await twoNodes()
  const twin = new TestNode(1, first.replicaStreams)
  await pass([first, second, twin], 10_000)
  await assert.rejects(twin.started, {
    message: 'node id 1 is in use by b1:4150; give each node its own --node-id',
  })
})

test('a deleted stream is replaced by a new one with the whole backlog', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  await replicaStreams.delete(first.replication.streamName!)
  await pass([first, second], 15_000)
  first.link.isCut = true
  const reader = second.broker.subscribe('t', 'c')
  await pass([second], ADOPTED_MS)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'], first.notes.join('\n'))
})

test('a node that loses its stream while reading it starts a new one', async () => {
  const { first, second } = await twoNodes()
  const back = first.afterKill()
  const read = back.link.read.bind(back.link)
  let isSlow = true
  back.link.read = async (streamName, from) => {
    if (isSlow) throw new Error('no answer')
    return read(streamName, from)
  }
  await pass([back, second], 2_000)
  back.link.refuses = () => true
  await pass([back, second], ADOPTED_MS)
  assert.equal(second.replication.adopted.length, 1)
  back.link.refuses = () => false
  await pass([back, second], 3_000)
  isSlow = false
  await pass([back, second], 5_000)
  const ticket = back.broker.publish('t', 'new')
  await pass([back, second], 1_000)
  assert.equal(back.broker.outcome('t', ticket), 'acknowledged')
})

for (const isKilled of [false, true]) {
  const how = isKilled ? 'killed' : 'cut off'
  test(`messages that a new stream still lacks are not lost when its node is ${how}`, async () => {
    const { replicaStreams, first, second } = await twoNodes()
    const before = first.replication.streamName!
    await replicaStreams.delete(before)
    // Lets only the claim of the new stream through.
    first.link.refuses = (streamName, last) => streamName !== before && last > 0
    await pass([first, second], 15_000)
    assert.notEqual(first.replication.streamName, before)
    await pass(isKilled ? [second] : [first, second], ADOPTED_MS)
    first.link.refuses = () => false
    const back = isKilled ? first.afterKill() : first
    await pass([back, second], 10_000)
    const reader = back.broker.subscribe('t', 'c')
    await pass([back, second], 1_000)
    assert.deepEqual(bodies(reader), ['one', 'two', 'three'], back.notes.join('\n'))
  })
}

test('the initial sync finds one message among many unused sequence numbers', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  const { broker, files } = first
  const writev = files.writev.bind(files)
  files.writev = () => {
    throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' })
  }
  broker.publishMany('t', Array<string>(10_000).fill('too much'))
  await pass([first, second], 500)
  files.writev = writev
  await pass([first, second], 5_000)
  broker.publish('t', 'four')
  await pass([first, second], 500)
  await replicaStreams.delete(first.replication.streamName!)
  await pass([first, second], 15_000)
  first.link.isCut = true
  const reader = second.broker.subscribe('t', 'c')
  await pass([second], ADOPTED_MS)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three', 'four'], first.notes.join('\n'))
})

test('a full disk only delays the replacement of a lost stream', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  first.broker.channel('u', 'c')
  await pass([first, second], 1_000)
  await pass([second], ADOPTED_MS)
  const { files, broker } = first
  const replace = files.replaceInSteps.bind(files)
  let epochs = 0
  files.replaceInSteps = (file, parts, sync) => {
    if (file.includes('/.epoch')) epochs += 1
    if (epochs > 1) throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' })
    return replace(file, parts, sync)
  }
  await pass([first, second], 12_000)
  assert.ok(epochs > 1, first.notes.join('\n'))
  const names = [...replicaStreams.byName.keys()]
  assert.equal(names.filter((name) => name.startsWith('1_')).length, 1, names.join(' '))
  files.replaceInSteps = replace
  await pass([first, second], 15_000)
  for (const topic of ['t', 'u']) {
    const ticket = broker.publish(topic, 'new')
    await pass([first, second], 1_000)
    assert.equal(broker.outcome(topic, ticket), 'acknowledged')
  }
})

test("an operator's change without a quorum is confirmed once the stream has it", async () => {
  const { replicaStreams, first, second } = await twoNodes()
  replicaStreams.isAway = true
  await pass([first], 20_000)
  const topic = first.broker.topic('t')
  // These are written first.
  for (let i = 0; i < 100; i++) first.broker.channel('t', `other${i}`)
  topic.emptyChannel(first.broker.channel('t', 'c'))
  let isWritten: boolean | undefined
  const write = async (): Promise<void> => {
    isWritten = await first.replication.replicator
      .replicaOf('t' as never, 0, { onAcked() {}, onFailed() {} })
      .written()
      .then(
        () => true,
        () => false,
      )
    first.link.isCut = true
  }
  void write()
  replicaStreams.isAway = false
  await pass([first], 5_000)
  assert.equal(isWritten, true)
  const reader = second.broker.subscribe('t', 'c')
  await pass([second], ADOPTED_MS)
  assert.deepEqual(bodies(reader), [])
  assert.equal(second.replication.adopted[0]?.state, 'settled', second.notes.join('\n'))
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

test('a draining node adopts nothing', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  const third = new TestNode(3, replicaStreams)
  second.broker.isDraining = true
  first.link.isCut = true
  await pass([second, third], ADOPTED_MS)
  assert.equal(second.replication.adopted.length, 0)
  assert.equal(third.replication.adopted.length, 1)
})

test('a stream that lost its newest records in a power cut of all servers is replaced', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  await pass([first, second], 20_000)
  const back = first.afterKill()
  const stream = replicaStreams.byName.get(first.replication.streamName!)!
  for (; stream.last > 1; stream.last--) stream.records.delete(stream.last)
  await pass([back, second], 20_000)
  back.link.isCut = true
  const reader = second.broker.subscribe('t', 'c')
  await pass([second], ADOPTED_MS)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'], back.notes.join('\n'))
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

test('a node shuts down although a stream that it is reclaiming cannot be written', async () => {
  const { first, second } = await twoNodes()
  const streamName = first.replication.streamName!
  first.link.isCut = true
  await pass([second], ADOPTED_MS)
  const back = second.afterKill()
  back.link.refuses = (written) => written === streamName
  await pass([back], 5_000)
  await back.stop()
  assert.deepEqual(back.replication.adopted, [])
})

test('a stream that lost only its oldest records is replaced too', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  await pass([first, second], 5_000)
  const damaged = first.replication.streamName!
  await replicaStreams.purge(damaged, 3)
  await pass([first, second], 15_000)
  assert.notEqual(first.replication.streamName, damaged)
  assert.equal(replicaStreams.byName.has(damaged), false, first.notes.join('\n'))
})

test('writes to a deleted stream stop', async () => {
  const { replicaStreams, first } = await twoNodes()
  const deleted = first.replication.streamName!
  await replicaStreams.delete(deleted)
  await pass([first], 15_000)
  assert.notEqual(first.replication.streamName, deleted, first.notes.join('\n'))
  const { reconnects } = first.link
  await pass([first], 30_000)
  assert.equal(first.link.reconnects, reconnects)
})

test('when the adopter dies too, a third node adopts both streams', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  const third = new TestNode(3, replicaStreams)
  await pass([first, second, third], 1_000)
  first.link.isCut = true
  third.link.isCut = true
  await pass([second], ADOPTED_MS)
  second.broker.channel('t', 'c')
  second.broker.publish('t', 'four')
  await pass([second], 1_000)
  second.link.isCut = true
  third.link.isCut = false
  await pass([third], ADOPTED_MS + 5_000)
  const reader = third.broker.subscribe('t', 'c')
  await pass([third], 1_000)
  assert.deepEqual(
    bodies(reader).toSorted(),
    ['four', 'one', 'three', 'two'],
    third.notes.join('\n'),
  )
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
