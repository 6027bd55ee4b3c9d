import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Progress } from '../../src/consumer/leases/progress.ts'

void test('the first values are sent at once, and of the others only the last', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  t.mock.method(performance, 'now', () => 5_000)
  const sent: string[] = []
  const progress = new Progress((json) => void sent.push(json))
  for (let i = 1; i <= 1_000; i++) progress.report(String(i))
  assert.equal(sent.join(), '1,2,3,4,5,6,7,8')
  t.mock.timers.tick(100)
  assert.deepEqual(sent.slice(8), ['1000'])
})
