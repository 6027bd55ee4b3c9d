import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Values } from '../../src/declare/merge.ts'
import { versionOf, withVersion, withVersionsByName } from '../../src/declare/versions.ts'

function versionsIn(declared: Values): number[] {
  const converted = withVersionsByName(declared, { max_delay: '1d' })
  return ['retry', 'max_delay', 'schedules', 'rate'].map((name) => versionOf(converted, name))
}

test('a version that nsqd 0.5.0 has recorded counts for the values that were declared by then', () => {
  const stored = { version: 7, retry: 'off', 'schedule:a': 'x' }
  assert.deepEqual(versionsIn(stored), [7, 7, 7, 0])
  const converted = withVersionsByName(stored, { max_delay: '1d' })
  const later: Values = { ...withVersion(converted, ['rate', 'retry'], 3), rate: 10 }
  assert.deepEqual(versionsIn(later), [7, 7, 7, 3])
  // In a mixed cluster, 0.5.0 still finds its key, and may raise it.
  assert.equal(later['version'], 7)
  assert.deepEqual(versionsIn({ ...later, version: 8 }), [8, 8, 8, 8])
})
