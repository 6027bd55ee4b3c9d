// What a channel has reported as saved stays in its replica, whichever entry is the last that a failover finds.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { encodeForReplica } from '../../src/part/channel-writer.ts'
import { type ChannelCheckpoint, decodeCheckpoint } from '../../src/checkpoint/checkpoint.ts'
import type { Replicator } from '../../src/log/replicator.ts'
import { doAll } from '../../src/base/steps.ts'
import type { Consumer } from '../support/consumer.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { replicator } from '../support/null-replicator.ts'
import { seek } from '../support/seek.ts'

/** Enough for the encoding to pause. */
const DEFERRED = 4_200
const HOUR_MS = 3_600_000

/** Channel `c` has message 1 in flight, 2 waiting, and the rest deferred. */
function replicatedChannel(deferred = DEFERRED) {
  /** What a reader has of the channel after each entry. */
  const states: Buffer[] = []
  const replica = { isSpacing: false }
  const takeChannel = (name: string, parts: readonly Uint8Array[], mayWait: boolean): void => {
    if (name === 'c' && !(mayWait && replica.isSpacing)) states.push(Buffer.concat(parts))
  }
  const takeChannelChanges = (name: string, parts: readonly Uint8Array[]): void => {
    if (name === 'c') states.push(Buffer.concat([states.at(-1)!, ...parts]))
  }
  const recording: Replicator = {
    ...replicator,
    replicaOf: (...args) => ({ ...replicator.replicaOf(...args), takeChannel, takeChannelChanges }),
  }

  const broker = new MemoryBroker({}, undefined, undefined, recording)
  broker.replicated.open()
  const consumer = broker.consume('c', { readyCount: 1 })
  broker.pub('in flight', 'waiting')
  consumer.setReady(0)
  for (let i = 0; i < deferred; i++) broker.publish('t', 'later', HOUR_MS)
  broker.run()
  broker.advance(2_000)
  /** Returns a function that gives the states from the next save on. */
  const watchSave = (): (() => ChannelCheckpoint[]) => {
    let from: number | undefined
    broker.c.own.checkpoints.onceSaved(() => (from = states.length - 1))
    return () => {
      assert.ok(from !== undefined, 'the save is confirmed')
      return states.slice(from).map((state) => decodeCheckpoint(state)!)
    }
  }
  return { broker, consumer, replica, takeChannel, watchSave }
}

function lists({ unsettled }: ChannelCheckpoint, sequence: number): boolean {
  return unsettled.sequence.includes(sequence)
}

const CHANGES: Record<
  string,
  [(broker: MemoryBroker, consumer: Consumer) => unknown, (saved: ChannelCheckpoint) => boolean]
> = {
  'a cancel of a deferred message': [
    ({ c }) => c.own.admin.take([3], false),
    (saved) => !lists(saved, 3),
  ],
  'a cancel of a waiting message': [
    ({ c }) => c.own.admin.take([2], false),
    ({ cursor }) => cursor > 2,
  ],
  'a FIN': [(_, consumer) => consumer.finish(consumer.newest), (saved) => !lists(saved, 1)],
  'a REQ': [
    (_, consumer) => consumer.requeue(consumer.newest, HOUR_MS),
    ({ unsettled }) => unsettled.dueMs[0]! > 0,
  ],
  'a dead letter': [
    (broker, consumer) => {
      broker.t.changeSettings({ max_attempts: 1 })
      consumer.requeue(consumer.newest, 0)
    },
    (saved) => !lists(saved, 1),
  ],
  'a pause': [({ t, c }) => t.setChannelPaused(c, true), ({ isPaused }) => isPaused],
  'a seek': [(broker) => seek(broker, 'beginning'), ({ cursor }) => cursor === 1],
  'an empty': [({ t, c }) => t.emptyChannel(c), ({ unsettled }) => unsettled.length === 0],
}

for (const [name, [change, isIn]] of Object.entries(CHANGES)) {
  test(`${name} is not undone by a whole checkpoint that was being encoded`, () => {
    const { broker, consumer, takeChannel, watchSave } = replicatedChannel()
    const encoding = encodeForReplica(broker.c.own)
    assert.equal(encoding.next().done, false)
    change(broker, consumer)
    broker.run()
    const sinceSave = watchSave()
    broker.advance(3_000)
    const whole = doAll(encoding)
    if (whole !== undefined) takeChannel('c', whole, false)
    broker.advance(3_000)
    assert.ok(sinceSave().every(isIn))
  })
}

test('changes are replicated again after an encoding was abandoned', () => {
  const { broker, watchSave } = replicatedChannel()
  const encoding = encodeForReplica(broker.c.own)
  encoding.next()
  broker.c.own.admin.take([3], false)
  const sinceSave = watchSave()
  broker.advance(3_000)
  encoding.return(undefined)
  broker.advance(3_000)
  assert.ok(sinceSave().every((saved) => !lists(saved, 3)))
})

test('a replica that spaces out checkpoints gets one at once if somebody waits for it', () => {
  const { broker, replica, watchSave } = replicatedChannel(10)
  replica.isSpacing = true
  broker.c.own.admin.take([3], false)
  const sinceSave = watchSave()
  broker.advance(3_000)
  assert.ok(sinceSave().every((saved) => !lists(saved, 3)))
})

test('a replica that spaces out checkpoints gets one at once if changes will follow it', () => {
  const { broker, replica, watchSave } = replicatedChannel(10)
  replica.isSpacing = true
  for (let i = 0; i < 1_100; i++) broker.publish('t', 'later', HOUR_MS)
  broker.run()
  broker.advance(2_000)
  broker.c.own.admin.take([3], false)
  const sinceSave = watchSave()
  broker.advance(3_000)
  assert.ok(sinceSave().every((saved) => !lists(saved, 3)))
})
