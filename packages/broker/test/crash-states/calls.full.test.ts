// Crashes a broker after every change to its files during a call, and then repeats the call with its token.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import {
  cancelCall,
  complete,
  deadCount,
  dropCall,
  fail,
  promoteCall,
  retryCall,
} from '../dedupe/calls.ts'
import { add, TRACKED } from '../dedupe/jobs.ts'
import { recordsIn } from '../finished/reading.ts'
import { bodiesOf, DATA_PATH, drain, ManualBroker } from '../support/manual-broker.ts'
import { RecordingFiles } from '../support/recording-files.ts'

const HOUR_MS = 3_600_000
const SETTINGS = { ...TRACKED, dedupe_for: '1h', max_attempts: 2, keep_finished: '1d' }
/** How many outcomes of a power cut are tried after each change. */
const CUTS = 2

interface Case {
  readonly settings?: object
  prepare(broker: ManualBroker): void
  call(broker: ManualBroker): Promise<unknown>
  readonly answer: unknown
  /** What {@link stateOf} gives once the call has been applied. */
  readonly applied: string
}

const delay = (broker: ManualBroker): void => void add(broker, 'a', 'a', HOUR_MS)
const DEAD = {
  settings: { max_attempts: 1 },
  prepare: (broker: ManualBroker) => fail(broker, 'a'),
  answer: 'done',
}
const CANCEL = { call: (broker: ManualBroker) => cancelCall(broker, 'a', 'token'), answer: true }
const PROMOTE = { call: (broker: ManualBroker) => promoteCall(broker, 'a', 'token'), answer: true }

const CASES: Record<string, Case> = {
  'a cancellation': { ...CANCEL, prepare: delay, applied: 'due: | dead: 0 | records: cancelled' },
  'a cancellation while another channel runs the job': {
    ...CANCEL,
    prepare(broker) {
      broker.subscribe('t', 'd')
      add(broker, 'a', 'a')
    },
    applied: 'due: | dead: 0 | records: cancelled',
  },
  'a promotion': { ...PROMOTE, prepare: delay, applied: 'due:a | dead: 0 | records: ' },
  'a promotion of a retry': {
    ...PROMOTE,
    prepare(broker) {
      const consumer = broker.subscribe('t', 'c')
      add(broker, 'a', 'a')
      broker.pass(10)
      consumer.requeue(consumer.newest, HOUR_MS)
      consumer.leave()
    },
    applied: 'due:a | dead: 0 | records: ',
  },
  'a retry': {
    ...DEAD,
    call: (broker) => retryCall(broker, 'a', 'token'),
    applied: 'due:a | dead: 0 | records: ',
  },
  'a drop': {
    ...DEAD,
    call: (broker) => dropCall(broker, 'a', 'token'),
    applied: 'due: | dead: 0 | records: dropped',
  },
}

function stateOf(broker: ManualBroker): string {
  const due = bodiesOf(drain(broker, 't', 'c')).join()
  const endings = recordsIn(broker).map(({ ending }) => ending)
  return `due:${due} | dead: ${deadCount(broker)} | records: ${endings.join()}`
}

async function checkEveryCrash(one: Case, isPowerCut: boolean): Promise<void> {
  const random = new Random(SEED)
  const options = {
    topics: [{ match: 't', ...SETTINGS, ...one.settings }],
    ackAfter: isPowerCut ? ('fsync' as const) : ('write' as const),
  }
  const files = new RecordingFiles(new ManualClock(), {
    writesBeforeReplacing: false,
    blockBytes: 512,
  })
  files.makeFolder(DATA_PATH)
  files.syncFolder('/')
  const broker = new ManualBroker(files, options)
  broker.channel('t', 'c')
  one.prepare(broker)
  broker.pass(60_000 - 1)

  const states: { files: RecordingFiles; isConfirmed: boolean }[] = []
  let isConfirmed = false
  const crash = (): void => {
    for (let i = 0; i < (isPowerCut ? CUTS : 1); i++) {
      const state = isPowerCut ? files.afterPowerCut(random, false) : files.afterKill()
      states.push({ files: state, isConfirmed })
    }
  }
  files.onChange = crash
  assert.equal(await complete(broker, one.call(broker)), one.answer)
  isConfirmed = true
  crash()
  broker.pass(2_000)

  const open = (state: RecordingFiles): ManualBroker =>
    new ManualBroker(state.afterKill(), options, new ManualClock(broker.clock.wallMs()))
  for (const [i, state] of states.entries()) {
    const where = `after crash ${i} of ${states.length}`
    const unrepeated = stateOf(open(state.files))
    if (state.isConfirmed) assert.equal(unrepeated, one.applied, where)
    assert.doesNotMatch(unrepeated, /dead: 1 \| records: dropped/, where)
    const next = open(state.files)
    assert.equal(await complete(next, one.call(next)), one.answer, where)
    assert.equal(stateOf(next), one.applied, where)
  }
}

for (const [name, one] of Object.entries(CASES)) {
  test(`${name} takes effect once across a kill`, () => checkEveryCrash(one, false))
  test(`${name} takes effect once across a power cut`, () => checkEveryCrash(one, true))
}
