import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SteppedWrites } from '../../src/tcp/stepped-writes.ts'
import { UnsentSlices } from '../../src/tcp/unsent-slices.ts'

const KIB = 1024

function setUp() {
  const events: (string | number)[] = []
  const waiting: (() => void)[] = []
  const writes = new SteppedWrites({
    write: (pieces, written) => {
      events.push(Buffer.concat(pieces).length / KIB)
      waiting.push(written)
    },
    end: () => events.push('end'),
  })
  writes.write([Buffer.alloc(KIB), Buffer.alloc(69 * KIB)], () => events.push('first'))
  writes.write([Buffer.alloc(KIB)], () => events.push('second'))
  return { events, waiting, writes }
}

test('writes go in steps, and the connection ends after the last', () => {
  const { events, waiting, writes } = setUp()
  writes.end()
  assert.deepEqual([events, writes.bytes], [[32], 39 * KIB])
  while (waiting.length > 0) waiting.shift()!()
  assert.deepEqual([events, writes.bytes], [[32, 32, 6, 'first', 1, 'end', 'second'], 0])
})

test('closing returns each write once, and sends no more', () => {
  const { events, waiting, writes } = setUp()
  writes.close()
  waiting.shift()!()
  assert.deepEqual([events, writes.bytes], [[32, 'first', 'second'], 0])
})

test('only the large pieces within the unsent bytes are listed', () => {
  const unsent = new UnsentSlices()
  unsent.add([Buffer.alloc(1_000), Buffer.alloc(10), Buffer.alloc(2_000)])
  const lengths = (bytes: number) => unsent.within(bytes)?.map(({ length }) => length)
  assert.deepEqual(lengths(3_010), [1_000, 2_000])
  assert.deepEqual(lengths(2_110), [100, 2_000])
  assert.deepEqual(lengths(2_005), [2_000])
  assert.equal(lengths(0), undefined)
})
