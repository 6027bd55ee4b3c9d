import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { add, TRACKED } from '../dedupe/jobs.ts'
import { bodiesOf, DATA_PATH, drain, ManualBroker } from '../support/manual-broker.ts'
import { RecordingFiles } from '../support/recording-files.ts'

const OPTIONS = { topics: [{ match: 't', ...TRACKED }], ackAfter: 'fsync' as const }
const POWER_CUTS = 8

for (const target of ['channel', 'topic'] as const) {
  test(`no crash leaves the id of a message taken that emptying its ${target} has discarded`, () => {
    const random = new Random(SEED)
    const files = new RecordingFiles(new ManualClock(), {
      writesBeforeReplacing: false,
      blockBytes: 512,
    })
    files.makeFolder(DATA_PATH)
    files.syncFolder('/')
    const broker = new ManualBroker(files, OPTIONS)
    const topic = broker.topic('t')
    const channel = broker.channel('t', 'c')
    topic.setPaused(target === 'topic')
    add(broker, 'a', 'old')
    broker.pass(2_000)

    const crashes = (): RecordingFiles[] => [
      files.afterKill(),
      ...Array.from({ length: POWER_CUTS }, () => files.afterPowerCut(random, false)),
    ]
    const during = crashes()
    files.onChange = () => during.push(...crashes())
    if (target === 'topic') topic.empty()
    else topic.emptyChannel(channel)
    const after = crashes()

    const outcomesOf = (states: readonly RecordingFiles[]): string[] => {
      const outcomes = states.map((state) => {
        const next = new ManualBroker(state, OPTIONS, new ManualClock(broker.clock.wallMs()))
        add(next, 'a', 'new')
        next.topic('t').setPaused(false)
        return bodiesOf(drain(next, 't', 'c')).join()
      })
      return [...new Set(outcomes)]
    }
    assert.deepEqual(outcomesOf([...during, ...after]), ['old', 'new'])
    assert.deepEqual(outcomesOf(after), ['new'])
  })
}
