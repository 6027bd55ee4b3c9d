import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TopologyError } from '../../src/apply/topology.ts'

function lastLines(count: number): string[] {
  const problems = Array.from({ length: count }, (_, i) => `p${i + 1}`)
  return new TopologyError('invalid', problems).message.split('\n  ').slice(-2)
}

test('an error lists 100 problems', () => {
  assert.deepEqual(lastLines(100), ['p99', 'p100'])
  assert.deepEqual(lastLines(101), ['p100', 'and 1 more'])
})
