import assert from 'node:assert/strict'
import { test } from 'node:test'

import { HARSHEST_CUT } from '../../src/in-memory/memory-files.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import {
  bodiesOf,
  CHANNEL,
  drain,
  faultyBroker,
  filesOf,
  ManualBroker,
  type PublishTicket,
  TOPIC,
} from '../support/manual-broker.ts'
import { inputOutput, noSpace } from '../support/faulty-files.ts'
import { MemoryBroker, withSettings } from '../support/memory-broker.ts'

const BY_ID = { topics: [{ match: '*', dedupe_by: 'json:/id' }] }

function withId(id: number, text = ''): string {
  return JSON.stringify({ text, id })
}

/** The stored messages of topic `t` that have not been consumed yet. */
function stored(broker: MemoryBroker): string[] {
  const consumer = broker.consume('all')
  broker.run()
  const bodies = consumer.finishAll()
  consumer.leave()
  return bodies
}

function dedupingBroker(options: Partial<BrokerOptions> = {}): MemoryBroker {
  const broker = new MemoryBroker({ ...BY_ID, ...options })
  broker.channel('t', 'all')
  return broker
}

test('a repeated publish is acknowledged and not stored', () => {
  const broker = dedupingBroker()
  broker.pub(withId(1, 'first'))
  assert.equal(broker.publishAndRun('t', withId(1, 'again')), 'acknowledged')
  broker.mpub([withId(2), withId(1), withId(2, 'again'), 'no id', 'no id', withId(3)])
  assert.deepEqual(stored(broker), [withId(1, 'first'), withId(2), 'no id', 'no id', withId(3)])
  assert.equal(broker.t.stats().duplicateCount, 3)
  assert.equal(broker.t.stats().messageCount, 5)
})

test('with dedupe_by=body, equal bodies are duplicates', () => {
  const broker = withSettings({ dedupe_by: 'body' })
  broker.channel('t', 'all')
  broker.pub('a', 'b', 'a')
  assert.deepEqual(stored(broker), ['a', 'b'])
})

test('an id in the headers wins over the one in the body, after a restart too', async () => {
  let broker = dedupingBroker()
  broker.publish('t', withId(1), 0, { '##id': 'a' })
  broker.publish('t', withId(2), 0, { '##id': 'a' })
  broker.run()
  assert.deepEqual(stored(broker), [withId(1)])
  broker = await broker.reopen()
  broker.publish('t', withId(3), 0, { '##id': 'a' })
  // The header is the string "a", as the body of the next one says too.
  broker.publish('t', '{"id":"a"}')
  broker.publish('t', withId(1))
  broker.run()
  assert.deepEqual(stored(broker), [withId(1)])
})

test('with dedupe_by=id, only headers identify duplicates', () => {
  const broker = withSettings({ dedupe_by: 'id' })
  broker.channel('t', 'all')
  broker.publish('t', 'first', 0, { '##id': 'a' })
  broker.publish('t', 'again', 0, { '##id': 'a' })
  broker.publish('t', 'other', 0, { '##id': 'b' })
  broker.publish('t', 'other', 0, { '##key': 'a' })
  broker.pub('none', 'none')
  assert.deepEqual(stored(broker), ['first', 'other', 'other', 'none', 'none'])
})

test('an id is remembered for dedupe_for after its first publish, whatever happens to the message', () => {
  const broker = dedupingBroker()
  broker.dpub(withId(1), 600_000)
  broker.pub(withId(2))
  broker.t.empty()
  broker.t.emptyChannel(broker.channel('t', 'all'))
  broker.advance(299_000)
  broker.pub(withId(1), withId(2))
  assert.deepEqual(stored(broker), [])
  broker.advance(2_000)
  broker.pub(withId(1, 'late'), withId(2, 'late'))
  assert.deepEqual(stored(broker), [withId(1, 'late'), withId(2, 'late')])
})

test('ids survive a restart and a crash, even if all messages are finished', async () => {
  const broker = dedupingBroker({ maxBytesPerFile: 1_000 })
  const consumer = broker.consume('all')
  for (let id = 1; id <= 50; id++) broker.pub(withId(id, 'x'.repeat(100)))
  consumer.finishAll()
  broker.advance(200_000)
  broker.pub(withId(51))
  const killed = broker.afterKill()
  const reopened = await broker.reopen()
  for (const next of [killed, reopened]) {
    next.pub(withId(1), withId(50), withId(51), withId(52))
    assert.equal(next.t.stats().messageCount, 1)
    next.advance(101_000)
    next.pub(withId(1), withId(51))
    assert.equal(next.t.stats().messageCount, 2)
  }
})

test('changing dedupe_by forgets the known ids', () => {
  const broker = withSettings({ dedupe_by: 'json:/customer' })
  broker.channel('t', 'all')
  broker.pub('{"customer":7,"order":1}')
  broker.t.changeSettings({ dedupe_by: 'json:/order' })
  broker.pub('{"customer":1,"order":7}', '{"customer":2,"order":7}')
  assert.deepEqual(stored(broker), ['{"customer":7,"order":1}', '{"customer":1,"order":7}'])
  broker.t.changeSettings({ dedupe_by: 'off' })
  broker.pub('{"customer":3,"order":7}')
  assert.equal(broker.t.stats().messageCount, 3)
})

test('in an ephemeral topic, ids last as long as the process', () => {
  const broker = new MemoryBroker(BY_ID)
  const consumer = broker.consume('c#ephemeral')
  const other = broker.channel('live#ephemeral', 'c')
  broker.publish('live#ephemeral', withId(1))
  broker.publish('live#ephemeral', withId(1))
  broker.run()
  assert.equal(other.stats().depth, 1)
  assert.deepEqual(consumer.takeBodies(), [])
})

// ---- When the disk fails ------------------------------------------------------------------------------------------

test('a duplicate fails together with its original, and after the retry it is stored once', () => {
  for (const ackAfter of ['write', 'fsync'] as const) {
    const { broker, faulty } = faultyBroker({ ...BY_ID, ackAfter })
    faulty.fail(ackAfter === 'write' ? 'writev' : 'syncLater', inputOutput)
    const first = broker.publish(TOPIC, withId(1))
    const second = broker.publish(TOPIC, withId(1))
    broker.run()
    assert.match(broker.outcome(TOPIC, first), /EIO/)
    assert.match(broker.outcome(TOPIC, second), /EIO/)
    faulty.heal()
    broker.pass(3_000)
    assert.equal(broker.publishAndRun(TOPIC, withId(1, 'third')), 'acknowledged')
    const kept = ackAfter === 'write' ? withId(1, 'third') : withId(1)
    assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), [kept])
  }
})

/** A broker that has stored id 1, and has refused id 2 because its syncs fail. */
function afterFailedSync() {
  const { broker, faulty, files } = faultyBroker({ ...BY_ID, ackAfter: 'fsync' })
  assert.equal(broker.publishAndRun(TOPIC, withId(1)), 'acknowledged')
  faulty.fail('syncLater', inputOutput)
  assert.match(broker.publishAndRun(TOPIC, withId(2)), /EIO/)
  const afterCut = () =>
    bodiesOf(drain(new ManualBroker(files.afterPowerCut(HARSHEST_CUT)), TOPIC, CHANNEL))
  return { broker, faulty, files, afterCut }
}

test('the retry of a publish whose sync has failed is refused until its message is durable', () => {
  const { broker, faulty, afterCut } = afterFailedSync()
  broker.pass(5_000)
  assert.throws(() => broker.publish(TOPIC, withId(2, 'retry')), /EIO/)
  assert.throws(() => broker.publishMany(TOPIC, [withId(1), withId(2, 'retry')]), /EIO/)
  assert.equal(broker.publishAndRun(TOPIC, withId(1, 'retry')), 'acknowledged')
  faulty.heal()
  assert.throws(() => broker.publish(TOPIC, withId(2, 'retry')), /EIO/)
  broker.pass(3_000)
  assert.equal(broker.publishAndRun(TOPIC, withId(2, 'retry')), 'acknowledged')
  assert.deepEqual(afterCut(), [withId(1), withId(2)])
})

test('that retry is stored if the kernel has dropped the pages of its message', () => {
  const { broker, faulty, files, afterCut } = afterFailedSync()
  const [file] = filesOf(files, '.log')
  const descriptor = files.open(file!, 'append')
  const at = files.readWhole(file!)!.indexOf(withId(2))
  files.truncate(descriptor, at)
  files.writev(descriptor, [Buffer.alloc(withId(2).length)])
  files.close(descriptor)
  faulty.heal()
  broker.pass(3_000)
  assert.equal(broker.publishAndRun(TOPIC, withId(2, 'retry')), 'acknowledged')
  assert.deepEqual(afterCut(), [withId(1), withId(2, 'retry')])
})

test('that retry is stored if its segment cannot be synced on a disk that works again', () => {
  const { broker, faulty, afterCut } = afterFailedSync()
  faulty.heal()
  faulty.fail('syncLater', inputOutput, /^0{15}1[.]log$/)
  broker.pass(5_000)
  assert.equal(broker.publishAndRun(TOPIC, withId(2, 'retry')), 'acknowledged')
  assert.ok(afterCut().includes(withId(2, 'retry')))
})

test('a batch is not acknowledged if the original of one of its duplicates fails', () => {
  const { broker, faulty } = faultyBroker({ ...BY_ID, ackAfter: 'fsync' })
  broker.run()
  faulty.fail('syncLater', inputOutput)
  const first = broker.publish(TOPIC, withId(1))
  // The commit starts a sync, which fails later.
  broker.turn.run()
  faulty.heal()
  const batch = broker.publishMany(TOPIC, [withId(1), withId(2)])
  assert.equal(broker.outcome(TOPIC, batch), 'pending')
  broker.run()
  assert.match(broker.outcome(TOPIC, first), /EIO/)
  assert.match(broker.outcome(TOPIC, batch), /EIO/)
})

test('with --ack-after=memory a write that is tried again is stored once', () => {
  const { broker, faulty } = faultyBroker({ ...BY_ID, ackAfter: 'memory', syncTimeoutMs: 100 })
  faulty.fail('writev', noSpace)
  broker.publish(TOPIC, withId(1))
  broker.advance(200)
  faulty.heal()
  broker.advance(3_000)
  const again = broker.publish(TOPIC, withId(1))
  broker.advance(3_000)
  assert.equal(broker.outcome(TOPIC, again), 'acknowledged')
  assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), [withId(1)])
})

test('a batch that failed after its first part is stored when it is retried', () => {
  const { broker, faulty } = faultyBroker({
    ...BY_ID,
    ackAfter: 'memory',
    syncTimeoutMs: 100,
    tailBytesPerTopic: 1_000,
  })
  broker.publish(TOPIC, withId(1))
  broker.advance(200)
  faulty.fail('writev', noSpace)
  broker.publish(TOPIC, withId(2))
  broker.advance(200)
  const batch = [withId(3, 'x'.repeat(2_000)), withId(1), withId(4), withId(5)]
  // Publishes are refused while the disk is full, but it may fill up in the middle of one.
  Object.defineProperty(broker, 'refusal', { value: undefined })
  assert.throws(() => broker.publishMany(TOPIC, batch), /ENOSPC/)
  faulty.heal()
  broker.advance(3_000)
  broker.publishMany(TOPIC, batch)
  broker.run()
  const ids = drain(broker, TOPIC, CHANNEL).map(
    ({ body }) => (JSON.parse(body) as { id: number }).id,
  )
  assert.deepEqual(ids, [1, 2, 3, 4, 5])
})

test('ids of messages that a power cut could still lose are not restored at startup', () => {
  const { broker, faulty, files } = faultyBroker({ ...BY_ID, ackAfter: 'fsync' })
  const publish = (target: ManualBroker, id: number): PublishTicket => {
    const ticket = target.publish(TOPIC, withId(id))
    target.run()
    return ticket
  }
  publish(broker, 1)
  faulty.fail('syncLater', inputOutput)
  publish(broker, 2)
  faulty.heal()
  broker.advance(2_000)
  // Killed, so that what was written is still there.
  const next = new ManualBroker(files, { ...BY_ID, ackAfter: 'fsync' })
  const again = publish(next, 2)
  assert.equal(next.outcome(TOPIC, again), 'acknowledged')
  // Syncing the file once more would prove nothing.
  assert.equal(next.topic(TOPIC).stats().duplicateCount, 0)
  const recovered = drain(new ManualBroker(files.afterPowerCut(HARSHEST_CUT)), TOPIC, CHANNEL)
  assert.ok(bodiesOf(recovered).includes(withId(2)))
})

test('a duplicate of a message written just before a crash is acknowledged once that is synced', () => {
  const { broker, files } = faultyBroker({ ...BY_ID, ackAfter: 'fsync' })
  broker.run()
  broker.publish(TOPIC, withId(1))
  // Writes, and only begins to sync.
  broker.turn.run()
  const recovered = files.afterKill()
  const next = new ManualBroker(recovered, { ...BY_ID, ackAfter: 'fsync' })
  const again = next.publish(TOPIC, withId(1))
  assert.equal(next.outcome(TOPIC, again), 'pending')
  next.run()
  assert.equal(next.outcome(TOPIC, again), 'acknowledged')
  assert.equal(next.topic(TOPIC).stats().duplicateCount, 1)
  const last = new ManualBroker(recovered.afterPowerCut(HARSHEST_CUT))
  assert.deepEqual(bodiesOf(drain(last, TOPIC, CHANNEL)), [withId(1)])
})
