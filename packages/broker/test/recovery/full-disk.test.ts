import assert from 'node:assert/strict'
import { describe, test } from 'node:test'

import {
  bodiesOf,
  CHANNEL,
  drain,
  faultyBroker,
  type FaultyBroker,
  filesOf,
  ManualBroker,
  type PublishTicket,
  TOPIC,
} from '../support/manual-broker.ts'
import { FaultyFiles, inputOutput, noSpace } from '../support/faulty-files.ts'

/** The bodies that a restarted broker would deliver. */
function recovered({ files }: FaultyBroker): string[] {
  return bodiesOf(drain(new ManualBroker(files.clone()), TOPIC, CHANNEL))
}

/** Ways to make a write fail. */
const FAULTS: readonly [string, (faulty: FaultyFiles) => void][] = [
  ['at once', (faulty) => faulty.fail('writev', noSpace)],
  ['after its first byte', (faulty) => (faulty.roomBytes = 1)],
  ['within the header', (faulty) => (faulty.roomBytes = 20)],
  ['between header and frames', (faulty) => (faulty.roomBytes = 40)],
  ['within the frames', (faulty) => (faulty.roomBytes = 60)],
  [
    'and cannot be truncated',
    (faulty) => {
      faulty.roomBytes = 60
      faulty.fail('truncate', inputOutput)
      faulty.fail('remove', inputOutput)
    },
  ],
]

for (const ackAfter of ['write', 'fsync'] as const) {
  describe(`with --ack-after=${ackAfter} a write that fails`, () => {
    for (const [how, injectFault] of FAULTS) {
      for (const isFirst of [true, false]) {
        test(`${how}${isFirst ? ', in a new segment,' : ''} fails its publishers alone`, () => {
          const fixture = faultyBroker({ ackAfter })
          const { faulty, broker } = fixture
          const acked: string[] = []
          if (!isFirst) {
            assert.equal(broker.publishAndRun(TOPIC, 'before'), 'acknowledged')
            acked.push('before')
          }
          const consumer = broker.subscribe(TOPIC, CHANNEL)
          broker.run()

          injectFault(faulty)
          const one = broker.publish(TOPIC, 'one of two that fail')
          const two = broker.publishMany(TOPIC, ['two that fail', 'three that fail'])
          broker.run()
          assert.match(broker.outcome(TOPIC, one), /ENOSPC/)
          assert.match(broker.outcome(TOPIC, two), /ENOSPC/)
          assert.match(broker.failure()?.message ?? '', /ENOSPC/)

          faulty.heal()
          assert.equal(broker.publishAndRun(TOPIC, 'after'), 'acknowledged')
          acked.push('after')
          assert.deepEqual(bodiesOf(consumer.deliveries), acked.toSorted())
          broker.advance(1_000)
          assert.equal(broker.failure(), undefined)
          assert.deepEqual(recovered(fixture), acked.toSorted())

          // A restarted broker accepts publishes on the same files.
          const next = new ManualBroker(fixture.files)
          assert.equal(next.publishAndRun(TOPIC, 'after restart'), 'acknowledged')
          const left = bodiesOf(drain(next, TOPIC, CHANNEL))
          assert.deepEqual(left, [...acked, 'after restart'].toSorted())
        })
      }
    }
  })
}

test('a commit of very many batches that fails in its second write fails as a whole', () => {
  const fixture = faultyBroker()
  const { faulty, broker } = fixture
  const tickets: PublishTicket[] = []
  for (let i = 0; i < 400; i++) tickets.push(broker.publish(TOPIC, `${i}`, 1_000))
  faulty.roomBytes = 300 * 76
  broker.run()
  for (const ticket of tickets) assert.match(broker.outcome(TOPIC, ticket), /ENOSPC/)
  faulty.heal()
  assert.equal(broker.publishAndRun(TOPIC, 'after'), 'acknowledged')
  assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), ['after'])
  assert.deepEqual(recovered(fixture), ['after'])
})

test('a new segment that cannot be opened fails its publishers alone', () => {
  const fixture = faultyBroker({ maxBytesPerFile: 1024 })
  const { faulty, broker } = fixture
  assert.equal(broker.publishAndRun(TOPIC, 'a'.repeat(1_100)), 'acknowledged')
  faulty.fail('open', noSpace)
  assert.match(broker.publishAndRun(TOPIC, 'lost'), /ENOSPC/)
  faulty.heal()
  assert.equal(broker.publishAndRun(TOPIC, 'after'), 'acknowledged')
  const expected = ['after', 'a'.repeat(1_100)].toSorted()
  assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), expected)
  assert.deepEqual(recovered(fixture), expected)
})

test('consumers keep receiving and finishing messages while the disk is full', () => {
  const fixture = faultyBroker()
  const { faulty, broker } = fixture
  for (let i = 0; i < 10; i++) broker.publishAndRun(TOPIC, `${i}`)
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  consumer.readyCount = 3
  broker.run()
  for (const call of ['writev', 'replace', 'makeFolder'] as const) {
    faulty.fail(call, noSpace)
  }
  assert.match(broker.publishAndRun(TOPIC, 'fails'), /ENOSPC/)
  while (consumer.deliveries.length < 10) {
    const before = consumer.deliveries.length
    for (const { id } of consumer.deliveries.slice(-3)) consumer.finish({ id })
    broker.advance(1_100)
    assert.ok(consumer.deliveries.length > before)
  }
  assert.equal(consumer.deliveries.length, 10)
})

test('checkpoints that failed on a full disk are written once it has room', () => {
  const fixture = faultyBroker()
  const { faulty, broker } = fixture
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  broker.publishAndRun(TOPIC, 'finished')
  broker.publishAndRun(TOPIC, 'in flight')
  consumer.finish(consumer.deliveries[0]!)
  faulty.fail('replace', noSpace)
  broker.advance(3_000)
  assert.deepEqual(recovered(fixture), ['finished', 'in flight'])
  faulty.heal()
  broker.advance(2_000)
  assert.deepEqual(recovered(fixture), ['in flight'])
})

test('a recovered disk is detected without another publish', () => {
  const { faulty, broker } = faultyBroker()
  faulty.fail('writev', noSpace)
  faulty.fail('replace', noSpace)
  broker.publishAndRun(TOPIC, 'fails')
  assert.match(broker.failure()?.message ?? '', /ENOSPC/)
  broker.advance(3_000)
  assert.match(broker.failure()?.message ?? '', /ENOSPC/)
  faulty.heal()
  broker.advance(3_000)
  assert.equal(broker.failure(), undefined)
})

test('with --ack-after=memory what was acknowledged is written once the disk has room', () => {
  const fixture = faultyBroker({ ackAfter: 'memory', syncTimeoutMs: 100 })
  const { faulty, broker } = fixture
  faulty.roomBytes = 30
  faulty.fail('truncate', inputOutput)
  faulty.fail('remove', inputOutput)
  assert.equal(broker.publishAndRun(TOPIC, 'one'), 'acknowledged')
  assert.equal(broker.publishAndRun(TOPIC, 'two'), 'acknowledged')
  broker.advance(500)
  assert.throws(() => broker.publish(TOPIC, 'refused'), { reason: 'disk' })
  broker.advance(500)
  faulty.heal()
  broker.advance(500)
  assert.deepEqual(recovered(fixture), ['one', 'two'])
  assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), ['one', 'two'])
  // The torn write is not reported as damage.
  const next = new ManualBroker(fixture.files.clone())
  assert.ok(!next.notes.some((note) => note.includes('damage')))
})

test('with --ack-after=memory a full tail on a full disk refuses what would not fit', () => {
  const fixture = faultyBroker({ ackAfter: 'memory', tailBytesPerTopic: 1024 * 1024 })
  const { faulty, broker } = fixture
  faulty.fail('writev', noSpace)
  let accepted = 0
  assert.throws(() => {
    for (; accepted < 100; accepted++) broker.publishAndRun(TOPIC, `${accepted}`.padEnd(100_000))
  }, /ENOSPC/)
  assert.ok(accepted >= 10 && accepted < 20, `${accepted}`)
  faulty.heal()
  broker.advance(5_000)
  assert.equal(recovered(fixture).length, accepted)
})

test('publishes that fail on a nearly full disk begin no new segments', () => {
  const fixture = faultyBroker({ maxBytesPerFile: 4096 })
  const { files, faulty, broker } = fixture
  const acked: string[] = []
  for (let i = 0; i < 100; i++) {
    faulty.roomBytes = 200
    assert.match(broker.publishAndRun(TOPIC, 'too large'.padEnd(300)), /ENOSPC/)
    faulty.roomBytes = 200
    const body = `small ${i}`
    assert.equal(broker.publishAndRun(TOPIC, body), 'acknowledged')
    acked.push(body)
  }
  faulty.heal()
  const segments = filesOf(files, '.log').length
  assert.ok(segments <= 3, `${segments} segments for ${100 * 90} bytes`)

  // The next process knows which numbers were skipped, and does not report them as damage.
  const next = new ManualBroker(files.clone())
  assert.equal(next.channel(TOPIC, CHANNEL).stats().depth, acked.length)
  const left = drain(next, TOPIC, CHANNEL)
  assert.deepEqual(
    left.map(({ body }) => body),
    acked,
  )
  assert.ok(!next.notes.some((note) => note.includes('damage')), next.notes.join('\n'))
})

test('on a full disk nsqd starts, refuses publishes, and frees space by delivering', async () => {
  const fixture = faultyBroker()
  for (let i = 0; i < 10; i++) fixture.broker.publishAndRun(TOPIC, `${i}`)
  await fixture.broker.close()

  const { files, faulty } = fixture
  for (const call of ['writev', 'replace'] as const) faulty.fail(call, noSpace)
  const broker = new ManualBroker(faulty)
  assert.match(broker.failure()?.message ?? '', /ENOSPC/)
  assert.throws(() => broker.publish(TOPIC, 'refused'), /ENOSPC/)
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  broker.run()
  assert.equal(consumer.deliveries.length, 10)
  for (const { id } of consumer.deliveries) consumer.finish({ id })
  broker.advance(2_000)
  assert.deepEqual(filesOf(files, '.log'), [])
  faulty.heal()
  broker.advance(2_000)
  assert.equal(broker.failure(), undefined)
  assert.equal(broker.publishAndRun(TOPIC, 'after'), 'acknowledged')

  // After a crash no rolled-back message returns, and no id is reused.
  const left = drain(new ManualBroker(files.clone()), TOPIC, CHANNEL)
  assert.deepEqual(bodiesOf(left), ['after'])
  assert.ok(!consumer.deliveries.slice(0, 10).some(({ id }) => id === left[0]!.id))
})

test('messages in flight that cannot be read back for a while are delivered when they can', () => {
  const { broker, files } = faultyBroker()
  broker.publishAndRun(TOPIC, 'one')
  const next = new ManualBroker(new FaultyFiles(files.clone()))
  assert.deepEqual(bodiesOf(drain(next, TOPIC, CHANNEL)), ['one'])
  const broken = new FaultyFiles(files.clone())
  broken.fail('readLater', inputOutput)
  const third = new ManualBroker(broken)
  const consumer = third.subscribe(TOPIC, CHANNEL)
  third.run()
  third.advance(3_000)
  assert.deepEqual(consumer.deliveries, [])
  assert.match(third.notes.join('\n'), /cannot read .* EIO/)
  broken.heal()
  third.advance(3_000)
  assert.deepEqual(bodiesOf(consumer.deliveries), ['one'])
})
