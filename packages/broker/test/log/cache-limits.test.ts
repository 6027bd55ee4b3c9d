// The limits of docs/reference/limits.md on the caches that follow from --tail-bytes.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ChunkPool } from '../../src/log/memory/chunk-pool.ts'

const MIB = 1024 * 1024

test('the cache for delivery by key has another --tail-bytes, at most 512 MiB', (t) => {
  const sizes = [64 * MIB, 512 * MIB, 512 * MIB + 1]
  const pools = sizes.map((bytes) => new ChunkPool(bytes))
  t.mock.method(Buffer, 'allocUnsafeSlow', () => Buffer.alloc(0))
  assert.deepEqual(
    pools.map(({ frameCache }) => frameCache.join({})),
    [64 * MIB, 512 * MIB, 512 * MIB],
  )
})

test('positions take another --tail-bytes for reads, and half of it for lookups', () => {
  const pool = new ChunkPool(64 * MIB)
  for (const [directories, limit] of [
    [pool.directories, 64 * MIB],
    [pool.lookupDirectories, 32 * MIB],
  ] as const) {
    const add = (memoryBytes: number) => directories.set({} as never, 0, { memoryBytes } as never)
    add(limit - 1)
    add(1)
    assert.equal(directories.bytes, limit)
    add(1)
    assert.equal(directories.bytes, 2)
  }
})
