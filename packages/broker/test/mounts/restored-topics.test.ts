import assert from 'node:assert/strict'
import { test } from 'node:test'

import { RestoredTopics } from '../../src/mounts/restored-topics.ts'
import { add, cancel, replace, TRACKED } from '../dedupe/jobs.ts'
import { inputOutput } from '../support/faulty-files.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { copyFiles, otherNode } from '../support/partitions.ts'

const RETRY_MS = 11_000

function withBacklog(): MemoryBroker {
  const gone = otherNode()
  gone.channel('t', 'c')
  gone.pub('one', 'two')
  return gone
}

function restore(own: MemoryBroker, gone: MemoryBroker, dataPath = copyFiles(own, gone)) {
  const topics = new RestoredTopics(own, { dataPath, nodeId: gone.nodeId })
  const state = { topics, dataPath, isOpen: false, settledCount: 0 }
  void topics.opened.then(() => (state.isOpen = true))
  topics.onSettled = () => (state.settledCount += 1)
  own.pass(10)
  return state
}

test('restored logs deliver nothing, take nothing, and are not settled while they have messages', () => {
  const own = new MemoryBroker()
  const consumer = own.consume()
  const restored = restore(own, withBacklog())
  own.pass(5_000)
  assert.deepEqual([consumer.deliveries, own.t.parts.length, restored.settledCount], [[], 1, 0])
  const { intake } = restored.topics.find('t')!
  assert.throws(() => intake.publish(Buffer.from('x'), 0, 1, 0), /take no publishes/)
})

test('the node gets the topics and channels that it lacks, with their pauses and settings', () => {
  const gone = withBacklog()
  gone.t.changeSettings({ ttl: '1h' })
  gone.t.setChannelPaused(gone.channel('t', 'paused'), true)
  gone.topic('stopped').setPaused(true)
  gone.pass(2_000)
  const own = new MemoryBroker()
  restore(own, gone)
  assert.deepEqual(
    Array.from(own.t.channels.values(), ({ name, isPaused }) => [name, isPaused]),
    [
      ['c', false],
      ['paused', true],
    ],
  )
  assert.deepEqual(own.t.settings.view().own, { ttl: '1h' })
  assert.equal(own.find('stopped')?.isPaused, true)
})

test('a topic that the node has keeps its settings and its pause', () => {
  const gone = withBacklog()
  gone.t.changeSettings({ ttl: '1h' })
  gone.t.setPaused(true)
  const own = new MemoryBroker()
  own.t.changeSettings({ ttl: '2h' })
  restore(own, gone)
  assert.deepEqual([own.t.settings.view().own, own.t.isPaused], [{ ttl: '2h' }, false])
})

test('delayed messages, and those that wait for a first channel, must move too', () => {
  const [delayed, unclaimed] = [otherNode(8), otherNode(9)]
  delayed.channel('t', 'c')
  delayed.dpub('later', 60_000)
  unclaimed.pub('kept')
  for (const gone of [delayed, unclaimed]) {
    const own = new MemoryBroker()
    const restored = restore(own, gone)
    own.pass(5_000)
    assert.equal(restored.settledCount, 0)
  }
})

test('replacements and cancellations that no checkpoint has are applied', async () => {
  const gone = otherNode()
  gone.channel('t', 'c')
  gone.t.changeSettings(TRACKED)
  for (const id of 'abc') add(gone, id, id, 60_000)
  gone.pass(2_000)
  replace(gone, 'a', 'new')
  await cancel(gone, 'b')
  const { topics } = restore(new MemoryBroker(), gone)
  assert.equal(topics.find('t')!.channels.values().next().value!.pendingCount, 2)
})

test('the deletion of a topic removes its restored log, which settles it once', () => {
  const own = new MemoryBroker()
  const restored = restore(own, withBacklog())
  own.delete('t')
  own.pass(5_000)
  assert.equal(restored.settledCount, 1)
  assert.ok(!own.files.list(`${restored.dataPath}/topics`).includes('t'))
})

test('a log that cannot be opened counts as neither open nor settled, and is tried again', async (t) => {
  const [own, gone] = [new MemoryBroker(), withBacklog()]
  const dataPath = copyFiles(own, gone)
  const list = own.files.list.bind(own.files)
  t.mock.method(own.files, 'list', (folder: string) => {
    if (folder === `${dataPath}/topics/t`) throw inputOutput()
    return list(folder)
  })
  const restored = restore(own, gone, dataPath)
  own.pass(5_000)
  await Promise.resolve()
  assert.deepEqual([restored.isOpen, restored.settledCount], [false, 0])
  assert.match(own.errors.join(), /not open yet, will retry/)
  t.mock.restoreAll()
  own.pass(RETRY_MS)
  await restored.topics.opened
  assert.equal(restored.topics.find('t')!.channels.size, 1)
})

test('a topic that the node cannot create yet is created later', () => {
  const own = new MemoryBroker()
  own.isDraining = true
  restore(own, withBacklog())
  assert.equal(own.find('t'), undefined)
  own.isDraining = false
  own.pass(RETRY_MS)
  assert.deepEqual([...own.find('t')!.channels.keys()], ['c'])
})
