import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { promisify } from 'node:util'

import { doAll } from '@tsq/broker'
import { TempFolder } from '@tsq/testing'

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
  let identity = { dev: 1n, ino: 2n }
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
  identity = { dev: 3n, ino: 4n }
  files.removeFolderLater(folder.path)
  for (const [name, call] of Object.entries(calls))
    await assert.rejects(async () => call(), { code: 'ESTALE' }, name)
  assert.deepEqual(readdirSync(folder.path), ['a'])
  assert.equal(readFileSync(file, 'latin1'), 'old')

  identity = { dev: 1n, ino: 2n }
  files.replace(file, NEW, false)
  assert.equal(readFileSync(file, 'latin1'), 'new')
})

test('a new device number alone, or a new inode number alone, is the same volume', () => {
  let identity = { dev: 1n, ino: 2n }
  const volume = new PinnedVolume('/data', () => identity)
  for (identity of [
    { dev: 5n, ino: 2n },
    { dev: 5n, ino: 6n },
  ])
    volume.check()
  identity = { dev: 1n, ino: 7n }
  assert.throws(() => volume.check(), /ESTALE: [/]data is no longer on the volume/)
})
