import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withOptionNames } from '../src/arguments/option-names.ts'

const REFUSED = 'Get "http://127.0.0.1:4161/nodes": ECONNREFUSED'

test('a failure at the default address names the option connection, unless it was given', () => {
  const { message } = withOptionNames(new Error(REFUSED), { connection: undefined })
  assert.match(message, /ECONNREFUSED \(see the option connection: .*'127.0.0.1:4151'\)$/)
  const given = { connection: '127.0.0.1:4161' }
  assert.equal(withOptionNames(new Error(REFUSED), given).message, REFUSED)
  assert.equal(withOptionNames(new Error('AUTH_FAILED'), {}).message, 'AUTH_FAILED')
})
