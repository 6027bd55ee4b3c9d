import assert from 'node:assert/strict'
import dns from 'node:dns/promises'
import { syncBuiltinESMExports } from 'node:module'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'

import { silentLogger, withDefaults } from '@tsq/daemon'

import { nsqadminOptions } from '../src/options.ts'
import { prepare } from '../src/startup.ts'

test('the start waits 2 s for DNS, for all names together', async (t) => {
  const lookup = t.mock.method(dns, 'lookup', () => new Promise(() => {}))
  t.mock.timers.enable({ apis: ['setTimeout'] })
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.reset()
    syncBuiltinESMExports()
  })
  const options = withDefaults(nsqadminOptions, {
    lookupdHttpAddresses: ['a.invalid:4161', 'b.invalid:4161'],
  })
  let isPrepared = false
  void prepare(options, silentLogger()).then(() => (isPrepared = true))
  const states: boolean[] = []
  for (const ms of [1_999, 1]) {
    t.mock.timers.tick(ms)
    await settled()
    states.push(isPrepared)
  }
  assert.deepEqual([states, lookup.mock.callCount()], [[false, true], 2])
})
