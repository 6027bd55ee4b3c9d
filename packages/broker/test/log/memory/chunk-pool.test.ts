import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { type Chunk, CHUNK_BYTES, type ChunkOwner } from '../../../src/log/memory/chunk.ts'
import { ChunkPool } from '../../../src/log/memory/chunk-pool.ts'
import { idPrefix, writeMessageHeader } from '@tsq/protocol'

/** Holds chunks and allows their eviction by default. */
class TestOwner implements ChunkOwner {
  readonly chunks: Chunk[] = []
  refusesEviction = false
  readonly #pool: ChunkPool

  constructor(pool: ChunkPool) {
    this.#pool = pool
  }

  take(bytes = 1): Chunk {
    const chunk = this.#pool.acquire(bytes, 1, this)
    this.chunks.push(chunk)
    return chunk
  }

  free(chunk: Chunk): void {
    this.chunks.splice(this.chunks.indexOf(chunk), 1)
    this.#pool.free(chunk)
  }

  evict(chunk: Chunk): boolean {
    if (this.refusesEviction) return false
    this.free(chunk)
    return true
  }
}

function fill(chunk: Chunk, bodyBytes: readonly number[]): void {
  for (const bytes of bodyBytes) {
    const timestamp = { high: 0, low: 0 }
    writeMessageHeader(
      chunk.bytes,
      chunk.length,
      bytes,
      timestamp,
      idPrefix(1, 1),
      chunk.endSequence,
    )
    chunk.push(34 + bytes)
  }
}

test('a returned chunk is reused', () => {
  const pool = new ChunkPool(0)
  const owner = new TestOwner(pool)
  const first = owner.take()
  owner.free(first)
  assert.equal(owner.take(), first)
  assert.equal(pool.allocatedBytes, CHUNK_BYTES)
})

test('a borrowed chunk is reused only after it is released', () => {
  const pool = new ChunkPool(0)
  const owner = new TestOwner(pool)
  const borrowed = owner.take()
  borrowed.borrow()
  borrowed.borrow()
  owner.free(borrowed)
  assert.notEqual(owner.take(), borrowed)
  borrowed.release()
  assert.notEqual(owner.take(), borrowed)
  assert.ok(borrowed.isBorrowed())
  borrowed.release()
  assert.equal(borrowed.isBorrowed(), false)
  assert.equal(owner.take(), borrowed)
})

test('a release while the owner still holds the chunk keeps it', () => {
  const pool = new ChunkPool(0)
  const owner = new TestOwner(pool)
  const chunk = owner.take()
  chunk.borrow()
  chunk.release()
  assert.notEqual(owner.take(), chunk)
})

test("the generation changes as soon as a chunk's content is invalid", () => {
  const pool = new ChunkPool(0)
  const owner = new TestOwner(pool)
  const chunk = owner.take()
  const held = chunk.generation
  chunk.borrow()
  owner.free(chunk)
  assert.notEqual(chunk.generation, held, 'freed while borrowed')
  const borrowed = chunk.generation
  chunk.release()
  assert.notEqual(chunk.generation, borrowed, 'recycled')
  const free = chunk.generation
  owner.take()
  assert.notEqual(chunk.generation, free, 'acquired again')
})

test('the oldest chunks are evicted when the budget is used up', () => {
  const pool = new ChunkPool(4 * CHUNK_BYTES)
  const old = new TestOwner(pool)
  const recent = new TestOwner(pool)
  const oldest = old.take()
  old.take()
  recent.take()
  recent.take()
  assert.equal(pool.allocatedBytes, 4 * CHUNK_BYTES)
  assert.equal(recent.take(), oldest)
  assert.equal(old.chunks.length, 1)
  assert.equal(pool.allocatedBytes, 4 * CHUNK_BYTES)
})

test('chunks are evicted oldest first, whichever were freed in between', async () => {
  const step = fc.option(fc.nat({ max: 7 }), { freq: 2 })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 80, size: 'max' }), (steps) => {
      const pool = new ChunkPool(8 * CHUNK_BYTES)
      const owner = new TestOwner(pool)
      for (const freed of [...Array.from({ length: 8 }, () => null), ...steps]) {
        const before = [...owner.chunks]
        if (freed === null) {
          const taken = owner.take()
          if (before.length === 8) assert.equal(taken, before[0])
          assert.equal(owner.chunks.length, Math.min(before.length + 1, 8))
        } else if (freed < before.length) {
          owner.free(before[freed]!)
        }
      }
    }),
    { numRuns: 50 },
  )
})

test('the pool exceeds its budget rather than fail, and then returns to it', () => {
  const pool = new ChunkPool(4 * CHUNK_BYTES)
  const owner = new TestOwner(pool)
  owner.refusesEviction = true
  const chunks = Array.from({ length: 10 }, () => owner.take())
  assert.equal(pool.allocatedBytes, 10 * CHUNK_BYTES)
  for (const chunk of chunks) owner.free(chunk)
  assert.equal(pool.allocatedBytes, 4 * CHUNK_BYTES)
})

test('an oversized chunk has the requested size and is not pooled', () => {
  const pool = new ChunkPool(0)
  const owner = new TestOwner(pool)
  const large = owner.take(5 * CHUNK_BYTES)
  assert.equal(large.room, 5 * CHUNK_BYTES)
  assert.equal(pool.allocatedBytes, 5 * CHUNK_BYTES)
  owner.free(large)
  assert.equal(pool.allocatedBytes, 0)
  assert.equal(owner.take().bytes.length, CHUNK_BYTES)
})

test('allocatedBytes is the sum of owned, borrowed and free chunks, in any order of operations', async () => {
  const step = fc.record({
    kind: fc.constantFrom('take', 'large', 'free', 'borrow', 'release'),
    at: fc.nat({ max: 20 }),
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
      const pool = new ChunkPool(4 * CHUNK_BYTES)
      const owner = new TestOwner(pool)
      const borrowed: Chunk[] = []
      for (const { kind, at } of steps) {
        const chunk = owner.chunks[at % Math.max(owner.chunks.length, 1)]
        if (kind === 'take' || kind === 'large') {
          const taken = owner.take(kind === 'large' ? CHUNK_BYTES + 1_000 : 1)
          assert.equal(taken.count, 0)
          assert.equal(borrowed.includes(taken), false, 'a borrowed chunk was handed out')
          assert.equal(owner.chunks.filter((other) => other === taken).length, 1)
        } else if (kind === 'free' && chunk !== undefined) {
          owner.free(chunk)
        } else if (kind === 'borrow' && chunk !== undefined) {
          chunk.borrow()
          borrowed.push(chunk)
        } else if (kind === 'release' && borrowed.length > 0) {
          borrowed.splice(at % borrowed.length, 1)[0]!.release()
        }
        const inUse = new Set([...owner.chunks, ...borrowed])
        let bytes = 0
        for (const { bytes: buffer } of inUse) bytes += buffer.length
        assert.ok(pool.allocatedBytes >= bytes)
        assert.ok(pool.allocatedBytes <= Math.max(bytes + CHUNK_BYTES, 4 * CHUNK_BYTES) * 4)
      }
      for (const chunk of borrowed) chunk.release()
      while (owner.chunks.length > 0) owner.free(owner.chunks[0]!)
      assert.ok(pool.allocatedBytes <= 4 * CHUNK_BYTES)
    }),
    { numRuns: 30 },
  )
})

test('a message is found in its chunk by its sequence number', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat({ max: 40 }), { maxLength: 300, size: 'max' }), (sizes) => {
      const chunk = new ChunkPool(0).acquire(1, 1_000, { evict: () => false })
      fill(chunk, sizes)
      let offset = 0
      for (const [i, bytes] of sizes.entries()) {
        assert.equal(chunk.offsetOf(1_000 + i), offset)
        offset += 34 + bytes
      }
      assert.equal(chunk.count, sizes.length)
      assert.equal(chunk.has(1_000 + sizes.length), false)
      assert.equal(chunk.has(999), false)
    }),
    { numRuns: 30 },
  )
})

test('the next deferred message of a chunk is found', async () => {
  const sequences = fc.uniqueArray(fc.nat({ max: 80 }), { maxLength: 12 })
  await fc.assert(
    fc.property(sequences, fc.nat({ max: 80 }), (deferred, cut) => {
      const chunk = new ChunkPool(0).acquire(1, 0, { evict: () => false })
      fill(
        chunk,
        Array.from({ length: 81 }, () => 1),
      )
      const ascending = deferred.toSorted((a, b) => a - b)
      for (const sequence of ascending) chunk.pushDeferred(sequence, 5)
      for (let i = 0; i <= 81; i++) {
        assert.equal(chunk.nextDeferred(i), ascending.find((sequence) => sequence >= i) ?? 81)
      }
      chunk.cutBack(cut, chunk.offsetOf(cut))
      assert.deepEqual(
        chunk.deferredSequences,
        ascending.filter((sequence) => sequence < cut),
      )
      assert.equal(chunk.deferredDueMs.length, chunk.deferredSequences.length)
      assert.equal(chunk.count, cut)
    }),
  )
})

test('chunks that cannot be evicted do not hide those that can', () => {
  const pool = new ChunkPool(80 * CHUNK_BYTES)
  const pinning = new TestOwner(pool)
  pinning.refusesEviction = true
  const evictable = new TestOwner(pool)
  for (let i = 0; i < 70; i++) pinning.take()
  for (let i = 0; i < 200; i++) evictable.take()
  assert.ok(pool.allocatedBytes <= 82 * CHUNK_BYTES, `${pool.allocatedBytes / CHUNK_BYTES} chunks`)
})

test('free chunks are released before any is evicted for an oversized one', () => {
  const pool = new ChunkPool(64 * CHUNK_BYTES)
  const owner = new TestOwner(pool)
  for (let i = 0; i < 60; i++) owner.take()
  const kept = owner.chunks.slice(0, 10)
  for (const chunk of owner.chunks.slice(10)) owner.free(chunk)
  for (let i = 0; i < 5; i++) owner.free(owner.take(4 * CHUNK_BYTES))
  assert.deepEqual(owner.chunks, kept)
  assert.ok(pool.allocatedBytes <= 64 * CHUNK_BYTES)
})

test('a large chunk is reused for a message of about its size, and gives way to small ones', () => {
  const pool = new ChunkPool(8 * CHUNK_BYTES)
  const owner = new TestOwner(pool)
  const large = owner.take(1_000_000)
  owner.free(large)
  assert.equal(owner.take(1_000_100), large)
  owner.free(large)
  const smaller = owner.take(CHUNK_BYTES + 1)
  assert.notEqual(smaller, large)
  owner.free(smaller)
  for (let i = 0; i < 8; i++) owner.take()
  assert.deepEqual([owner.chunks.length, pool.allocatedBytes], [8, 8 * CHUNK_BYTES])
})
