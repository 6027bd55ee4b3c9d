import assert from 'node:assert/strict'
import fs from 'node:fs'
import { test } from 'node:test'

import { mountOf, parseMounts, shareSpace } from '../../src/system/mounts.ts'

const MOUNTS = parseMounts(String.raw`20 1 254:0 / / rw shared:1 - ext4 /dev/vda rw
21 20 0:40 / /b rw,relatime - btrfs /dev/loop0 rw,subvolid=5,subvol=/
22 20 0:40 /nats /the\040store rw,relatime - btrfs /dev/loop0 rw,subvolid=257,subvol=/nats
23 20 0:50 / /z1 rw - zfs tank/one rw
24 20 0:51 / /z2 rw - zfs tank/two rw
25 20 0:52 / /z3 rw - zfs other rw
26 25 7:1 / /z3 rw - ext4 /dev/loop1 rw
`)

test('subvolumes of one btrfs and datasets of one ZFS pool share their space', (t) => {
  let dev = 0
  t.mock.method(fs, 'statSync', () => ({ dev: dev++ }))
  t.mock.method(fs.realpathSync, 'native', (folder: string) => folder)
  for (const [one, other, isShared] of [
    ['/b/nsqd', '/b/nats', true],
    ['/b/nsqd', '/the store/jetstream', true],
    ['/z1', '/z2', true],
    ['/z1', '/z3', false],
    ['/b/nsqd', '/backup', false],
  ] as const) {
    assert.equal(
      shareSpace(one, other, () => MOUNTS),
      isShared,
      `${one} and ${other}`,
    )
    assert.equal(
      shareSpace(one, other, () => []),
      false,
    )
  }
  assert.equal(mountOf('/z3', MOUNTS)?.id, '26')
})
