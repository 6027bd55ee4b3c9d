import assert from 'node:assert/strict'
import { test } from 'node:test'

import { HARSHEST_CUT } from '../../src/in-memory/memory-files.ts'
import { MemoryBroker, withSettings } from '../support/memory-broker.ts'

test('the checkpoints of many topics are synced off the event loop, at a limited rate', (t) => {
  const broker = new MemoryBroker({ syncTimeoutMs: 3_600_000 })
  const { files } = broker
  const replacements = t.mock.method(files, 'replaceInSteps')
  const blocking = t.mock.method(files, 'sync')
  const background = t.mock.method(files, 'syncLater')
  for (let i = 0; i < 30; i++) broker.channel(`t${i}`, 'c')
  broker.pass(999)
  assert.equal(background.mock.callCount(), 20)
  broker.pass(5_000)
  assert.deepEqual(
    files.allFiles().filter((file) => /[.](new|synced|syncing)$/.test(file)),
    [],
  )
  assert.equal(blocking.mock.callCount(), 0)
  assert.ok(replacements.mock.calls.every(({ arguments: [, , sync] }) => !sync))
})

test('a channel whose every sync is overtaken by the next checkpoint falls back only by seconds', () => {
  const broker = withSettings({ retain_for: '1d' })
  broker.files.delay = (finish) => void broker.clock.after(1_500, finish)
  const consumer = broker.consume()
  for (let second = 0; second < 60; second++) {
    broker.pub(String(second))
    consumer.finishAll()
    broker.pass(1_000)
  }
  broker.files.commitJournal()
  const after = new MemoryBroker({}, broker.files.afterPowerCut(HARSHEST_CUT))
  assert.ok(after.c.own.cursor > 50, `resumes at ${after.c.own.cursor}`)
})

test('a checkpoint that waits for a dead letter delays no other topic, and then follows', () => {
  const broker = withSettings({ max_attempts: 1 })
  const failing = broker.consume()
  const other = broker.subscribe('other', 'c')
  broker.pub('failed')
  broker.publishAndRun('other', 'finished')
  broker.pass(5_000)
  const hung: (() => void)[] = []
  broker.files.delay = (finish) => void hung.push(finish)
  const [waiting, free] = [failing.channel.own.saves.count, other.channel.own.saves.count]
  failing.requeue(failing.newest, 0)
  other.finishAll()
  broker.pass(10_000)
  assert.equal(failing.channel.own.saves.count, waiting)
  assert.equal(other.channel.own.saves.count, free + 1)

  for (const finish of hung) finish()
  broker.run()
  assert.equal(failing.channel.own.saves.count, waiting + 1)
})

test('a segment stays until the dead letters of its messages are synced', () => {
  const broker = withSettings({ max_attempts: 1 }, { maxBytesPerFile: 100 })
  broker.channel('t', 'c')
  for (const body of ['a', 'b', 'c']) broker.pub(body.repeat(100))
  broker.pass(5_000)
  const segmentsOf = (): number => broker.t.own.log.segmentCount
  const consumer = broker.consume()
  broker.run()
  for (const delivery of consumer.take()) consumer.requeue(delivery, 0)
  broker.run()
  broker.t.own.deleteUnneeded()
  assert.equal(segmentsOf(), 3)
  broker.pass(1_000)
  assert.equal(segmentsOf(), 1)
})
