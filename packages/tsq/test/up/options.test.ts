import assert from 'node:assert/strict'
import { test } from 'node:test'

import { natsPorts } from '../../src/up/options.ts'

test('NATS moves only where it would take the ports of feeds', () => {
  assert.deepEqual(natsPorts(0, 4100), { tcp: 4183, route: 4184, http: 4182 })
  assert.deepEqual(natsPorts(1, 4100), { tcp: 4280, route: 4281, http: 4282 })
})
