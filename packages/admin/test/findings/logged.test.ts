import assert from 'node:assert/strict'
import { test } from 'node:test'

import { finding } from '../../src/findings/finding.ts'
import { type DaemonLine, loggedFindings } from '../../src/findings/flow/logged.ts'

const LINE = { daemon: 'a:1', level: 'error', about: '', count: 2, last_age_ms: 0, text: 'lost 7' }
const DISK = finding('DISK_FAILING', { cause: 'a:10 refuses publishes: EIO.', advice: 'none' })

const ROWS: [what: string, line: Partial<DaemonLine>, level: string | undefined][] = [
  ['an error', {}, 'warning'],
  ['an error just before a restart', { before_restart: true }, 'warning'],
  ['an error with an unknown subject', { about: 'constructor' }, 'warning'],
  ['an old error', { last_age_ms: 300_000 }, 'notice'],
  ['an old error whose cause lasts', { last_age_ms: 1e9, lasting: true }, 'warning'],
  ['a warning', { level: 'warn' }, 'notice'],
  ['a warning of refused connections', { level: 'warn', about: 'capacity' }, 'warning'],
  ['an error that a finding explains', { about: 'disk', daemon: 'a:10' }, undefined],
  ['the same error on another node', { about: 'disk' }, 'notice'],
]

for (const [what, line, level] of ROWS) {
  test(`${what} gives ${level ?? 'no finding'}`, () => {
    assert.equal(loggedFindings([{ ...LINE, ...line }], [DISK])[0]?.level, level)
  })
}

test('similar lines of several daemons are one finding, with the latest text', () => {
  const older = { ...LINE, daemon: 'b:1', last_age_ms: 9_000, text: 'lost 12' }
  assert.deepEqual(
    loggedFindings([older, LINE], []).map(({ cause }) => cause),
    ['a:1 and b:1 logged 4 errors, the last 0 s ago: lost 7'],
  )
})
