import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, statSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { commandOf, MANIFEST_FILE, packArchive } from '../../src/archive/archive.ts'
import { tarGzOf } from '../../src/archive/tar.ts'

test('tar reads names and sizes on both sides of each limit', () => {
  using folder = new TempFolder('tar')
  const files = [0, 1, 511, 512, 513].map((bytes, i) => ({
    name: `${'d'.repeat(i * 24 + 1)}/é ${'f'.repeat(i === 0 ? 95 : 97)}`,
    content: Buffer.alloc(bytes, i),
    isExecutable: i % 2 === 0,
  }))
  execFileSync('tar', ['-xzf', '-'], { cwd: folder.path, input: tarGzOf(files) })
  for (const { name, content, isExecutable } of files) {
    assert.deepEqual(readFileSync(folder.at(name)), content)
    assert.equal((statSync(folder.at(name)).mode & 0o100) !== 0, isExecutable)
  }
  assert.throws(() => tarGzOf([{ ...files[0]!, name: `d/${'f'.repeat(101)}` }]), /too long/)
})

test("an archive is packed to the same bytes, with an added nats-server but none of the user's files", () => {
  using folder = new TempFolder('archive')
  for (const name of ['bin', 'lib']) mkdirSync(folder.at(name))
  for (const name of ['bin/tsq', 'bin/nats-server']) writeFileSync(folder.at(name), name)
  writeFileSync(folder.at(MANIFEST_FILE), JSON.stringify({ name: 'tsq-1', files: ['bin/tsq'] }))
  const packed = packArchive(folder.path)
  const listing = execFileSync('tar', ['-tzf', '-'], { input: packed, encoding: 'utf8' })
  const names = ['', 'bin/', 'bin/nats-server', 'bin/tsq', 'lib/', MANIFEST_FILE]
  assert.equal(listing, names.map((name) => `tsq-1/${name}\n`).join(''))
  writeFileSync(folder.at('bin/ca.key'), 'secret')
  utimesSync(folder.at('bin/tsq'), 1, 1)
  assert.deepEqual(packArchive(folder.path), packed)
})

test('tsq is called by its name only if the PATH leads to this archive', () => {
  using folder = new TempFolder('archive')
  for (const name of ['my tsq/bin', 'linked', 'other'])
    mkdirSync(folder.at(name), { recursive: true })
  for (const name of ['my tsq/bin/tsq', 'other/tsq']) writeFileSync(folder.at(name), '')
  const own = folder.at('my tsq/bin/tsq')
  symlinkSync(own, folder.at('linked/tsq'))
  const withPath = (...names: string[]) =>
    commandOf(folder.at('my tsq'), names.map((name) => folder.at(name)).join(':'))
  assert.equal(withPath('linked', 'other'), 'tsq')
  assert.equal(withPath('other', 'linked'), `'${own}'`)
})

test('the files have the time of the build, and the folders a mode of their own', () => {
  using folder = new TempFolder('archive')
  mkdirSync(folder.at('lib'))
  const manifest = { name: 'tsq-1', builtSeconds: 1_700_000_000, files: [] }
  writeFileSync(folder.at(MANIFEST_FILE), JSON.stringify(manifest))
  const input = packArchive(folder.path)
  // Root gets -p by default.
  execFileSync('sh', ['-c', 'umask 077 && tar -xzpf -'], { cwd: folder.path, input })
  for (const name of ['tsq-1', 'tsq-1/lib'])
    assert.equal(statSync(folder.at(name)).mode & 0o777, 0o755)
  assert.equal(statSync(folder.at(`tsq-1/${MANIFEST_FILE}`)).mtimeMs, 1_700_000_000_000)
})
