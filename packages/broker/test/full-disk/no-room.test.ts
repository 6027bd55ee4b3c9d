import assert from 'node:assert/strict'
import { test } from 'node:test'

import { CHANNEL, ManualBroker, TOPIC } from '../support/manual-broker.ts'
import { FiniteDisk } from './finite-disk.ts'
import { systemError } from '../support/faulty-files.ts'

const MIB = 1024 * 1024
const COUNT = 100

const isLive = (n: number): boolean => n % 5 === 4

// Truncating would remove the last message, which is live. Copying it needs a free block. The only
// finished messages share their batch with live ones, so overwriting them is not safe in a crash.
test('without any room to begin, compaction loses nothing and asks for space, which is enough', (t) => {
  const disk = new FiniteDisk(MIB)
  const broker = new ManualBroker(disk, { diskReserve: MIB / 4 })
  const consumer = broker.subscribe(TOPIC, CHANNEL, { msgTimeoutMs: 600_000 })
  const bodies = Array.from({ length: COUNT }, (_, n) => `${n}`.padEnd(1_000))
  broker.publishMany(TOPIC, bodies)
  broker.advance(3_000)
  const segments = broker.topic(TOPIC).log.segments!
  const { bytes } = segments.list[0]!
  const deliveries = consumer.take()
  disk.fillUp()
  for (const [n, delivery] of deliveries.entries()) if (!isLive(n)) consumer.finish(delivery)
  assert.throws(() => broker.publishMany(TOPIC, bodies), /ENOSPC/)
  broker.pass(30_000)
  const reads = t.mock.method(disk, 'read')
  broker.pass(120_000)
  assert.equal(reads.mock.callCount(), 0, 'it has tried again although nothing has changed')
  assert.equal(segments.list[0]!.bytes, bytes)
  assert.match(broker.notes.join(), /until df shows 1 MiB available/)

  disk.foreignBytes -= MIB
  broker.pass(5_000)
  assert.equal(broker.failure(), undefined)
  const restarted = new ManualBroker(disk.afterKill())
  const reader = restarted.subscribe(TOPIC, CHANNEL)
  restarted.run()
  assert.deepEqual(
    reader.deliveries.map(({ body }) => body),
    bodies.filter((_, n) => isLive(n)),
  )
})

test('a routine rewrite that a quota refuses is not repeated every second', (t) => {
  const disk = new FiniteDisk(100 * MIB)
  const broker = new ManualBroker(disk)
  const consumer = broker.subscribe(TOPIC, CHANNEL, { msgTimeoutMs: 600_000 })
  broker.publishMany(TOPIC, Array<string>(COUNT).fill('x'.repeat(1_000)))
  broker.advance(3_000)
  broker.topic(TOPIC).log.seal()
  const open = disk.open.bind(disk)
  let drafts = 0
  t.mock.method(disk, 'open', (...[file, mode]: Parameters<typeof open>) => {
    if (file.endsWith('.log.compacting') && ++drafts === 1)
      throw systemError('EDQUOT', 'open', file)
    return open(file, mode)
  })
  for (const [n, delivery] of consumer.take().entries()) if (!isLive(n)) consumer.finish(delivery)
  broker.pass(50_000)
  assert.equal(drafts, 1)
  broker.pass(30_000)
  assert.equal(broker.logContext.metrics.compactions, 1)
})
