import assert from 'node:assert/strict'
import { test } from 'node:test'

import { createLogger } from '../../src/log/logger.ts'
import { RecurringWarnings } from '../../src/log/recurring-warnings.ts'

test('a warning is repeated each minute, even after a flood of others', () => {
  const lines: string[] = []
  let nowMs = 0
  const logger = createLogger({ destination: { write: (line) => void lines.push(line) } })
  const warnings = new RecurringWarnings(logger, () => nowMs)
  warnings.warn('ignored')
  nowMs = 59_999
  warnings.warn('ignored')
  assert.equal(lines.length, 1)

  for (let i = 0; i < 200; i++) warnings.warn(`other ${i}`)
  assert.deepEqual([lines.length, warnings.isFull()], [100, true])

  nowMs = 60_000
  assert.equal(warnings.isFull(), false)
  warnings.warn('ignored')
  assert.match(lines[100]!, /ignored \(logged once a minute\)/)
})
