import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SuppliedLogins } from '../../../src/replay/http/supplied-logins.ts'

test('a Basic login has the password of its account, in any order of the keys', () => {
  for (const secrets of [
    { password: 'right', pin: '1234' },
    { password: 'right', old_password: 'wrong' },
    { pwd: 'right', pin: '1234' },
    { pin: 'right' },
  ]) {
    const entries = Object.entries({ username: 'anna', ...secrets })
    for (const account of [entries, entries.toReversed()])
      assert.deepEqual(new SuppliedLogins([new Map(account)]).encoded, [btoa('anna:right')])
  }
})
