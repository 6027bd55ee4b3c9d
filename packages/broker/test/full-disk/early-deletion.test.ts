// Fills a disk beside topics with random promises, and checks that each broken one is reported.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { PublishFailure } from '../../src/log/outcomes.ts'
import { ManualBroker } from '../support/manual-broker.ts'
import type { RecordingFiles } from '../support/recording-files.ts'
import { FiniteDisk } from './finite-disk.ts'

const KIB = 1024
const HOUR_MS = 3_600_000
const IDS = { dedupe_by: 'json:/id', dedupe_for: '1h' }
const HISTORY = { retain_for: '2h' }

function runScenario(seed: number): void {
  const random = new Random(seed)
  const topics = [IDS, HISTORY, { ...IDS, ...HISTORY }].map((one, i) => ({
    match: `t${i}`,
    ...one,
  }))
  const options = { topics, maxBytesPerFile: random.pick([16, 64]) * KIB }
  const disk = new FiniteDisk(768 * KIB)
  const broker = new ManualBroker(disk, options)
  const consumers = topics.map(({ match }) => broker.subscribe(match, 'c'))
  for (let id = 0; id < 60; id++) {
    const { match } = topics[id] ?? random.pick(topics)
    broker.publish(match, JSON.stringify({ id, text: 'x'.repeat(random.between(1, 4) * KIB) }))
    broker.advance(random.between(1, 500))
    for (const one of consumers) for (const delivery of one.take()) one.finish(delivery)
  }
  for (const { match } of topics) broker.topic(match).log.seal()
  broker.pass(3_000)
  const sizes = new Map(topics.map(({ match }) => [match, broker.topic(match).log.diskBytes]))

  const assertReports = (at: ManualBroker): void => {
    for (const settings of topics) {
      const { own, log } = at.topic(settings.match)
      if (log.diskBytes === sizes.get(settings.match)) continue
      const { losesHistory, losesIds } = own.retention.earlyDeletion ?? {}
      const expected = ['retain_for' in settings, 'dedupe_for' in settings]
      assert.deepEqual([losesHistory, losesIds], expected, `seed ${seed}: ${settings.match}`)
      const isLogged = (note: string): boolean => note.includes(settings.match) && /full/.test(note)
      assert.ok(at.notes.some(isLogged), `seed ${seed}: the log names ${settings.match}`)
    }
  }
  const restart = (files: RecordingFiles, laterMs = 0): ManualBroker =>
    new ManualBroker(files, options, new ManualClock(broker.clock.wallMs() + laterMs))

  const kills: RecordingFiles[] = []
  disk.onChange = ({ kind, file }) => {
    if (kind !== 'write' && /\/t\d\/.*\.log/.test(file)) kills.push(disk.afterKill())
  }
  for (const { match } of topics)
    assert.equal(broker.topic(match).own.retention.earlyDeletion, undefined)
  broker.channel('clicks', 'forgotten')
  assert.throws(() => {
    for (let i = 0; i < 1_000; i++) broker.publishAndRun('clicks', 'x'.repeat(8 * KIB))
  }, PublishFailure)
  for (const { match } of topics) assert.equal(broker.topic(match).log.diskBytes, 0)
  assertReports(broker)
  for (const files of [...kills, disk.afterKill()]) assertReports(restart(files))

  const reportsAfter = (hours: number): unknown[] => {
    const later = restart(disk.afterKill(), hours * HOUR_MS)
    return topics.map(({ match }) => later.topic(match).own.retention.earlyDeletion?.losesIds)
  }
  assert.deepEqual(reportsAfter(1.1), [undefined, false, false])
  assert.deepEqual(reportsAfter(2.1), [undefined, undefined, undefined])
}

for (const [what, settings, deferMs] of [
  ['wait for their keys', { order_by: 'json:/key' }, 0],
  ['are deferred', {}, HOUR_MS],
] as const) {
  test(`a full disk reports no deletion if all messages ${what}`, () => {
    const topics = [{ match: 't', ...IDS, ...HISTORY, ...settings }]
    const broker = new ManualBroker(new FiniteDisk(768 * KIB), {
      topics,
      maxBytesPerFile: 16 * KIB,
    })
    const consumer = broker.subscribe('t', 'c')
    for (let id = 0; id < 20; id++)
      broker.publishAndRun('t', JSON.stringify({ id, key: 1, text: 'x'.repeat(4 * KIB) }))
    if (deferMs > 0) for (const delivery of consumer.take()) consumer.requeue(delivery, deferMs)
    broker.pass(3_000)
    const { own } = broker.topic('t')
    assert.ok(own.cleaner.sinceMs < Infinity, 'the cursor has passed whole segments')
    broker.channel('clicks', 'forgotten')
    assert.throws(() => {
      for (let i = 0; i < 1_000; i++) broker.publishAndRun('clicks', 'x'.repeat(8 * KIB))
    }, PublishFailure)
    assert.equal(own.retention.earlyDeletion, undefined)
    assert.doesNotMatch(broker.notes.join(), /deleting the history/)
  })
}

test('history and ids that a full disk deletes are reported for as long as they would have been kept', () => {
  for (let seed = SEED; seed < SEED + 3; seed++) runScenario(seed)
})
