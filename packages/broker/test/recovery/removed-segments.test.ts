// Housekeeping jobs take segments for log files.

import assert from 'node:assert/strict'
import path from 'node:path'
import { test } from 'node:test'

import type { MemoryFiles } from '../../src/in-memory/memory-files.ts'
import { noSpace } from '../support/faulty-files.ts'
import {
  bodiesOf,
  CHANNEL,
  drain,
  faultyBroker,
  filesOf,
  ManualBroker,
  TOPIC,
} from '../support/manual-broker.ts'

type Job = (files: MemoryFiles, file: string) => void

const truncate: Job = (files, file) => files.truncate(files.open(file, 'append'), 0)
const remove: Job = (files, file) => files.remove(file)
const JOBS: Readonly<Record<string, Job>> = {
  removed: remove,
  renamed: (files, file) => files.rename(file, `${file}.1`),
  'replaced by an empty file': (files, file) => files.put(file, Buffer.alloc(0)),
  'replaced by a copy': (files, file) => files.put(file, files.readWhole(file)!),
  'removed with its folder': (files, file) => files.removeFolder(path.dirname(file)),
}

function after(
  job: Job,
  ackAfter: 'memory' | 'write' | 'fsync' = 'write',
): ReturnType<typeof faultyBroker> {
  const fixture = faultyBroker({ ackAfter })
  fixture.broker.publishAndRun(TOPIC, 'before')
  fixture.broker.pass(5_000)
  job(fixture.files, filesOf(fixture.files, '.log')[0]!)
  return fixture
}

function restart(files: MemoryFiles): { bodies: string[]; lost: number } {
  const broker = new ManualBroker(files.clone())
  const bodies = bodiesOf(drain(broker, TOPIC, CHANNEL))
  return { bodies, lost: broker.logContext.metrics.lostMessages }
}

for (const [name, job] of Object.entries(JOBS)) {
  test(`an active segment that was ${name} is put back by its next sync`, () => {
    for (const ackAfter of ['memory', 'write', 'fsync'] as const) {
      const { files, broker } = after(job, ackAfter)
      for (const body of ['first', 'second']) {
        assert.equal(broker.publishAndRun(TOPIC, body), 'acknowledged')
        broker.pass(3_000)
      }
      assert.equal(broker.notes.filter((note) => note.includes('written it again')).length, 1)
      assert.equal(broker.topic(TOPIC).log.truncatedFiles.length, 0)
      assert.deepEqual(restart(files), { bodies: ['before', 'first', 'second'], lost: 0 })
    }
  })
}

test('a shutdown puts back the segment of a topic that had no further publish', async () => {
  const { files, broker } = after(remove)
  await broker.close()
  assert.deepEqual(restart(files), { bodies: ['before'], lost: 0 })
})

test('without room for the copy, the log continues in a new file and the loss is reported', async () => {
  const { files, faulty, broker } = after(remove, 'fsync')
  faulty.fail('writev', noSpace, /copy/)
  assert.match(broker.publishAndRun(TOPIC, 'refused'), /ENOSPC/)
  assert.match(broker.notes.join(), /messages 1-2 may be lost/)
  assert.equal(broker.topic(TOPIC).log.truncatedFiles.length, 1)
  broker.pass(3_000)
  assert.equal(broker.publishAndRun(TOPIC, 'later'), 'acknowledged')
  assert.equal(restart(files).lost, 0, 'after a crash the loss is not certain')
  await broker.close()
  assert.deepEqual(restart(files), { bodies: ['later'], lost: 1 })
})

test('a segment that was truncated is not continued beyond its next sync', () => {
  const { files, broker } = after(truncate)
  for (const body of ['first', 'second']) {
    broker.publishAndRun(TOPIC, body)
    broker.pass(5_000)
  }
  assert.match(broker.notes.join(), /removed or truncated/)
  assert.equal(broker.topic(TOPIC).log.truncatedFiles.length, 1)
  assert.deepEqual(restart(files), { bodies: ['first', 'second'], lost: 1 })
})

test('a segment that was removed while it was not open costs no later publish', async () => {
  const { files, broker: first } = after(() => undefined)
  await first.close()
  const broker = new ManualBroker(files, { ackAfter: 'fsync' })
  files.remove(filesOf(files, '.log')[0]!)
  assert.equal(broker.publishAndRun(TOPIC, 'later'), 'acknowledged')
  assert.match(broker.notes.join(), /messages 1-1 may be lost/)
  assert.equal(broker.topic(TOPIC).log.truncatedFiles.length, 1)
  await broker.close()
  assert.deepEqual(restart(files), { bodies: ['later'], lost: 1 })
})

test('a start reports the unfinished messages of a missing segment once, and reuses no id', async () => {
  for (const [at, lost] of [1, 2, 2].entries()) {
    for (const job of [remove, truncate]) {
      const { files, broker } = faultyBroker()
      const consumer = broker.subscribe(TOPIC, CHANNEL, { readyCount: 2 })
      for (let i = 0; i < 3; i++) {
        broker.publishMany(TOPIC, ['a', 'b'])
        broker.run()
        broker.topic(TOPIC).log.seal()
      }
      consumer.finish(consumer.take()[0]!)
      await broker.close()
      job(files, filesOf(files, '.log')[at]!)
      const next = new ManualBroker(files)
      assert.equal(next.logContext.metrics.lostMessages, lost)
      assert.equal(next.topic(TOPIC).log.endSequence, 7)
      await next.close()
      const { bodies, lost: again } = restart(files)
      assert.deepEqual([bodies.length, again], [5 - lost, 0])
    }
  }
})

test('a start reports the messages that were cut from the end of a segment once', async () => {
  for (const at of [0, 1]) {
    for (const extraBytes of [0, 5]) {
      const { files, broker } = faultyBroker()
      for (const body of ['a', 'b', 'c', 'd']) {
        broker.publishAndRun(TOPIC, body)
        if (body === 'b') broker.topic(TOPIC).log.seal()
      }
      await broker.close()
      const file = filesOf(files, '.log')[at]!
      files.truncate(files.open(file, 'append'), files.readWhole(file)!.length / 2 + extraBytes)
      const next = new ManualBroker(files)
      assert.equal(next.logContext.metrics.lostMessages, 1)
      next.publishAndRun(TOPIC, 'e')
      await next.close()
      const { bodies, lost } = restart(files)
      assert.deepEqual([bodies.join(''), lost], [['acde', 'abce'][at], 0])
    }
  }
})

test('a check puts back the segment of an idle topic, or reports it if it was not open', async () => {
  const { files, broker } = after(remove)
  broker.pass(10_000)
  assert.deepEqual(broker.topic(TOPIC).log.findRemovedFiles(), [])
  assert.match(broker.notes.join(), /written it again/)
  assert.deepEqual(restart(files), { bodies: ['before'], lost: 0 })

  await broker.close()
  const { log } = new ManualBroker(files).topic(TOPIC)
  const [file] = filesOf(files, '.log')
  files.remove(file!)
  assert.deepEqual([...log.findRemovedFiles(), ...log.truncatedFiles], [file])
})
