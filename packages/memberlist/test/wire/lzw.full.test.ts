import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { deflateLzw, inflateLzw } from '../../src/wire/layers/lzw.ts'
import { hex } from '../support/vectors.ts'

const MANY = 100_000_000

void test('empty and one-byte inputs have the expected encoding', () => {
  assert.deepEqual(deflateLzw(Buffer.alloc(0)), hex('00 03 02'))
  assert.deepEqual(deflateLzw(Buffer.from('A')), hex('00 83 04 04'))
})

void test('compression round-trips', async () => {
  const few = fc.uint8Array({ minLength: 0, maxLength: 3_000, max: 3 })
  const any = fc.uint8Array({ minLength: 0, maxLength: 3_000 })
  await fc.assert(
    fc.property(fc.oneof(few, any), fc.integer({ min: 1, max: 12 }), (bytes, times) => {
      // Long enough for the table of codes to be full several times.
      const text = Buffer.concat(Array<Uint8Array>(times).fill(bytes))
      assert.ok(inflateLzw(deflateLzw(text), text.length).equals(text))
    }),
  )
})

void test('the decoder keeps using a full table if no clear code arrives', () => {
  // 9 bits for each of the first 254 codes, then 10, 11 and 12; the encoder here never clears.
  const codes = Array.from({ length: 6_000 }, (_, i) => i % 256)
  let bits = ''
  let highest = 257
  let width = 9
  for (const code of codes) {
    bits = code.toString(2).padStart(width, '0') + bits
    if (highest < 4_095) highest++
    if (highest === 1 << width && width < 12) width++
  }
  bits = (257).toString(2).padStart(width, '0') + bits
  bits = bits.padStart(Math.ceil(bits.length / 8) * 8, '0')
  const bytes = Buffer.from((bits.match(/.{8}/g) ?? []).map((byte) => Number.parseInt(byte, 2)))
  assert.ok(inflateLzw(bytes.toReversed(), MANY).equals(Buffer.from(codes)))
})

void test('a decompression bomb stops at the limit, and truncated or invalid input throws', () => {
  const limit = 40 * 1_024 * 1_024
  const bomb = deflateLzw(Buffer.alloc(limit + 1))
  assert.ok(bomb.length < 100_000)
  assert.throws(() => inflateLzw(bomb, limit), /more than 41943040 bytes when inflated/)
  assert.throws(() => inflateLzw(bomb.subarray(0, -5), MANY), /truncated/)
  assert.throws(() => inflateLzw(hex('00 ff ff'), MANY), /invalid LZW code/)
})
