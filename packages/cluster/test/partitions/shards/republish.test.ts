import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { ManualClock, StoredLog, TimeSlicer } from '@tsq/broker'
import { HARSHEST_CUT, MemoryBroker } from '@tsq/broker/testing'

import { ComparedLog } from '../../../src/partitions/shards/stranded/comparison.ts'
import { republish } from '../../../src/partitions/shards/stranded/republish.ts'

const BODIES = ['one', 'two', 'three']

test('a power cut loses no stranded message whose delivery to a plain topic is recorded', async () => {
  const former = new MemoryBroker()
  former.channel('t', 'c')
  former.pub(...BODIES)
  await former.close()
  const [log] = StoredLog.allIn(former.files, '/data')

  const broker = new MemoryBroker()
  broker.channel('t', 'c')
  broker.files.writeBack(() => true)
  broker.files.delay = (finish) => void broker.clock.after(300, finish)
  let recorded = 0
  let survivors: string[] = []
  const onProgress = (count: number): void => {
    recorded += count
    const files = broker.files.afterPowerCut(HARSHEST_CUT)
    const next = new MemoryBroker({}, files, new ManualClock(broker.clock.wallMs()))
    const consumer = next.consume()
    next.run()
    survivors = consumer.takeBodies()
  }
  const slicer = new TimeSlicer(broker.clock)
  const compared = new ComparedLog(log!, 0, BODIES.length + 1)
  const done = republish(compared, { broker, slicer, isDryRun: false, onProgress })
  for (let i = 0; i < 50; i++) {
    broker.pass(100)
    await turn()
  }
  await done
  assert.equal(recorded, BODIES.length)
  assert.deepEqual(survivors, BODIES)
})
