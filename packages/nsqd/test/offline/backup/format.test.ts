import assert from 'node:assert/strict'
import { test } from 'node:test'

import { BackupReader } from '@tsq/cluster'
import * as fc from '@tsq/testing/fast-check'

import { encodeBackup, readManifest } from '../../../src/offline/backup/format.ts'
import { verifyBackup } from '../../../src/index.ts'
import { collect, sourceOf } from './support.ts'

const createdAt = '2026-01-01T00:00:00.000Z'
const REFUSED = { name: 'BackupError' }

function encoded(
  contents: readonly Buffer[],
  pathOf = (i: number): string => `topics/t/${i}.log`,
): Promise<Buffer> {
  const files = contents.map(({ length }, i) => ({ path: pathOf(i), bytes: length }))
  return collect(encodeBackup({ createdAt, files }, sourceOf(...contents)))
}

void test('files round-trip, however the backup is split into chunks', async () => {
  const files = fc.array(fc.uint8Array().map((bytes) => Buffer.from(bytes)))
  await fc.assert(
    fc.property(files, fc.nat(), async (contents, cut) => {
      const bytes = await encoded(contents)
      const at = cut % bytes.length
      const reader = new BackupReader(sourceOf(bytes.subarray(0, at), bytes.subarray(at)))
      const read = []
      for (const file of (await readManifest(reader)).files)
        read.push(await collect(reader.content(file.bytes)))
      await reader.end()
      assert.deepEqual(read, contents)
    }),
  )
})

void test('a flipped bit in any byte, any truncation and trailing data are refused', async () => {
  const bytes = await encoded([Buffer.from('one'), Buffer.alloc(0), Buffer.from('two')])
  assert.equal((await verifyBackup(sourceOf(bytes))).bytes, 6)
  for (let at = 0; at < bytes.length; at++) {
    const flipped = Buffer.from(bytes)
    flipped[at]! ^= 1 << (at % 8)
    await assert.rejects(verifyBackup(sourceOf(flipped)), REFUSED)
    await assert.rejects(verifyBackup(sourceOf(bytes.subarray(0, at))), REFUSED)
  }
  await assert.rejects(verifyBackup(sourceOf(bytes, Buffer.from('\n'))), /data after its end/)
})

void test('a path outside the topics is refused', async () => {
  for (const path of [
    '../x',
    '/topics/x',
    'topics/../x',
    'topics/..',
    'topics//x',
    'topics/a\\b',
    'x/y',
  ]) {
    await assert.rejects(
      encoded([Buffer.alloc(1)], () => path),
      /invalid file in the backup/,
    )
  }
})
