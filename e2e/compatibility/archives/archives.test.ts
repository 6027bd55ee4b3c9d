import assert from 'node:assert/strict'
import { spawnSync, type SpawnSyncReturns } from 'node:child_process'
import path from 'node:path'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { archiveOf, Fixture, packFixture } from './fixture.ts'
import { decodeArchive, encodeArchive } from './tar.ts'

function run(...args: readonly string[]): SpawnSyncReturns<string> {
  const main = path.join(import.meta.dirname, 'main.js')
  return spawnSync(process.execPath, [main, ...args], { encoding: 'utf8' })
}

function archiveWith(file: string): Buffer {
  return encodeArchive(new Map([[file, Buffer.from('content')]]))
}

test('an archive keeps long paths, and files that end anywhere in a block', () => {
  const sizes = [0, 1, 511, 512, 513]
  const files = new Map(sizes.map((size) => [`${'é/'.repeat(50)}${size}`, Buffer.alloc(size, 7)]))
  assert.deepEqual(decodeArchive(encodeArchive(files)), files)
})

test('a truncated archive and an unusable path are refused', () => {
  assert.throws(() => decodeArchive(archiveWith('file').subarray(0, -9)), /unexpected end/)
  assert.throws(() => decodeArchive(archiveWith('part/../../file')), /leads out of the archive/)
  assert.throws(() => archiveWith('x'.repeat(101)), /too long/)
})

test('a fixture that is unpacked and packed again has the same files, and nothing is overwritten', () => {
  using folder = new TempFolder('fixture')
  const [unpacked, archive] = [folder.at('unpacked'), folder.at('copy.tar.gz')]
  assert.equal(run('unpack', '0.5.0', unpacked).status, 0)
  packFixture(unpacked, archive)
  assert.deepEqual(new Fixture(archive).files, new Fixture(archiveOf('0.5.0')).files)
  assert.throws(() => packFixture(unpacked, archive), { code: 'EEXIST' })
  assert.match(run('unpack', '0.5.0', unpacked).stderr, /already exists/)
})

test('the command lists the fixtures, oldest first, and the files of one', () => {
  assert.match(run('list').stdout, /^314bde86: log\n.*\n0\.5\.0: backup /s)
  assert.match(run('list', '0.5.0').stdout, /^\d+\tleases\/tokens\.json$/m)
  const { status, stderr } = run('list', '0.0.1')
  assert.equal(status, 2)
  assert.match(stderr, /unknown fixture "0\.0\.1"; choose one of 314bde86/)
})
