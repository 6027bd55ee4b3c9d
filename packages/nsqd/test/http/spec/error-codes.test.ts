import assert from 'node:assert/strict'
import { test } from 'node:test'

import { canRetryHelp, isNodeErrorCode } from '@tsq/daemon/error-codes'

import { ENDPOINTS } from '../../../src/http/spec/endpoints.ts'
import { invalidArg, missingArg } from '../../../src/http/spec/parameter.ts'

test('the codes of every parameter are declared, and final', () => {
  const names = [...ENDPOINTS.values()].flatMap(({ required, optional }) =>
    Object.keys({ ...required, ...optional }),
  )
  assert.ok(names.includes('max_pause'))
  for (const name of names) {
    for (const { message: code } of [invalidArg(name, 'valid'), missingArg(name)]) {
      assert.ok(isNodeErrorCode(code), code)
      assert.equal(canRetryHelp(code), false, code)
    }
  }
})

test('every documented code is declared, and a retry can help if its status is 429 or 5xx', () => {
  for (const [route, { errors = {} }] of ENDPOINTS) {
    for (const [status, codes] of Object.entries(errors)) {
      // The probes respond with prose that begins with NOK.
      for (const code of codes.split(' ').filter((one) => one !== 'NOK')) {
        assert.ok(isNodeErrorCode(code), `${route}: ${code}`)
        if (status === '429' || Number(status) >= 500)
          assert.ok(canRetryHelp(code), `${route}: ${code}`)
      }
    }
  }
})
