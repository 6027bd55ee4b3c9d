import assert from 'node:assert/strict'
import { test } from 'node:test'

import { FaultyFiles, systemError } from '../support/faulty-files.ts'
import { ManualBroker } from '../support/manual-broker.ts'
import { MemoryBroker } from '../support/memory-broker.ts'

function withDeniedCheckpoint() {
  const files = new FaultyFiles(new MemoryBroker().files)
  const broker = new ManualBroker(files, {})
  const consumers = ['t', 'other'].map((topic) => broker.subscribe(topic, topic))
  const work = (): void => {
    for (const topic of ['t', 'other']) broker.publish(topic, 'x')
    broker.advance(300)
    for (const one of consumers) for (const delivery of one.take()) one.finish(delivery)
  }
  work()
  broker.pass(3_000)
  files.fail('replace', () => systemError('EACCES', 'open'), /^t\.channel/)
  const unsaved = (topic: string): string[] => [...broker.topic(topic).own.saver.unsaved.keys()]
  return { files, broker, work, unsaved }
}

test('a checkpoint that fails is reported until it is saved, and does not fail the disk', () => {
  const { files, broker, work, unsaved } = withDeniedCheckpoint()
  for (let round = 0; round < 30; round++) {
    work()
    assert.equal(broker.failure(), undefined)
    if (round > 5)
      assert.deepEqual([unsaved('t'), unsaved('other')], [['checkpoint of channel(t)'], []])
  }
  assert.equal(broker.notes.filter((note) => note.includes('EACCES')).length, 1)
  files.heal()
  broker.pass(2_000)
  assert.deepEqual(unsaved('t'), [])
})

test('a disk that refuses every write is still noticed through a checkpoint', () => {
  const { files, broker, work } = withDeniedCheckpoint()
  work()
  files.makeReadOnly()
  broker.pass(3_000)
  assert.match(broker.failure()!.message, /EROFS/)
})
