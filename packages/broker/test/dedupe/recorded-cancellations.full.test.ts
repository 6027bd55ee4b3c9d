import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { cancelMessage } from '../../src/topic/cancelling.ts'
import { promoteMessage } from '../../src/topic/promoting.ts'
import { bodiesOf, DATA_PATH, drain, ManualBroker } from '../support/manual-broker.ts'
import { RecordingFiles } from '../support/recording-files.ts'
import { add, TRACKED } from './jobs.ts'

const CHANNELS = ['c', 'd']
const OPTIONS = { topics: [{ match: 't', ...TRACKED }] }

/** The jobs 1 to 4 wait in two channels, which are saved. */
function withJobs() {
  const files = new RecordingFiles(new ManualClock(), {
    writesBeforeReplacing: false,
    blockBytes: 512,
  })
  files.makeFolder(DATA_PATH)
  const broker = new ManualBroker(files, OPTIONS)
  for (const name of CHANNELS) broker.channel('t', name)
  for (const id of '1234') add(broker, id, id)
  broker.pass(2_000)
  const topic = broker.topic('t')
  const cancel = (sequence: number) => cancelMessage(topic, topic.intake.idOf(sequence))
  /** What each channel delivers after a kill, and after job 1 is added again. */
  const restarted = (state = files.afterKill()) => {
    const next = new ManualBroker(state, OPTIONS, new ManualClock(broker.clock.wallMs()))
    add(next, '1', 'new')
    next.topic('t').setPaused(false)
    for (const channel of next.topic('t').channels.values()) channel.setPaused(false)
    return CHANNELS.map((name) => bodiesOf(drain(next, 't', name)).join()).join(' ')
  }
  return { files, broker, topic, cancel, restarted }
}

async function cancelInOneTurn(sequences: number[]) {
  const { files, broker, cancel, restarted } = withJobs()
  let changes = 0
  files.onChange = () => (changes += 1)
  const all = Promise.all(sequences.map(cancel))
  broker.run()
  await all
  return { changes, delivered: restarted() }
}

test('the cancellations of a turn share one write, and are durable without a checkpoint', async () => {
  const { changes } = await cancelInOneTurn([1])
  assert.deepEqual(await cancelInOneTurn([1, 2, 3]), { changes, delivered: '4,new 4,new' })
})

test('a checkpoint that precedes the record leaves a cancellation in all channels or in none', async () => {
  const { files, broker, topic, cancel, restarted } = withJobs()
  const states = [files.afterKill()]
  files.onChange = () => states.push(files.afterKill())
  const cancelling = cancel(1)
  topic.setChannelPaused(topic.channel('c' as ChannelName), true)
  broker.run()
  await cancelling
  assert.deepEqual([...new Set(states.map(restarted))], ['1,2,3,4 1,2,3,4', '2,3,4,new 2,3,4,new'])
})

test('a cancellation holds if its record is withheld by a pause, and then emptied', async () => {
  const { broker, topic, cancel, restarted } = withJobs()
  let isConfirmed = false
  void cancel(1).then(() => (isConfirmed = true))
  topic.setPaused(true)
  for (let i = 0; i < 3; i++) {
    broker.pass(10)
    await new Promise(setImmediate)
  }
  assert.ok(isConfirmed)
  topic.empty()
  assert.equal(restarted(), '2,3,4,new 2,3,4,new')
})

test('a frozen or closed log refuses a change, and keeps its messages', async () => {
  const { topic, cancel, restarted } = withJobs()
  const refuses = async (message: RegExp) => {
    // Test the check directly, because without it a cancellation on a closed log would hang.
    assert.throws(() => topic.own.durability.check(), { name: 'NotDurable', message })
    await assert.rejects(cancel(1), { name: 'NotDurable', message })
    await assert.rejects(promoteMessage(topic, topic.intake.idOf(1)), {
      name: 'NotDurable',
      message,
    })
  }
  topic.own.freeze('t', 'conversion')
  await refuses(/moving into its partitions/)
  topic.own.thaw()
  topic.own.saver.saveAll()
  await refuses(/has been closed/)
  assert.equal(restarted(), '1,2,3,4 1,2,3,4')
})
