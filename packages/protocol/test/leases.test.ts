import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { isFatalErrorCode } from '../src/errors.ts'
import {
  encodeLeaseToken,
  encodeRenew,
  formatToken,
  readToken,
  TOKEN_LIMIT,
} from '../src/leases.ts'

test('a token is read back as it was written', async () => {
  const token = fc.integer({ min: 0, max: TOKEN_LIMIT - 1 })
  await fc.assert(
    fc.property(token, (one) => readToken(Buffer.from(`id${formatToken(one)}`), 2) === one),
  )
})

test('only twelve lower-case hex digits are a token', () => {
  for (let byte = 0; byte < 256; byte++) {
    const source = Buffer.from(`00000${String.fromCodePoint(byte)}000000`, 'latin1')
    assert.equal(readToken(source, 0) !== -1, /[\da-f]/.test(String.fromCodePoint(byte)))
  }
  assert.equal(readToken(Buffer.from('00000000000'), 0), -1)
})

test('the frames and commands of leases have their documented bytes', () => {
  assert.equal(encodeLeaseToken(0xabc).toString('latin1'), '\0\0\0\x16\0\0\0\0LEASE 000000000abc')
  assert.equal(encodeRenew([]).toString('latin1'), 'RENEW\n\0\0\0\0')
  const [a, b] = ['a'.repeat(28), 'b'.repeat(28)]
  assert.equal(encodeRenew([a, b]).toString('latin1'), `RENEW\n\0\0\0\x38${a}${b}`)
})

test('a refused lease does not end the connection', () => {
  assert.equal(isFatalErrorCode('E_LEASE_LOST'), false)
  assert.equal(isFatalErrorCode('E_LEASE_ELSEWHERE'), false)
})
