import assert from 'node:assert/strict'
import fs, { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { promisify } from 'node:util'

import { doAll } from '@tsq/broker'
import { TempFolder, until } from '@tsq/testing'
import { freshFiles, ManualBroker } from '@tsq/broker/testing'

import { DiskSpace } from '../../src/stats/disk-space.ts'
import { NodeFiles } from '../../src/system/node-files.ts'
import { PinnedVolume } from '../../src/system/pinned-volume.ts'

/** These take a descriptor, or neither change a file nor read one. */
type Unguarded =
  | 'close'
  | 'closeLater'
  | 'identify'
  | 'read'
  | 'readLater'
  | 'size'
  | 'sizeAt'
  | 'space'
  | 'sync'
  | 'syncFolder'
  | 'syncFolderLater'
  | 'syncLater'
  | 'truncate'
  | 'writev'
  | 'writevAt'

const NEW = Buffer.from('new')

test('no file is read or changed while the data path is on another volume', async () => {
  using folder = new TempFolder('uncovered')
  const file = folder.at('a')
  writeFileSync(file, 'old')
  let identity = { dev: 1, ino: 2 }
  const files = new NodeFiles(new PinnedVolume(folder.path, () => identity))
  // A new method does not compile until it is listed here or above.
  const calls: Record<Exclude<keyof NodeFiles, Unguarded | 'removeFolderLater'>, () => unknown> = {
    makeFolder: () => files.makeFolder(folder.at('b')),
    list: () => files.list(folder.path),
    open: () => files.open(folder.at('b'), 'append'),
    readWhole: () => files.readWhole(file),
    replace: () => files.replace(file, NEW, false),
    replaceInSteps: () => doAll(files.replaceInSteps(file, [NEW], false)),
    rename: () => files.rename(file, folder.at('b')),
    remove: () => files.remove(file),
    removeLater: () => promisify(files.removeLater.bind(files))(file),
    removeFolder: () => files.removeFolder(folder.path),
  }
  identity = { dev: 3, ino: 4 }
  files.removeFolderLater(folder.path)
  for (const [name, call] of Object.entries(calls))
    await assert.rejects(async () => call(), { code: 'ESTALE' }, name)
  assert.deepEqual(readdirSync(folder.path), ['a'])
  assert.equal(readFileSync(file, 'latin1'), 'old')

  identity = { dev: 1, ino: 2 }
  files.replace(file, NEW, false)
  assert.equal(readFileSync(file, 'latin1'), 'new')
})

for (const [what, dev, ino, lockedNs, mountIds, isSame] of [
  ['the volume under a new device number', 5, 2, 1n, ['new'], true],
  ['the folder under a new inode number', 1, 6, 1n, ['old'], true],
  ['another ext4 over the volume', 5, 2, 2n, ['old', 'new'], false],
  ['another ext4 in place of the volume', 5, 2, 2n, ['new'], false],
  ['a snapshot over the volume', 5, 2, 1n, ['old', 'new'], false],
  ['a copy on the same volume', 1, 6, 2n, ['old'], false],
] as const) {
  test(`${what} is ${isSame ? 'accepted' : 'refused'}`, (t) => {
    const now = { dev: 1, ino: 2, lockedNs: 1n, mountIds: ['old'] }
    t.mock.method(fs, 'statSync', () => ({ ...now, birthtimeNs: now.lockedNs }))
    const volume = new PinnedVolume('/', undefined, () =>
      now.mountIds.map((id) => ({ id, point: '/', pool: id })),
    )
    Object.assign(now, { dev, ino, lockedNs, mountIds })
    assert.equal(volume.findMove() === undefined, isSame)
  })
}

test('the measuring of free space reports a data path that leads elsewhere or nowhere', async () => {
  using folder = new TempFolder('moved')
  const own = { dev: 1, ino: 2 }
  for (const moved of [{ dev: 3, ino: 4 }, undefined]) {
    let identity: typeof moved = own
    const volume = new PinnedVolume(folder.path, () => identity)
    assert.equal(volume.findMove(), undefined)
    identity = moved
    const disk = new DiskSpace(folder.path)
    const broker = new ManualBroker(freshFiles())
    disk.watch(volume, broker)
    await until('the report', () => broker.notes.length > 0)
    disk.close()
    assert.match(broker.notes.join(), /ESTALE.*unmount/)
    assert.match(broker.refusal?.message ?? '', /^ESTALE/)
    assert.throws(() => volume.check(), { code: 'ESTALE' })
    identity = own
    volume.check()
    assert.equal(volume.findMove(), undefined)
  }
})
