import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { after, test } from 'node:test'

import { NodeFiles } from '../../src/system/node-files.ts'
import { ReplicaFiles } from '../../src/system/replica-files.ts'

const folder = mkdtempSync(path.join(tmpdir(), 'tsq-replica-files-'))
after(() => rmSync(folder, { recursive: true }))

test('a store folder counts only if it is on this machine', () => {
  const files = new ReplicaFiles(folder)
  assert.equal(files.volumeOf(folder)?.isShared, true)
  assert.equal(files.volumeOf(path.join(folder, 'jetstream')), undefined)
  assert.equal(files.volumeOf('.'), undefined)
})

test('a restore leaves half of the reserve to NATS', (t) => {
  const space = { freeBytes: 10_000, totalBytes: 20_000 }
  t.mock.method(NodeFiles.prototype, 'space', () => space)
  const files = new ReplicaFiles(folder)
  files.leaveFree(8_000)
  const descriptor = files.open(path.join(folder, 'segment'), 'append')
  t.after(() => files.close(descriptor))
  const fill = (): void => {
    while (space.freeBytes > 0) space.freeBytes -= files.writev(descriptor, [Buffer.alloc(100)])
  }
  assert.throws(fill, { code: 'ENOSPC' })
  assert.equal(space.freeBytes, 4_000)
})
