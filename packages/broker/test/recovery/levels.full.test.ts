// A topic changes its level of durability while publishes are under way. What it has confirmed at
// each level must survive the crash that this level is for.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName, TopicName } from '@tsq/protocol'
import { Random, SEED } from '@tsq/testing'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { HARSHEST_CUT } from '../../src/in-memory/memory-files.ts'
import type { AckAfter } from '../../src/log/context.ts'
import { seededLatency } from '../support/disk-latency.ts'
import { noSpace } from '../support/faulty-files.ts'
import {
  bodiesOf,
  CHANNEL,
  DATA_PATH,
  drain,
  faultyBroker,
  freshFiles,
  ManualBroker,
  type PublishTicket,
  TOPIC,
} from '../support/manual-broker.ts'
import { RecordingFiles } from '../support/recording-files.ts'

const RUNS = 25
const STEPS = 30
const DECLARED = { declared: '{"version":1,"values":{"max_attempts":5}}', max_attempts: 5 }

function runScenario(seed: number): number {
  const random = new Random(seed)
  const clock = new ManualClock()
  const files = new RecordingFiles(clock, { writesBeforeReplacing: false, blockBytes: 512 })
  files.makeFolder(DATA_PATH)
  files.syncFolder('/')
  files.delay = seededLatency(clock, random, random.pick([0, 20, 500]))
  const options = {
    ackAfter: random.pick<AckAfter>(['memory', 'write', 'write', 'fsync']),
    maxBytesPerFile: 600,
    syncEvery: random.pick([2, 50]),
  }
  const broker = new ManualBroker(files, options, clock)
  const topic = broker.topic(TOPIC)
  topic.channel(CHANNEL as ChannelName)
  const confirmed = { kill: [] as string[], cut: [] as string[] }
  let waiting: { ticket: PublishTicket; levels: Set<string> }[] = []
  const collect = (): void => {
    for (const { levels } of waiting) levels.add(topic.own.level.kept)
    waiting = waiting.filter(({ ticket, levels }) => {
      const outcome = broker.outcome(TOPIC, ticket)
      if (outcome === 'pending') return true
      assert.equal(outcome, 'acknowledged')
      if (!levels.has('memory')) confirmed.kill.push(...ticket.bodies)
      if (levels.size === 1 && levels.has('synced')) confirmed.cut.push(...ticket.bodies)
      return false
    })
  }
  const check = (left: RecordingFiles, bodies: readonly string[]): void => {
    if (bodies.length === 0) return
    const next = new ManualBroker(left, options)
    assert.ok(next.find(TOPIC)?.channels.has(CHANNEL as ChannelName), `seed ${seed}: no channel`)
    const found = bodiesOf(drain(next, TOPIC, CHANNEL))
    assert.deepEqual(
      bodies.filter((body) => !found.includes(body)),
      [],
      `seed ${seed}`,
    )
  }
  for (let step = 0; step < STEPS; step++) {
    random.weighted<() => unknown>([
      [
        6,
        () =>
          waiting.push({
            ticket: broker.publish(TOPIC, `${step} ${'.'.repeat(100)}`),
            levels: new Set([topic.own.level.kept]),
          }),
      ],
      [4, () => clock.step()],
      [2, () => broker.pass(random.pick([10, 600]))],
      [2, () => topic.changeSettings({ durability: random.pick(['written', 'synced', null]) })],
      [0.3, () => broker.topicForEvents(TOPIC as TopicName)],
      [0.3, () => topic.changeSettings(DECLARED, CHANNEL as ChannelName)],
    ])()
    collect()
    check(files.afterKill(), confirmed.kill)
    check(files.afterPowerCut(random, false), confirmed.cut)
  }
  broker.pass(5_000)
  collect()
  assert.deepEqual(waiting, [], `seed ${seed}: a publish got no answer`)
  return confirmed.cut.length
}

test('each level keeps its promise through changes of the level', () => {
  let synced = 0
  for (let run = 0; run < RUNS; run++) synced += runScenario(SEED * RUNS + run)
  assert.ok(synced > RUNS)
})

const CASES: [flag: AckAfter, settings: object, level: string][] = [
  ['write', {}, 'written'],
  ['memory', {}, 'memory'],
  ['fsync', {}, 'synced'],
  ['write', { durability: 'synced' }, 'synced'],
  ['memory', { durability: 'written' }, 'written'],
  ['fsync', { durability: 'written' }, 'written'],
  ['memory', { dedupe_by: 'id', track_ids: true }, 'synced'],
  ['write', { dedupe_by: 'id', track_ids: true, durability: 'written' }, 'written'],
]

test('a stated level wins over the default for jobs, and that over the flag', () => {
  for (const [ackAfter, settings, level] of CASES) {
    const files = freshFiles()
    const topic = new ManualBroker(files, { ackAfter }).topic(TOPIC)
    topic.changeSettings({ ...settings })
    const reopened = new ManualBroker(files.afterKill(), { ackAfter }).topic(TOPIC)
    assert.deepEqual([topic.own.level.kept, reopened.own.level.kept], [level, level])
  }
})

test('a topic of events stays synced after a restart, and an ephemeral consumer changes nothing', () => {
  const files = freshFiles()
  const broker = new ManualBroker(files)
  broker.topicForEvents('events' as TopicName)
  broker.channel(TOPIC, 'live#ephemeral')
  broker.topic(TOPIC).changeSettings(DECLARED, 'live#ephemeral' as ChannelName)
  assert.equal(broker.topic(TOPIC).own.level.kept, 'written')
  assert.equal(new ManualBroker(files.afterKill()).topic('events').own.level.kept, 'synced')
})

test('a node without replication refuses a topic that must be replicated, until that is lowered', () => {
  const broker = new ManualBroker(freshFiles())
  broker.topic(TOPIC).changeSettings({ durability: 'replicated' })
  assert.throws(() => broker.publish(TOPIC, 'one'), /must be replicated.*without --replicate-to/)
  assert.throws(() => broker.publishMany(TOPIC, ['one', 'two']), /must be replicated/)
  broker.topic(TOPIC).changeSettings({ durability: 'synced' })
  assert.equal(broker.publishAndRun(TOPIC, 'three'), 'acknowledged')
  assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), ['three'])
})

test('raising the level on a failing disk keeps what was confirmed from memory, and confirms nothing more', () => {
  const { broker, faulty, files } = faultyBroker({ ackAfter: 'memory' })
  assert.equal(broker.publishAndRun(TOPIC, 'early'), 'acknowledged')
  faulty.fail('writev', noSpace)
  broker.topic(TOPIC).changeSettings({ durability: 'synced' })
  assert.throws(() => broker.publish(TOPIC, 'refused'), { reason: 'disk' })
  faulty.heal()
  broker.pass(10_000)
  assert.equal(broker.publishAndRun(TOPIC, 'late'), 'acknowledged')
  const next = new ManualBroker(files.afterPowerCut(HARSHEST_CUT))
  assert.deepEqual(bodiesOf(drain(next, TOPIC, CHANNEL)), ['early', 'late'])
})
