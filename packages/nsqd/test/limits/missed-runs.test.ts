import assert from 'node:assert/strict'
import { test } from 'node:test'

import { parseDefinition } from '../../src/schedules/definition.ts'
import { planDue } from '../../src/schedules/plan.ts'

const HOUR_MS = 3_600_000
const FIRST_MS = Date.parse('2027-01-01')

for (const [given, limit] of [
  [{}, 100],
  [{ max_missed: 1_000 }, 1_000],
] as const) {
  test(`missed=all with ${JSON.stringify(given)} publishes the last ${limit} missed runs`, () => {
    const fields = { topic: 't', body: 'x', every: '1h', missed: 'all', ...given }
    const definition = parseDefinition(fields, 100, FIRST_MS)
    const planAfter = (runs: number) => {
      const { dueMs, skipped } = planDue(definition, FIRST_MS, 0, FIRST_MS + (runs - 1) * HOUR_MS)
      return [dueMs, skipped]
    }
    assert.deepEqual(planAfter(limit), [FIRST_MS, undefined])
    assert.deepEqual(planAfter(limit + 1), [FIRST_MS + HOUR_MS, [FIRST_MS, FIRST_MS]])
  })
}
