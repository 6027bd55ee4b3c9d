import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'
import { crc32c } from '@node-rs/crc32'

import { BATCH_HEADER_BYTES, writeBatchHeader } from '../../../src/log/batch.ts'
import { writeBatches } from '../../../src/log/disk/write-batches.ts'

test('short and long batches have the same format, also after partial writes', async () => {
  const frames = fc.uint8Array({ minLength: 35, maxLength: 1_200, size: 'max' })
  await fc.assert(
    fc.property(frames, fc.nat(9), fc.integer({ min: 1, max: 700 }), (bytes, skipped, step) => {
      const chunk = { bytes: Buffer.concat([Buffer.alloc(3), bytes]) }
      const run = { firstSequence: 50, count: 1, dueMs: 0, hasHeaders: false }
      const parts: Buffer[] = []
      const writev = (_: number, buffers: Uint8Array[]) => {
        parts.push(Buffer.concat(buffers).subarray(0, step))
        return parts.at(-1)!.length
      }
      const runs = [{ ...run, chunk, start: 3, end: chunk.bytes.length }]
      writeBatches({ writev } as never, 0, runs, 1, 50 - skipped)
      const header = Buffer.alloc(BATCH_HEADER_BYTES)
      writeBatchHeader(header, 0, Buffer.from(bytes), run, skipped)
      const written = Buffer.concat(parts)
      assert.deepEqual(written, Buffer.concat([header, bytes]))
      assert.equal(written.readUInt32BE(4), crc32c(written.subarray(8)))
    }),
  )
})
