import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { after, test } from 'node:test'

import { NsqdProcess } from '@tsq/testing'

import { SmallDisk } from './small-disk.ts'

const folder = mkdtempSync(path.join(tmpdir(), 'tsq-data-path-'))
after(() => rmSync(folder, { recursive: true }))

/** Asserts that an nsqd on this data path exits with code 1 and a one-line error, and returns that line. */
async function refusal(dataPath: string): Promise<string> {
  const nsqd = new NsqdProcess({ dataPath })
  const { code } = await nsqd.ended
  assert.equal(code, 1, nsqd.output)
  const lines = nsqd.output.split('\n').filter((line) => !line.includes(' INFO: '))
  assert.equal(lines.length, 1, nsqd.output)
  assert.match(lines[0]!, /failed to instantiate nsqd - /)
  return lines[0]!
}

test('nsqd exits with a clear error if the data path is missing', async () => {
  assert.match(await refusal(path.join(folder, 'missing')), /missing does not exist$/)
})

test('nsqd exits with a clear error if the data path is a file', async () => {
  const file = path.join(folder, 'file')
  writeFileSync(file, '')
  assert.match(await refusal(file), /file is not a directory$/)
})

test('a second nsqd on a data path exits with an error that names the first', async () => {
  const first = new NsqdProcess({ dataPath: folder })
  await first.listening()
  assert.match(await refusal(folder), /is in use by another instance \(process \d+\)$/)
  await first.end('SIGKILL')
  const next = new NsqdProcess({ dataPath: folder })
  await next.listening()
  assert.deepEqual(await next.end('SIGTERM'), { code: 0, signal: null })
})

test('nsqd exits with a clear error if the data path is read-only', async (t) => {
  using disk = SmallDisk.mount(1 << 20)
  if (disk === undefined) {
    t.skip('mounting a tmpfs is not permitted: run as root on Linux')
    return
  }
  await disk.makeReadOnly()
  assert.match(await refusal(disk.path), /is not writable - .*EROFS: read-only file system/)
})
