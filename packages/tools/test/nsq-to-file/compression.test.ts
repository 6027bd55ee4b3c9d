import assert from 'node:assert/strict'
import { test } from 'node:test'
import zlib from 'node:zlib'

import { compress, compressNow } from '../../src/nsq-to-file/compression.ts'

const pieces = [Buffer.from('one\ntwo\n'), Buffer.alloc(0), Buffer.from('three\n'.repeat(10_000))]
const whole = Buffer.concat(pieces)

test('concatenated gzip pieces form one valid file', async () => {
  for (const level of [1, 6, 9]) {
    const members = await Promise.all(pieces.map((piece) => compress(piece, 'gzip', level)))
    assert.ok(zlib.gunzipSync(Buffer.concat(members)).equals(whole))
    const atOnce = pieces.map((piece) => compressNow(piece, 'gzip', level))
    assert.ok(Buffer.concat(atOnce).equals(Buffer.concat(members)))
  }
})

test('zstd pieces are valid', async () => {
  const expand = zlib.zstdDecompressSync
  for (const piece of pieces) {
    assert.ok(expand(await compress(piece, 'zstd', 6)).equals(piece))
    assert.ok(expand(compressNow(piece, 'zstd', 6)).equals(piece))
  }
})
