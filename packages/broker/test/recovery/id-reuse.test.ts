import assert from 'node:assert/strict'
import { test } from 'node:test'

import { parseTopicName } from '@tsq/protocol'

import { TopicFolders } from '../../src/storage/topic-folders.ts'
import {
  ManualBroker,
  CHANNEL,
  drain,
  filesOf,
  freshFiles,
  TOPIC,
  TOPIC_FOLDER,
} from '../support/manual-broker.ts'
import { FaultyFiles, noSpace } from '../support/faulty-files.ts'

const RUNS = 30

/** Publishes one message and returns its id. */
function publishOne(broker: ManualBroker, body: string): string {
  broker.channel(TOPIC, CHANNEL)
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  broker.publish(TOPIC, body)
  broker.run()
  const message = consumer.deliveries.find((received) => received.body === body)
  assert.ok(message !== undefined, body)
  consumer.finish(message)
  return message.id
}

test('ids are not reused after runs that crash before writing anything', () => {
  const files = freshFiles()
  const ids = new Set<string>()
  for (let run = 0; run < RUNS; run++) {
    // Killed within --sync-timeout, so that the delivered message is lost.
    ids.add(publishOne(new ManualBroker(files, { ackAfter: 'memory' }), `run ${run}`))
  }
  assert.equal(ids.size, RUNS)
})

test('ids are not reused after runs that keep what they wrote', () => {
  const files = freshFiles()
  const ids = new Set<string>()
  for (let run = 0; run < RUNS; run++) ids.add(publishOne(new ManualBroker(files), `run ${run}`))
  assert.equal(ids.size, RUNS)
})

test('ephemeral topics share writes of the epoch, which no restart repeats', (t) => {
  const files = freshFiles()
  const replace = t.mock.method(files, 'replace')
  const epochs: number[] = []
  for (const count of [1, 1, 2, 5, 500, 1]) {
    const folders = new TopicFolders(files, '/data', false)
    for (let i = 0; i < count; i++)
      epochs.push(
        i === 490 ? folders.draft(parseTopicName(TOPIC)!).epoch : folders.ephemeralEpoch(),
      )
  }
  assert.equal(new Set(epochs).size, epochs.length)
  assert.deepEqual(epochs.slice(0, 3), [1, 2, 3])
  assert.ok(replace.mock.callCount() < 30 && epochs.at(-1)! < 600)
})

test('many crashes use up few sequence numbers', () => {
  const files = freshFiles()
  let last = ''
  for (let run = 0; run < RUNS; run++) last = publishOne(new ManualBroker(files), `run ${run}`)
  const sequence = Number.parseInt(last.slice(6), 16)
  assert.ok(sequence < (RUNS + 2) * 2 ** 23, `${sequence}`)
})

test('a clean shutdown after a crash loses none of the next messages', async () => {
  const files = freshFiles()
  const first = new ManualBroker(files)
  first.channel(TOPIC, CHANNEL)
  first.publish(TOPIC, 'before')
  first.run()
  // Crashed, started, shut down cleanly without a consumer, and started again.
  await new ManualBroker(files).close()
  const third = new ManualBroker(files)
  assert.deepEqual(third.notes, [])
  assert.equal(third.publishAndRun(TOPIC, 'after'), 'acknowledged')
  const bodies = drain(third, TOPIC, CHANNEL).map(({ body }) => body)
  assert.deepEqual(bodies, ['before', 'after'])
})

test("a clean shutdown after a crash loses none of a paused topic's next messages", async () => {
  const files = freshFiles()
  const first = new ManualBroker(files)
  first.channel(TOPIC, CHANNEL)
  first.topic(TOPIC).setPaused(true)
  first.publish(TOPIC, 'before')
  first.run()
  await new ManualBroker(files).close()
  const third = new ManualBroker(files)
  third.publish(TOPIC, 'after')
  third.run()
  third.topic(TOPIC).setPaused(false)
  const bodies = drain(third, TOPIC, CHANNEL).map(({ body }) => body)
  assert.deepEqual(bodies, ['before', 'after'])
})

test('a topic whose segments were all deleted does not reuse its ids', async () => {
  const files = freshFiles()
  const first = new ManualBroker(files)
  first.publish(TOPIC, 'dropped')
  const before = drain(first, TOPIC, CHANNEL)[0]!.id
  first.topic(TOPIC).deleteChannel(first.channel(TOPIC, CHANNEL).name)
  const second = new ManualBroker(files)
  second.topic(TOPIC).empty()
  assert.deepEqual(filesOf(files, '.log'), [])
  await second.close()
  assert.notEqual(publishOne(new ManualBroker(files), 'next'), before)
})

test('a channel whose log is gone gets what is published next', async () => {
  const files = freshFiles()
  const first = new ManualBroker(files)
  const before = publishOne(first, 'finished')
  await first.close()
  for (const file of [...filesOf(files, '.log'), `${TOPIC_FOLDER}/topic.json`]) files.remove(file)
  const next = new ManualBroker(files)
  assert.notEqual(publishOne(next, 'next'), before)
})

test('a topic without channels keeps its backlog and its ids across crashes and restarts', async () => {
  const files = freshFiles()
  const ids = new Set<string>()
  for (let run = 0; run < 6; run++) {
    const broker = new ManualBroker(files)
    broker.publish(TOPIC, `${run}`)
    broker.run()
    if (run % 2 === 1) await broker.close()
  }
  const broker = new ManualBroker(files)
  const received = drain(broker, TOPIC, CHANNEL)
  for (const { id } of received) ids.add(id)
  assert.deepEqual(
    received.map(({ body }) => body),
    ['0', '1', '2', '3', '4', '5'],
  )
  assert.equal(ids.size, 6)
})

test('an emptied topic stays empty after a crash, and its ids are not reused', () => {
  const files = freshFiles()
  const first = new ManualBroker(files)
  const before = publishOne(first, 'dropped')
  first.topic(TOPIC).empty()
  first.channel(TOPIC, CHANNEL).own.admin.empty()
  first.topic(TOPIC).emptyChannel(first.channel(TOPIC, CHANNEL))
  const second = new ManualBroker(files)
  assert.deepEqual(drain(second, TOPIC, CHANNEL), [])
  second.topic(TOPIC).own.deleteUnneeded()
  const third = new ManualBroker(files)
  assert.notEqual(publishOne(third, 'kept'), before)
})

test('ids lost in a shutdown on an unwritable disk are not reused', async () => {
  const files = freshFiles()
  const faulty = new FaultyFiles(files)
  const options = { ackAfter: 'memory' } as const
  const first = new ManualBroker(faulty, options)
  first.topic(TOPIC)
  const lost = publishOne(first, 'lost')
  for (const call of ['writev', 'replace', 'open'] as const) faulty.fail(call, noSpace)
  await first.close()
  const second = new ManualBroker(files, options)
  assert.notEqual(publishOne(second, 'next'), lost)
})

test('topics whose state files are damaged in turn never share ids', () => {
  const files = freshFiles()
  const first = new ManualBroker(files)
  first.topic('a')
  first.topic('b')
  first.run()
  files.put('/data/topics/b/topic.json', Buffer.alloc(100))
  const second = new ManualBroker(files)
  const { epoch } = second.topic('b').own
  second.run()
  files.put('/data/topics/a/topic.json', Buffer.alloc(100))
  const third = new ManualBroker(files)
  assert.notEqual(third.topic('a').own.epoch, third.topic('b').own.epoch)
  third.delete('a')
  third.delete('b')
  assert.ok(new ManualBroker(files).topic('c').own.epoch > epoch + 1)
})
