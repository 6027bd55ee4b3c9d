import assert from 'node:assert/strict'
import { test } from 'node:test'

import { freshFiles, ManualBroker } from '../support/manual-broker.ts'
import { bodies } from '../support/consumer.ts'
import { replicator } from '../support/null-replicator.ts'
import { FaultyFiles, noSpace } from '../support/faulty-files.ts'
import { MemoryBroker } from '../support/memory-broker.ts'

test('a broker resumes each channel where it stopped', async () => {
  const first = new MemoryBroker()
  const a = first.consume('a', { readyCount: 10 })
  const b = first.consume('b')
  first.mpub(bodies(1, 30))
  for (const [i, delivery] of a.take().entries()) if (i % 2 === 0) a.finish(delivery)
  for (const [i, delivery] of b.take().entries()) if (i !== 7) b.finish(delivery)
  const second = await first.reopen()
  assert.equal(second.channel('t', 'a').stats().depth, 25)
  const afterA = second.consume('a')
  const afterB = second.consume('b')
  second.run()
  const finished = new Set(['m1', 'm3', 'm5', 'm7', 'm9'])
  assert.deepEqual(
    afterA.takeBodies().toSorted(),
    bodies(1, 30)
      .filter((body) => !finished.has(body))
      .toSorted(),
  )
  const again = afterB.take()
  assert.deepEqual(
    again.map(({ body, attempts }) => [body, attempts]),
    [['m8', 2]],
  )
  second.pub('m31')
  assert.deepEqual(afterB.takeBodies(), ['m31'])
})

test('ids continue after a restart, and responses to old ids are accepted', async () => {
  const first = new MemoryBroker()
  const before = first.consume()
  first.pub('m1')
  const old = before.newest
  const second = await first.reopen()
  const after = second.consume()
  second.run()
  assert.equal(after.newest.id, old.id)
  second.pub('m2')
  assert.equal(BigInt(`0x${after.newest.id}`), BigInt(`0x${old.id}`) + 1n)
  assert.equal(after.finish(old), 'done')
})

test('attempt counts survive restarts', async () => {
  let broker = new MemoryBroker()
  broker.channel('t', 'c')
  broker.pub('m1')
  for (let attempts = 1; attempts <= 4; attempts++) {
    const consumer = broker.consume()
    broker.run()
    assert.equal(consumer.newest.attempts, attempts)
    broker = await broker.reopen()
  }
})

test('every message is pending exactly once, wherever the restarts fall', async () => {
  let broker = new MemoryBroker({ maxBytesPerFile: 1_500 })
  const finished: string[] = []
  let published = 0
  for (let run = 0; run < 25; run++) {
    broker.channel('t', 'c')
    const consumer = broker.consume('c', { readyCount: 1 + (run % 7) })
    for (let i = 0; i < 9; i++) {
      if (i % 4 === 0) broker.pub(`m${++published}`)
      else if (i % 4 === 1) broker.dpub(`m${++published}`, i * 300)
      else broker.mpub([`m${++published}`, `m${++published}`])
      for (const delivery of consumer.take()) {
        const kind = (published + i) % 3
        if (kind === 0) consumer.requeue(delivery, 0)
        else if (kind === 1) consumer.requeue(delivery, 700)
        else if (consumer.finish(delivery) === 'done') finished.push(delivery.body)
      }
      broker.advance(100)
    }
    broker = await broker.reopen(50)
  }
  const consumer = broker.consume()
  for (let i = 0; i < 10; i++) {
    broker.advance(1_000)
    finished.push(...consumer.finishAll())
  }
  const numbers = finished.map((body) => Number(body.slice(1))).toSorted((a, b) => a - b)
  assert.deepEqual(
    numbers.map((number) => `m${number}`),
    bodies(1, published),
  )
  assert.deepEqual(broker.notes, [])
})

test('names that file systems mix up are kept apart', async () => {
  const names = ['Orders', 'orders', 'ORDERS', '.', '..', '.hidden', 'a-b_c.D']
  const first = new MemoryBroker()
  for (const name of names) {
    first.channel(name, name)
    first.publish(name, name)
  }
  first.run()
  const second = await first.reopen()
  assert.equal(second.size, names.length)
  for (const name of names) {
    assert.deepEqual([...second.topic(name).channels.keys()], [name])
    assert.equal(second.channel(name, name).stats().depth, 1)
  }
})

test('a message finished well before a crash stays finished, and an unfinished one is redelivered', () => {
  let broker = new MemoryBroker({ maxBytesPerFile: 1_500 })
  const finished = new Set<string>()
  const everFinished = new Set<string>()
  /** Since a checkpoint was last due. */
  let finishedAt = new Map<string, number>()
  let published = 0
  for (let run = 0; run < 20; run++) {
    const consumer = broker.consume('c', { readyCount: 1 + (run % 7) * 3 })
    for (let i = 0; i < 10 + run * 3; i++) {
      if (i % 3 === 0) broker.dpub(`m${++published}`, (i % 5) * 300)
      else broker.mpub([`m${++published}`, `m${++published}`])
      for (const delivery of consumer.take()) {
        assert.equal(finished.has(delivery.body), false, `${delivery.body} was redelivered`)
        const kind = (published + i) % 4
        if (kind === 0) consumer.requeue(delivery, 0)
        else if (kind === 1) consumer.requeue(delivery, 700)
        else if (consumer.finish(delivery) === 'done') {
          finishedAt.set(delivery.body, broker.clock.wallMs())
        }
      }
      broker.advance(100)
    }
    const checkpointMs = broker.clock.wallMs() - 1_500
    for (const [body, at] of finishedAt) {
      if (at < checkpointMs) finished.add(body)
      everFinished.add(body)
    }
    finishedAt = new Map()
    broker = broker.afterKill()
  }
  const consumer = broker.consume()
  for (let i = 0; i < 10; i++) {
    broker.advance(1_000)
    for (const body of consumer.finishAll()) {
      assert.equal(finished.has(body), false, `${body} was redelivered`)
      everFinished.add(body)
    }
  }
  assert.deepEqual(
    [...everFinished].toSorted(),
    bodies(1, published).toSorted(),
    'every published message, and no other, was delivered',
  )
  const { depth, inFlightCount, deferredCount } = broker.c.stats()
  assert.deepEqual([depth, inFlightCount, deferredCount], [0, 0, 0])
})

test('messages delivered to an ephemeral channel are not redelivered after a crash', () => {
  const first = new MemoryBroker()
  const consumer = first.consume('e#ephemeral')
  first.pub(...bodies(1, 3))
  consumer.finishAll()
  first.run()
  first.clock.advance(2_000)
  const second = first.afterKill()
  const later = second.consume('later')
  second.run()
  assert.deepEqual(later.takeBodies(), [])
  second.pub('m4')
  assert.deepEqual(later.takeBodies(), ['m4'])
})

test('sequence numbers skipped after a crash do not count as pending', () => {
  const first = new MemoryBroker()
  const consumer = first.consume()
  first.pub(...bodies(1, 3))
  consumer.finishAll()
  first.advance(2_000)
  const { t } = first.afterKill()
  assert.ok(t.endSequence > 1_000)
  assert.equal(t.own.hasPending(1, t.endSequence), false)
  t.intake.publish(Buffer.from('m4'), 0, 2, 0)
  t.own.commit()
  assert.equal(t.own.hasPending(1, t.endSequence), true)
})

test('messages finished just before a crash are not reported as lost, even in an empty log', () => {
  const first = new MemoryBroker()
  first.consume()
  first.mpub(bodies(1, 3))
  first.advance(2_000)
  const broker = first.afterKill()
  const consumer = broker.consume()
  broker.run()
  for (const delivery of consumer.take()) consumer.finish(delivery)
  broker.t.own.deleteUnneeded()
  const killed = broker.afterKill()
  const next = killed.consume()
  killed.run()
  assert.deepEqual(next.takeBodies(), bodies(1, 3))
  assert.doesNotMatch(killed.notes.join(), /will not be redelivered/)
  for (const delivery of next.deliveries) next.finish(delivery)
  killed.advance(3_000)
  assert.equal(killed.t.log.diskBytes, 0)
})

test('a shutdown does not rewrite the files of idle topics', async () => {
  const files = new FaultyFiles(freshFiles())
  const first = new ManualBroker(files)
  first.channel('t', 'c')
  await first.close()
  const second = new ManualBroker(files)
  files.fail('replace', noSpace)
  await second.close()
  assert.deepEqual(second.notes, [])
})

test('a reopened replicated topic writes its files without reading them first', async (t) => {
  const broker = new MemoryBroker({}, undefined, undefined, replicator)
  broker.replicated.open()
  broker.channel('t', 'c')
  await broker.replicated.close()
  broker.replicated.open()
  const { mock } = t.mock.method(broker.files, 'readWhole')
  broker.t.own.saver.saveChannel(broker.channel('t', 'c').own)
  assert.equal(mock.callCount(), 0)
})
