import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withHeaders } from '@tsq/protocol'

import { checkNumbered } from '../../src/session/ext-message.ts'

test('a numbered batch takes no job with children, which it would store as one message', () => {
  const body = Buffer.from('{"body":"0","children":[{"body":"1"}]}')
  const family = withHeaders(Buffer.from('{"##with_children":"true"}'), body)
  assert.throws(() => checkNumbered(family, 0), /may not have children/)
  checkNumbered(withHeaders(Buffer.from('{"name":"merge"}'), body), 0)
})
