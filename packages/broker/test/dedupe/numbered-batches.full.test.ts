// A numbered batch is stored without ids, and yet each of its messages is recognized when it comes again with its id.

import assert from 'node:assert/strict'
import { mock, test } from 'node:test'

import { batchIdOf, numberedIdOf, withHeaders } from '@tsq/protocol'
import { Random, SEED, sized } from '@tsq/testing'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { StoredBatch } from '../../src/dedupe/numbered-batch.ts'
import { PublishFailure } from '../../src/log/outcomes.ts'
import { inputOutput } from '../support/faulty-files.ts'
import { drain, faultyBroker, type ManualBroker } from '../support/manual-broker.ts'
import { MemoryBroker, withChannels, withSettings } from '../support/memory-broker.ts'
import { add, TRACKED } from './jobs.ts'

const idOf = (batch: number): string => batchIdOf(batch.toString(16).padStart(18, '0'))
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i)
const bodyOf = (batch: number, index: number): string => `{"n":"${batch}.${index}"}`
const all = (batch: number, count: number): string[] => range(count).map((i) => bodyOf(batch, i))
const stored = (broker: ManualBroker): string[] => drain(broker, 't', 'c').map(({ body }) => body)
const logOf = ({ files }: MemoryBroker): string =>
  files.allFiles().find((file) => file.endsWith('.log'))!

const headed = (headers: object, body: string): Buffer =>
  withHeaders(Buffer.from(JSON.stringify(headers)), Buffer.from(body))

function send(
  broker: ManualBroker,
  batch: number,
  count: number,
  bodies = all(batch, count),
  headersOf?: (index: number) => object,
) {
  const topic = broker.topic('t')
  const source = Buffer.concat(
    bodies.map((body, i) => sized(headersOf ? headed(headersOf(i), body) : body)),
  )
  const from = topic.intake.publishNumbered({
    id: idOf(batch),
    source,
    start: 0,
    count,
    bytes: source.length - 4 * count,
    hasHeaders: headersOf !== undefined,
    hasDelays: headersOf !== undefined && source.includes('##defer'),
  })
  return { bodies, from, end: topic.endSequence }
}

/** Sends one message again, as a pool does. Returns whether it is stored. */
function resend(broker: ManualBroker, batch: number, index: number): boolean {
  return add(broker, numberedIdOf(idOf(batch), index), bodyOf(batch, index))
}

const resendAll = (broker: ManualBroker, batch: number, count: number): boolean[] =>
  range(count).map((index) => resend(broker, batch, index))

/** The settings under which a batch needs no id in each message. */
const WITHOUT_IDS = [{}, { dedupe_by: 'id' }, { dedupe_by: 'json:/n' }, { dedupe_by: 'body' }]

function brokerWith(settings: Record<string, string | number>): MemoryBroker {
  const broker = withChannels('c')
  broker.t.changeSettings(settings)
  return broker
}

function testEach(name: string, run: (settings: Record<string, string>) => unknown): void {
  for (const settings of WITHOUT_IDS)
    test(`${name}, with ${JSON.stringify(settings)}`, async () => {
      await run(settings)
    })
}

testEach(
  'only the first message has a header, and every resend is a duplicate',
  async (settings) => {
    const broker = brokerWith(settings)
    send(broker, 1, 3)
    broker.pub('other')
    const log = broker.files.readWhole(logOf(broker))!.toString('latin1')
    assert.deepEqual(log.match(/\{"##.*?\}/g), [`{"##batch":"${idOf(1)} 3 1"}`])
    assert.deepEqual(resendAll(broker, 1, 3), [false, false, false])
    for (const next of [broker.afterKill(), await broker.reopen()]) {
      assert.deepEqual(resendAll(next, 1, 4), [false, false, false, true])
      assert.deepEqual(stored(next), [...all(1, 3), 'other', bodyOf(1, 3)])
    }
  },
)

for (const settings of [...WITHOUT_IDS, { dedupe_by: 'json:/absent' }, TRACKED]) {
  test(`a batch keeps its headers and delays, and is stored once, with ${JSON.stringify(settings)}`, () => {
    const broker = brokerWith(settings)
    // The second has a header that a consumer has passed on.
    const headers = [{ '##defer': '9000' }, { '##batch': `${idOf(2)} 2 2` }, { '##defer': '5000' }]
    const sent = headers.map((one, i) => ({ ...one, name: `é${i}` }))
    send(broker, 1, 3, all(1, 3), (i) => sent[i]!)
    broker.run()
    assert.equal(broker.t.intake.messageBytes, all(1, 3).join('').length)
    const log = broker.files.readWhole(logOf(broker))!.toString()
    for (const [i, one] of sent.entries())
      assert.ok(log.includes(JSON.stringify(one).slice(1) + bodyOf(1, i)))
    for (const next of [broker.afterKill(), broker]) {
      assert.deepEqual(resendAll(next, 1, 3), [false, false, false])
      assert.deepEqual(stored(next), [bodyOf(1, 1), bodyOf(1, 2), bodyOf(1, 0)])
    }
  })
}

testEach('a batch that arrives after the resend of some messages adds the others', (settings) => {
  for (const early of [[0], [2], [0, 1, 2]]) {
    const broker = brokerWith(settings)
    for (const index of early) resend(broker, 1, index)
    send(broker, 1, 3)
    assert.deepEqual(stored(broker).toSorted(), all(1, 3), early.join())
  }
})

test('a resend completes a batch whose write was cut short, also after a second kill', () => {
  // The batch fills several chunks, and is written as one part for each.
  const count = 10_000
  const broker = withChannels('c')
  send(broker, 1, count)
  broker.run()
  const file = logOf(broker)
  const log = broker.files.readWhole(file)!
  const kept = [bodyOf(1, 0), bodyOf(1, 1), bodyOf(1, count - 1)].map((body) => {
    const files = broker.files.clone()
    files.put(file, log.subarray(0, log.indexOf(body)))
    const first = new MemoryBroker({}, files, new ManualClock(broker.clock.wallMs()))
    first.pub('other')
    const second = first.afterKill()
    const again = resendAll(second, 1, count).filter(Boolean).length
    assert.deepEqual(
      stored(second).filter((one) => one !== 'other'),
      all(1, count),
    )
    return count - again
  })
  assert.deepEqual([kept[0], kept[1], kept[2]! > 1 && kept[2]! < count], [0, 1, true])
})

/** The start of a frame with this timestamp. */
const frameAt = (low: number): Buffer => {
  const frame = Buffer.alloc(16)
  frame.writeUInt32BE(low, 12)
  return frame
}

test('a message of another time does not belong to a batch that has room for it', () => {
  const first = Buffer.concat([frameAt(7), headed({ '##batch': `${idOf(1)} 3 5` }, '')])
  const batch = StoredBatch.at(5, first, 0, 18, first.length)!
  assert.deepEqual([batch.has(6, frameAt(7), 0), batch.has(6, frameAt(8), 0)], [true, false])
})

test('a header that a consumer has passed on begins no batch', () => {
  const broker = withChannels('c')
  broker.publish('t', 'copy', 0, { '##batch': `${idOf(1)} 2 40` })
  broker.pub('other')
  assert.deepEqual(resendAll(broker.afterKill(), 1, 2), [true, true])
})

for (const ackAfter of ['write', 'fsync'] as const) {
  testEach(`the resend of a batch whose ${ackAfter} has failed is stored once`, (settings) => {
    const { broker, faulty } = faultyBroker({ ackAfter })
    broker.channel('t', 'c')
    broker.topic('t').changeSettings(settings)
    faulty.fail(ackAfter === 'write' ? 'writev' : 'syncLater', inputOutput)
    const ticket = send(broker, 1, 3)
    broker.run()
    assert.match(broker.outcome('t', ticket), /EIO/)
    faulty.heal()
    broker.pass(3_000)
    for (const index of [2, 1, 0]) resend(broker, 1, index)
    assert.deepEqual(stored(broker).toSorted(), all(1, 3))
  })
}

test('the messages of a batch that are forgotten may be stored again', () => {
  const broker = withChannels('c')
  send(broker, 1, 4)
  broker.run()
  broker.t.intake.failed(3, 5)
  assert.deepEqual(resendAll(broker, 1, 4), [false, false, true, true])
})

test('each message of a batch counts towards dedupe_count, and expires with dedupe_for', () => {
  const broker = withSettings({ dedupe_count: 3_000, dedupe_for: '10s' })
  for (const batch of range(7)) send(broker, batch, 700)
  broker.run()
  assert.deepEqual([resend(broker, 3, 699), resend(broker, 6, 699)], [false, false])
  assert.equal(resend(broker, 1, 699), true)
  broker.pass(11_000)
  assert.equal(resend(broker, 6, 699), true)
})

for (const settings of [{ dedupe_by: 'id' }, { dedupe_by: 'json:/absent' }, TRACKED]) {
  test(`a resend is a duplicate with ${JSON.stringify(settings)}, set before or after the batch`, () => {
    const broker = withChannels('c')
    send(broker, 1, 3)
    broker.t.changeSettings(settings)
    send(broker, 2, 3)
    for (const batch of [1, 2]) resendAll(broker, batch, 3)
    assert.deepEqual(stored(broker), [...all(1, 3), ...all(2, 3)])
  })
}

test('an id in the body outranks that of a batch', () => {
  const broker = withSettings({ dedupe_by: 'json:/n' })
  broker.channel('t', 'c')
  broker.pub(bodyOf(1, 1))
  send(broker, 1, 3)
  assert.deepEqual(stored(broker).toSorted(), all(1, 3))
})

test('messages without an id in the body keep that of the batch, wherever they are in it', () => {
  for (const missing of [0, 1, 64, 99]) {
    const broker = brokerWith({ dedupe_by: 'json:/n' })
    const bodies = all(1, 100).with(missing, '{}')
    send(broker, 1, 100, bodies)
    broker.run()
    assert.equal(broker.t.intake.messageBytes, bodies.join('').length)
    for (const next of [broker.afterKill(), broker]) {
      for (const [i, body] of bodies.entries()) add(next, numberedIdOf(idOf(1), i), body)
      assert.deepEqual(stored(next), bodies)
    }
  }
})

test('a batch that repeats an id in its bodies stores the first', () => {
  const broker = brokerWith({ dedupe_by: 'json:/n' })
  send(
    broker,
    1,
    4,
    [0, 1, 0, 2].map((i) => bodyOf(1, i)),
  )
  assert.deepEqual(stored(broker), all(1, 3))
})

test('a batch with ids in its bodies is recognized after dedupe_by has changed', () => {
  const broker = brokerWith({ dedupe_by: 'json:/n' })
  send(broker, 1, 3)
  broker.t.changeSettings({ dedupe_by: 'id' })
  assert.deepEqual(resendAll(broker, 1, 3), [false, false, false])
})

testEach('a batch that the log has refused leaves no id behind', (settings) => {
  const broker = brokerWith(settings)
  const refusal = mock.method(broker.t.own.log, 'appendWithHeaders', () => {
    throw new PublishFailure('other', 'the disk is failing')
  })
  assert.throws(() => send(broker, 1, 3), /failing/)
  refusal.mock.restore()
  assert.deepEqual(resendAll(broker, 1, 3), [true, true, true])
})

test('max_tracked_ids refuses all of a batch or none', () => {
  const broker = withSettings({ ...TRACKED, max_tracked_ids: 1_000 })
  broker.channel('t', 'c')
  send(broker, 1, 998)
  assert.throws(() => send(broker, 2, 3), /max_tracked_ids/)
  send(broker, 3, 2)
  assert.deepEqual(stored(broker), [...all(1, 998), ...all(3, 2)])
})

testEach('any order of batches, resends and kills stores each message once', (settings) => {
  const random = new Random(SEED)
  for (let scenario = 0; scenario < 20; scenario++) {
    let broker = brokerWith(settings)
    const counts = range(8).map(() => random.between(1, 6))
    const unsent = new Set(range(counts.length))
    const expected = new Set<string>()
    for (let step = 0; step < 60; step++) {
      const batch = random.below(counts.length)
      const index = random.below(counts[batch]!)
      if (random.chance(0.4) && unsent.delete(batch)) {
        const headersOf = random.chance(0.5) ? (i: number) => ({ i }) : undefined
        const { bodies } = send(broker, batch, counts[batch]!, undefined, headersOf)
        for (const body of bodies) expected.add(body)
      } else if (random.chance(0.3)) {
        resend(broker, batch, index)
        expected.add(bodyOf(batch, index))
      } else if (random.chance(0.1)) {
        broker.run()
        broker = broker.afterKill()
        // A batch that has been given up cannot reach the next process.
        for (const one of unsent)
          if (all(one, counts[one]!).some((body) => expected.has(body))) unsent.delete(one)
      } else {
        broker.publish('t', `plain ${step}`)
        expected.add(`plain ${step}`)
      }
    }
    assert.deepEqual(stored(broker), [...expected])
  }
})
