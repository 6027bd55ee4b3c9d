import assert from 'node:assert/strict'
import { statfsSync } from 'node:fs'
import { test } from 'node:test'

import { volumeSpace } from '../../src/system/volume-space.ts'

const FOLDER = import.meta.dirname
const VIRTIOFS = { type: 0x65735546, bsize: 1_048_576, blocks: 1_000, bavail: 10 }

test('blocks are counted in units of frsize', () => {
  assert.deepEqual(volumeSpace(FOLDER, { ...VIRTIOFS, frsize: 512 }), {
    freeBytes: 5_120,
    totalBytes: 512_000,
  })
})

test(
  'where Node lacks frsize, that of a FUSE file system is read with stat',
  { skip: process.platform !== 'linux' && 'needs Linux' },
  () => {
    assert.equal(volumeSpace(FOLDER, VIRTIOFS)?.freeBytes, 10 * statfsSync(FOLDER).bsize)
  },
)

test('bsize is the unit of other file systems, and where stat fails', () => {
  assert.equal(volumeSpace(FOLDER, { ...VIRTIOFS, type: 0x6969 })?.freeBytes, 10 * VIRTIOFS.bsize)
  assert.equal(volumeSpace(`${FOLDER}/missing`, VIRTIOFS)?.freeBytes, 10 * VIRTIOFS.bsize)
})

test('a file system that reports zeros has no known size', () => {
  assert.equal(volumeSpace(FOLDER, { ...VIRTIOFS, blocks: 0, bavail: 0 }), undefined)
})

test('root may write to the reserved blocks of an ext4 volume that has no others', () => {
  const ext4 = { type: 0xef53, bsize: 4_096, blocks: 1_000_000, bavail: 0, bfree: 14_096 }
  assert.equal(volumeSpace(FOLDER, ext4, true)?.writableBytes, 10_000 * 4_096)
  assert.equal(volumeSpace(FOLDER, ext4, false)?.writableBytes, undefined)
})
