import assert from 'node:assert/strict'
import { open } from 'node:fs/promises'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { SLOW_DISK_MS, STUCK_DISK_MS } from '@tsq/admin/stats'
import { TempFolder } from '@tsq/testing'

import { DiskTest, testReplicas } from '../../src/diagnosis/disks.ts'

const timeOut = async (): Promise<never> => {
  await sleep(2 * STUCK_DISK_MS)
  throw new Error('timeout')
}
const refuse = (): Promise<never> => Promise.reject(new Error('no leader'))

const CASES = [
  ['silence is charged to the last leader', timeOut, timeOut, true, ['b']],
  ['silence behind a broken link is charged to nobody', timeOut, timeOut, false, []],
  ['an election is charged to nobody', timeOut, refuse, true, []],
  ['a leader that has stored the write is not charged', async () => {}, timeOut, true, []],
] as const

await describe('a stream whose state cannot be read', { concurrency: true }, () => {
  for (const [name, write, infoOf, areLinksSound, charged] of CASES) {
    test(name, async () => {
      const access = { infoOf, lastLeaderOf: () => 'b' }
      assert.deepEqual(
        await testReplicas(access, { name: '1', write }, Promise.resolve(areLinksSound)),
        charged.map((server) => ({ name: server, ms: STUCK_DISK_MS })),
      )
    })
  }
})

/** How long a sync takes that begins at this time. */
const SLOW_DISKS: Readonly<Record<string, (atMs: number) => number>> = {
  'allows four syncs a second': () => 250,
  'stalls after a moment': (atMs) => (atMs < 300 ? 0 : 700),
}

for (const [name, syncMs] of Object.entries(SLOW_DISKS)) {
  test(`a disk that ${name} counts as slow`, async (t) => {
    using folder = new TempFolder('diagnosis')
    await using file = await open(folder.at('other'), 'w')
    const startMs = performance.now()
    const datasync = () => sleep(syncMs(performance.now() - startMs))
    t.mock.method(Object.getPrototypeOf(file), 'datasync', datasync)
    assert.ok((await new DiskTest(folder.path).run())! >= SLOW_DISK_MS)
  })
}
