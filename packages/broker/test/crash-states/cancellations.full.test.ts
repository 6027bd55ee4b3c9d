import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { cancelMessage } from '../../src/topic/cancelling.ts'
import { add, TRACKED } from '../dedupe/jobs.ts'
import { bodiesOf, DATA_PATH, drain, ManualBroker } from '../support/manual-broker.ts'
import { RecordingFiles } from '../support/recording-files.ts'

const CHANNELS = ['c', 'd']

async function checkEveryCrash(
  settings: object,
  isPaused: boolean,
  isPowerCut: boolean,
): Promise<void> {
  const random = new Random(SEED)
  const options = {
    topics: [{ match: 't', ...settings }],
    ackAfter: isPowerCut ? ('fsync' as const) : ('write' as const),
  }
  const files = new RecordingFiles(new ManualClock(), {
    writesBeforeReplacing: false,
    blockBytes: 512,
  })
  files.makeFolder(DATA_PATH)
  files.syncFolder('/')
  const broker = new ManualBroker(files, options)
  const topic = broker.topic('t')
  for (const name of CHANNELS) broker.channel('t', name)
  topic.setPaused(isPaused)
  add(broker, 'a', 'old')
  broker.pass(2_000)

  const states: RecordingFiles[] = []
  const crash = (): unknown =>
    states.push(isPowerCut ? files.afterPowerCut(random, false) : files.afterKill())
  crash()
  files.onChange = crash
  const cancelling = cancelMessage(topic, topic.intake.idOf(1))
  broker.pass(2_000)
  await cancelling
  crash()

  const outcomes = states.map((state) => {
    const next = new ManualBroker(state, options, new ManualClock(broker.clock.wallMs()))
    add(next, 'a', 'new')
    next.topic('t').setPaused(false)
    return CHANNELS.map((name) => bodiesOf(drain(next, 't', name))).join(' ')
  })
  const undone = topic.intake.deduplicates ? 'old old' : 'new,old new,old'
  assert.deepEqual([...new Set(outcomes)], [undone, 'new new'])
  assert.equal(outcomes.at(-1), 'new new')
}

for (const settings of [{}, { dedupe_by: 'off' }, { dedupe_by: 'id' }, TRACKED]) {
  for (const isPaused of [false, true]) {
    const where = `${isPaused ? 'a paused' : 'a'} topic with ${JSON.stringify(settings)}`
    test(`a kill leaves all of a cancellation or none, in ${where}`, () =>
      checkEveryCrash(settings, isPaused, false))
    test(`a power cut leaves all of a cancellation or none, in ${where}`, () =>
      checkEveryCrash(settings, isPaused, true))
  }
}
