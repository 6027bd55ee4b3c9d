import assert from 'node:assert/strict'
import { test } from 'node:test'

import { murmurHash } from '../../src/base/murmur-hash.ts'

function hashOf(text: string, seed: number): string {
  const words = new Uint32Array(4)
  // Between other bytes, which must not count.
  const bytes = Buffer.from(`x${text}x`, 'latin1')
  murmurHash(bytes, 1, bytes.length - 1, seed, words)
  return Buffer.from(words.buffer).toString('hex')
}

test('hashes are those of MurmurHash3 for x86 with 128 bits', () => {
  const cases: readonly [text: string, seed: number, hash: string][] = [
    ['', 0, '00000000000000000000000000000000'],
    ['', 42, 'b62c6dafba0cc895ba0cc895ba0cc895'],
    ['a', 0, '3c9394a71bb056551bb056551bb05655'],
    ['hello, world', 42, 'fce08bef3b18948032273574d4b866ea'],
    ['The quick brown fox jumps over the lazy dog', 0, 'c383152f672ceeec6cf67b5d2c1de9e5'],
    ['defghijklmnopqrstuvwxyz{|}~\x7f\x80\x81\x82', 42, '71568cef7714c51fb2a53d15682460f1'],
  ]
  for (const [text, seed, hash] of cases) assert.equal(hashOf(text, seed), hash, text)
})
