import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SmallDisk } from '../crash/small-disk.ts'
import { passThrough } from './pass-through.ts'

test('100 MB pass through a 16 MiB volume while one message in 5,000 is deferred', async (t) => {
  using disk = SmallDisk.mount(16 << 20)
  if (disk === undefined) {
    t.skip('mounting a tmpfs is not permitted: run as root on Linux')
    return
  }
  const { messages, deferred } = await passThrough(disk.path, 100e6, 4_000)
  assert.deepEqual([messages, deferred], [100_020, 20])
})
