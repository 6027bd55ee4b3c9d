import assert from 'node:assert/strict'
import fs, { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'

import { nodeError, TempFolder } from '@tsq/testing'

import { NodeFiles } from '../../src/system/node-files.ts'

test('a large file is replaced only at the last step', () => {
  using folder = new TempFolder('files')
  const file = folder.at('a.channel')
  const files = new NodeFiles()
  files.replace(file, Buffer.from('old'), false)
  const parts = [Buffer.alloc(2_000_000, 'a'), Buffer.alloc(0), Buffer.alloc(700_000, 'b')]
  const steps = files.replaceInSteps(file, parts, true)
  let pauses = 0
  for (; steps.next().done !== true; pauses++) {
    assert.equal(readFileSync(file, 'latin1'), 'old')
  }
  assert.ok(pauses >= 4, `${pauses} pauses`)
  assert.ok(readFileSync(file).equals(Buffer.concat(parts)))
  assert.deepEqual(readdirSync(folder.path), ['a.channel'])
})

test('a file that is open for updating is written in place, and never created', () => {
  using folder = new TempFolder('files')
  const file = folder.at('a.log')
  const files = new NodeFiles()
  assert.throws(() => files.open(file, 'update'), { code: 'ENOENT' })
  files.replace(file, Buffer.from('........'), false)
  const descriptor = files.open(file, 'update')
  assert.equal(files.writevAt(descriptor, [Buffer.from('ab')], 2), 2)
  assert.equal(files.writevAt(descriptor, [Buffer.from('cd'), Buffer.from('ef')], 6), 4)
  files.close(descriptor)
  assert.equal(readFileSync(file, 'latin1'), '..ab..cdef')
})

test('an abandoned replacement leaves the old content and no temporary file', () => {
  using folder = new TempFolder('files')
  const file = folder.at('a.channel')
  const files = new NodeFiles()
  files.replace(file, Buffer.from('old'), false)
  const steps = files.replaceInSteps(file, [Buffer.alloc(2_000_000)], false)
  assert.equal(steps.next().done, false)
  // Another one may be made meanwhile.
  files.replace(file, Buffer.from('new'), false)
  steps.return()
  assert.equal(readFileSync(file, 'latin1'), 'new')
  assert.deepEqual(readdirSync(folder.path), ['a.channel'])
})

test('a quota is reported as EDQUOT, whatever Node calls it', (t) => {
  using folder = new TempFolder('quota')
  const files = new NodeFiles()
  for (const call of ['open', 'write', 'writev', 'ftruncate', 'rename', 'fdatasync'] as const) {
    t.mock.method(fs, `${call}Sync`, () => {
      throw nodeError('EDQUOT', call)
    })
  }
  t.mock.method(fs, 'mkdirSync', (at: string, options?: { recursive: boolean }) => {
    if (at !== folder.path) throw nodeError(options?.recursive ? 'ENOENT' : 'EDQUOT', 'mkdir', at)
  })
  const [file, byte] = [folder.at('a'), Buffer.alloc(1)]
  const calls: (() => unknown)[] = [
    () => files.makeFolder(folder.at('a/b')),
    () => files.open(file, 'append'),
    () => files.writev(-1, [byte]),
    () => files.writevAt(-1, [byte, byte], 0),
    () => files.truncate(-1, 0),
    () => files.sync(-1),
    () => files.rename(file, file),
    () => files.replace(file, byte, false),
  ]
  for (const call of calls) assert.throws(call, { code: 'EDQUOT', message: /^EDQUOT: disk quota/ })
})

test('an open file has a size at its name until it is replaced or removed', (t) => {
  using folder = new TempFolder('files')
  const [file, files] = [folder.at('a.log'), new NodeFiles()]
  const descriptor = files.open(file, 'append')
  t.after(() => files.close(descriptor))
  files.writev(descriptor, [Buffer.from('abc')])
  assert.equal(files.sizeAt(file, descriptor), 3)
  files.replace(file, Buffer.from('abc'), false)
  assert.equal(files.sizeAt(file, descriptor), undefined)
  files.remove(file)
  assert.equal(files.sizeAt(file, descriptor), undefined)
})
