import assert from 'node:assert/strict'
import { test } from 'node:test'

import { RecentWarnings } from '@tsq/daemon'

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

const isOngoing = ({ lines }: RecentWarnings): boolean =>
  loggedFindings(
    lines.map((line) => ({ ...line, daemon: 'a:1' })),
    [],
  ).some((one) => one.isOngoing)

for (const intervalMs of [5_000, 60_000, 900_000]) {
  test(`a warning every ${intervalMs} ms is ongoing from the third, until it has stopped`, () => {
    let nowMs = 0
    const recent = new RecentWarnings(() => nowMs)
    for (let i = 1; i <= 8; i++) {
      for (const topic of [1, 2, 3]) recent.add('warn', `push of topic ${topic} failed`)
      nowMs += intervalMs
      assert.equal(isOngoing(recent), i >= 3)
    }
    nowMs += 2 * intervalMs
    assert.equal(isOngoing(recent), false)
  })
}

for (const isCrash of [true, false]) {
  test(`${isCrash ? 'crashes add up' : 'a warning at each start does not add up'} across restarts`, () => {
    let nowMs = 0
    const now = () => nowMs
    let recent = new RecentWarnings(now)
    for (let i = 1; i <= 6; i++) {
      const saved = recent.lines
      recent = new RecentWarnings(now)
      recent.add('warn', 'at the start', isCrash ? { about: 'crash' } : {})
      for (const line of saved) recent.restore(line)
      nowMs += 30_000
      assert.equal(isOngoing(recent), isCrash && i >= 3)
    }
    nowMs += 300_000
    assert.equal(isOngoing(recent), false)
  })
}

test('one crash of each node is not ongoing', () => {
  const lines = ['a:1', 'b:1', 'c:1'].map((daemon) => ({ ...LINE, daemon, about: 'crash' }))
  assert.equal(loggedFindings(lines, [])[0]!.isOngoing, undefined)
})
