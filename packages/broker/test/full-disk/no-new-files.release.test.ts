import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random } from '@tsq/testing'

import { ManualBroker } from '../support/manual-broker.ts'
import { assertDeliversLive, compact, fullDisk } from './no-new-files.ts'

for (const [operation, batch] of [
  ['writevAt', 1],
  ['sync', 1],
  ['writevAt', 12],
  ['sync', 12],
  ['truncate', 12],
  ['syncFolder', 12],
] as const) {
  test(`a disk that creates no file loses nothing if any ${operation} fails, in batches of ${batch}`, (t) => {
    for (let round = 0; ; round++) {
      const [failing, hasEffect] = [Math.floor(round / 2), round % 2 === 1]
      const { disk, broker, consumer } = fullDisk(new Random(1), batch, batch > 1)
      let calls = 0
      const original = disk[operation].bind(disk) as (...args: unknown[]) => unknown
      t.mock.method(disk, operation, (...args: unknown[]) => {
        if (disk.space().freeBytes >= disk.bytesToCreate || calls++ !== failing)
          return original(...args)
        if (hasEffect) original(...args)
        throw new Error('EIO: i/o error')
      })
      compact(broker)
      if (calls <= failing) return assert.ok(failing > 1)
      assertDeliversLive(new ManualBroker(disk.afterKill()))
      consumer.leave()
      // Compaction continues from what the failure has left.
      broker.advance(65_000)
      assertDeliversLive(new ManualBroker(disk.afterPowerCut(new Random(round), true)))
      assertDeliversLive(broker)
    }
  })
}
