import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { counting, withFileSize } from '../src/backup/file-size.ts'
import { openSeekable } from '../src/backup/files.ts'

test('a backup from standard input that cannot be copied names TMPDIR', async () => {
  using folder = new TempFolder('backup')
  process.env['TMPDIR'] = process.env['TEMP'] = folder.at('missing')
  await assert.rejects(openSeekable('-'), /cannot copy the backup to .*missing \(TMPDIR\): ENOENT/)
})

test("a cluster's backup reports the size of its file, and explains a large difference", async () => {
  const MIB = 1024 * 1024
  let fileBytes = 0
  let passedBytes = 0
  const source = Readable.from([Buffer.alloc(MIB), Buffer.alloc(4 * MIB)])
  for await (const { length } of counting(source, (bytes) => (fileBytes += bytes)))
    passedBytes += length
  const notes: string[] = []
  for (const bytes of [4 * MIB, MIB])
    assert.equal(withFileSize({ bytes }, fileBytes, (note) => notes.push(note)).bytes, passedBytes)
  assert.equal(notes.length, 1)
  assert.match(notes[0]!, /^messages take 1(\.0)? MiB/)
})
