import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { openSeekable } from '../src/backup/files.ts'

test('a backup from standard input that cannot be copied names TMPDIR', async () => {
  using folder = new TempFolder('backup')
  process.env['TMPDIR'] = process.env['TEMP'] = folder.at('missing')
  await assert.rejects(openSeekable('-'), /cannot copy the backup to .*missing \(TMPDIR\): ENOENT/)
})
