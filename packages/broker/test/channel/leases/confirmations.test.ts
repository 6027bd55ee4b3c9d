// When a worker's responses are confirmed. `file-faults/` checks confirmed ones against every kind of crash.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import type { ChannelName } from '@tsq/protocol'

import { ManualClock } from '../../../src/in-memory/manual-clock.ts'
import type { Replicator } from '../../../src/log/replicator.ts'
import { FILE_SYNCS_PER_SECOND } from '../../../src/log/sync/paced-syncs.ts'
import type { LeaseOutcome } from '../../../src/window/outcomes.ts'
import { inputOutput } from '../../support/faulty-files.ts'
import {
  CHANNEL,
  DATA_PATH,
  faultyBroker,
  freshFiles,
  ManualBroker,
  TOPIC,
} from '../../support/manual-broker.ts'
import { MemoryBroker, withSettings } from '../../support/memory-broker.ts'
import { replicator } from '../../support/null-replicator.ts'
import { RecordingFiles } from '../../support/recording-files.ts'
import { holderOf, PERIOD_MS, Worker } from './worker.ts'

const HOUR_MS = 3_600_000

/** Sends a renewal. `refusals` is set once it is answered. */
function renew(worker: Worker): { refusals?: LeaseOutcome[] } {
  const renewal: { refusals?: LeaseOutcome[] } = {}
  worker.confirm((refused) => (renewal.refusals = [...refused.values()]))
  return renewal
}

/** The refusals that precede the answer to a renewal; undefined if that takes longer than `ms`. */
function confirm(broker: ManualBroker, worker: Worker, ms = 0): LeaseOutcome[] | undefined {
  const renewal = renew(worker)
  broker.pass(ms, () => renewal.refusals !== undefined)
  return renewal.refusals
}

/** What a new worker gets within this time after a kill. */
function runsAfterKill(broker: MemoryBroker, ms = 2 * PERIOD_MS): string[] {
  const next = broker.afterKill()
  const worker = new Worker(next.c, holderOf(9), { msgTimeoutMs: 10 * HOUR_MS })
  next.pass(ms)
  return worker.takeRuns()
}

for (const settings of [{}, { order_by: 'json:/k' }, { fair_by: 'json:/k' }]) {
  test(`a kill undoes no confirmed finish, in any order, with ${JSON.stringify(settings)}`, () => {
    const broker = withSettings(settings)
    const worker = new Worker(broker.c)
    const bodies = [0, 1, 2, 3].map((k) => JSON.stringify({ k }))
    broker.pub(...bodies)
    const left = worker.takeLeased()
    for (const at of [2, 0, 1]) {
      worker.fin(left.splice(at, 1)[0]!)
      assert.deepEqual(confirm(broker, worker), [])
      const expected = left.map(({ body }) => `${body}#2`)
      assert.deepEqual(runsAfterKill(broker).toSorted(), expected.toSorted())
    }
  })
}

test('a kill keeps the delay and the attempts of confirmed requeues', () => {
  const broker = withSettings({ max_attempts: 5 })
  const worker = new Worker(broker.c)
  broker.pub('failed', 'postponed')
  const [failed, postponed] = worker.takeLeased()
  worker.req(failed!, 'failed', HOUR_MS / 2)
  worker.req(postponed!, 'postponed', HOUR_MS / 2)
  assert.deepEqual(confirm(broker, worker), [])
  assert.deepEqual(runsAfterKill(broker, HOUR_MS / 2 - 1_000), [])
  assert.deepEqual(runsAfterKill(broker, HOUR_MS).toSorted(), ['failed#2', 'postponed#1'])
})

test('responses are written only for a confirmation, and those of all workers together', () => {
  const broker = new MemoryBroker()
  const workers = [1, 2].map((one) => new Worker(broker.c, holderOf(one), { readyCount: 2 }))
  broker.pub('a', 'b', 'c', 'd')
  const { saves } = broker.c.own
  const before = saves.count
  for (const worker of workers) for (const job of worker.takeLeased()) worker.fin(job)
  broker.run()
  assert.equal(saves.count, before)
  const renewals = workers.map(renew)
  broker.run()
  assert.deepEqual([renewals, saves.count], [[{ refusals: [] }, { refusals: [] }], before + 1])
  assert.deepEqual(renew(workers[0]!), { refusals: [] })
})

test('frequent confirmations append to the checkpoint, and a channel without them returns to format 1', () => {
  const broker = new MemoryBroker()
  const worker = new Worker(broker.c)
  const checkpoint = (): string =>
    broker.files
      .readWhole(broker.files.allFiles().find((one) => one.endsWith('/c.channel'))!)!
      .toString('latin1')
  let earlier = ''
  for (let i = 0; i < 5; i++) {
    broker.pub('job')
    worker.fin(worker.takeLeased()[0]!)
    confirm(broker, worker)
    broker.pass(600)
    assert.ok(checkpoint().startsWith(earlier) && checkpoint().length > earlier.length)
    earlier = checkpoint()
  }
  worker.leave()
  broker.pass(2_000)
  const plain = broker.consume()
  broker.pub('plain')
  plain.finish(plain.take()[0]!)
  broker.pass(2_000)
  assert.ok(checkpoint().startsWith('TSQC0001'))
})

test('with --ack-after=memory, a response is confirmed from memory', () => {
  const broker = new MemoryBroker({ ackAfter: 'memory' })
  const worker = new Worker(broker.c)
  broker.pub('a')
  worker.fin(worker.takeLeased()[0]!)
  assert.deepEqual(renew(worker), { refusals: [] })
})

for (const [ackAfter, call] of [
  ['write', 'replace'],
  ['fsync', 'syncLater'],
] as const) {
  test(`a response is neither confirmed nor called lost while ${call} fails`, () => {
    const { broker, faulty } = faultyBroker({ ackAfter })
    const worker = new Worker(broker.channel(TOPIC, CHANNEL), holderOf(1), { readyCount: 1 })
    for (const body of ['a', 'b']) broker.publishAndRun(TOPIC, body)
    const [job] = worker.takeLeased()
    faulty.fail(call, inputOutput, /[.]channel/)
    worker.fin(job!)
    assert.deepEqual(confirm(broker, worker, 2_000), ['unsaved'])
    assert.deepEqual(worker.takeRuns(), ['b#1'], 'its slot is free all the same')
    worker.fin(job!)
    assert.deepEqual(confirm(broker, worker), ['unsaved'])
    faulty.heal()
    broker.pass(2_000)
    worker.fin(job!)
    assert.deepEqual(confirm(broker, worker), ['lost'])
  })
}

test('with --ack-after=fsync, a confirmation is synced even if the syncs in the background are spent', () => {
  const files = new RecordingFiles(new ManualClock(), {
    writesBeforeReplacing: false,
    blockBytes: 4096,
  })
  files.makeFolder(DATA_PATH)
  files.syncFolder('/')
  const options = { ackAfter: 'fsync' } as const
  const broker = new ManualBroker(files, options)
  const [busy, quiet] = ['busy', 'quiet'].map((topic) => new Worker(broker.channel(topic, CHANNEL)))
  const finishOne = (topic: string, worker: Worker): void => {
    broker.publishAndRun(topic, 'job')
    worker.fin(worker.takeLeased()[0]!)
    assert.deepEqual(confirm(broker, worker), [])
  }
  for (let i = 0; i < FILE_SYNCS_PER_SECOND + 5; i++) finishOne('busy', busy!)
  // Its first save replaces the checkpoint, so the folder needs a sync too.
  finishOne('quiet', quiet!)
  const next = new ManualBroker(
    files.afterChosenCut(
      () => 'lost',
      () => false,
    ),
    options,
  )
  const pending = ['busy', 'quiet'].map(
    (topic) => next.find(topic)!.own.channels.get(CHANNEL as ChannelName)!.pendingCount,
  )
  assert.deepEqual(pending, [0, 0])
})

test('a rejection is confirmed only once its dead letter is stored', () => {
  const { broker, faulty } = faultyBroker()
  const worker = new Worker(broker.channel(TOPIC, CHANNEL))
  broker.publishAndRun(TOPIC, 'a')
  const [job] = worker.takeLeased()
  faulty.fail('writev', inputOutput, /[.]log$/)
  worker.req(job!, { isRejected: true, error: undefined })
  assert.deepEqual(confirm(broker, worker, 2_000), ['unsaved'])
  worker.req(job!, { isRejected: true, error: undefined })
  const renewal = renew(worker)
  broker.pass(100)
  assert.deepEqual(renewal, {})
  faulty.heal()
  broker.pass(1_900)
  assert.deepEqual(renewal, { refusals: ['lost'] })
})

test('the records of keep_finished do not limit the rate of confirmations', () => {
  const broker = withSettings({ keep_finished: '1d' })
  const worker = new Worker(broker.c)
  for (let i = 0; i < 150; i++) {
    broker.pub('job')
    worker.fin(worker.takeLeased()[0]!)
    assert.deepEqual(confirm(broker, worker), [])
  }
})

test('renewals are answered in order once the replica has their responses, and not if it is lost', async () => {
  const writes: { resolve(): void; reject(error: Error): void }[] = []
  const written = (): Promise<void> =>
    new Promise((resolve, reject) => writes.push({ resolve, reject }))
  const slow: Replicator = {
    ...replicator,
    replicaOf: (...args) => ({ ...replicator.replicaOf(...args), written }),
  }
  const broker = new MemoryBroker({ ackAfter: 'memory' }, freshFiles(), new ManualClock(), slow)
  const worker = new Worker(broker.c)
  broker.pub('a', 'b')
  const [a, b] = worker.takeLeased()
  worker.fin(a!)
  const renewals = [renew(worker), renew(worker)]
  broker.run()
  assert.deepEqual(renewals, [{}, {}])
  writes[0]!.resolve()
  await turn()
  assert.deepEqual(renewals, [{ refusals: [] }, { refusals: [] }])
  worker.fin(b!)
  const last = renew(worker)
  broker.run()
  writes[1]!.reject(new Error('another node owns the stream'))
  await turn()
  assert.deepEqual(last, { refusals: ['unsaved'] })
})
