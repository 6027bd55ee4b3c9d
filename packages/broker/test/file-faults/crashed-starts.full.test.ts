import assert from 'node:assert/strict'
import { test } from 'node:test'

import { listStartCases, runStart } from './crashed-starts.ts'
import { runCases } from './failed-calls.ts'
import { LEVELS } from './workload.ts'

for (const level of LEVELS) {
  test(`a start that fails to read or sync dead letters stores none twice (--ack-after=${level})`, async () => {
    const cases = (await listStartCases(level)).filter(
      ({ site, outcome, extent }) =>
        site.includes('failing.c.dead/N.log') && outcome === 'EIO' && extent === 'that call',
    )
    assert.ok(cases.length >= 6)
    await runCases(cases, runStart)
  })
}
