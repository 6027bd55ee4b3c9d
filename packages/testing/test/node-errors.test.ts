// `e2e/volumes/record-errors.ts` writes the table that these tests read.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

import { errorCodeOf, isFromSync, isFull, named } from '@tsq/protocol/system-errors'

import { nodeError } from '../src/file-faults/node-errors.ts'
import { REPOSITORY } from '../src/paths.ts'

const CAUSES: Readonly<Record<string, string>> = {
  'full ext4': 'ENOSPC',
  'full XFS': 'ENOSPC',
  'ext4 without inodes': 'ENOSPC',
  'XFS on a full thin pool': 'ENOSPC',
  'btrfs over its quota': 'EDQUOT',
  'ext4 that is read-only after an error': 'EROFS',
  'shut-down ext4': 'EIO',
  'shut-down XFS': 'EIO',
}
const ON_LINUX = { skip: process.platform !== 'linux' && "the error numbers are Linux's" }

/** Omits the rows in which a recursive call has replaced the cause by an error of its own. */
function recorded(): { cause: string; call: string; error: NodeJS.ErrnoException }[] {
  const table = readFileSync(`${REPOSITORY}/packages/testing/test/recorded-errors.tsv`, 'utf8')
  const rows = table.trim().split('\n').slice(1)
  assert.ok(rows.length > 50)
  return rows.flatMap((row) => {
    const [volume = '', call = '', code = '', errno, syscall = '', message] = row.split('\t')
    if (call.endsWith('recursive') && ['ENOENT', 'EISDIR'].includes(code)) return []
    const error = Object.assign(new Error(message), { errno: Number(errno), code, syscall })
    return [{ cause: CAUSES[volume]!, call, error }]
  })
}

test('the doubles throw what Node throws on a real volume', ON_LINUX, () => {
  for (const { cause, call, error } of recorded()) {
    // `rmSync` is not a system call, and has errors of its own kind.
    if (error.syscall === 'rm') continue
    const paths = Array.from(error.message.matchAll(/'(\w+)'/g), ([, name]) => name!)
    const syscall = call === 'writevSync' ? 'writev' : error.syscall!
    assert.deepEqual(nodeError(cause, syscall, ...paths), error)
  }
})

test('every recorded error is classified and named by its cause', ON_LINUX, () => {
  for (const { cause, call, error } of recorded()) {
    assert.equal(errorCodeOf(error), cause, error.message)
    assert.equal(isFull(error), cause === 'ENOSPC' || cause === 'EDQUOT')
    assert.equal(isFromSync(error), /^f(?:data)?sync/.test(call))
    assert.equal(named(error).code, cause)
    assert.match(error.message, new RegExp(`^${cause}: [a-z/ -]+, ${error.syscall}`))
  }
})

test('a stale handle is named too, and anything else stays as it is', () => {
  const stale = nodeError('ESTALE', 'open', 'a')
  assert.equal(named(stale).message, "ESTALE: stale file handle, open 'a'")
  assert.deepEqual(named(new Error('other')), new Error('other'))
  assert.equal(named(null), null)
})
