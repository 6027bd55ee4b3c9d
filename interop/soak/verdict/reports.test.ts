import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Fault } from './record.ts'
import { expectedAnswer, judgeReports, missingReports, type Report } from './reports.ts'

const FAULT = { startMs: 0, endMs: 50_000 }
const run = (startMs: number, part = 'own', messageId = 'm') => ({ part, messageId, startMs })

function report(kind: Report['kind'], others: Partial<Report> = {}): Report {
  const answer = expectedAnswer({ id: 'r', kind })
  return { id: 'r', kind, startMs: 0, endMs: 9_000, runs: [run(1)], answer, ...others }
}

const kinds = (one: Report, ...faults: Fault[]) =>
  judgeReports([one], faults).map(({ kind }) => kind)

test('a report needs the right answer, and only a full disk excuses a missing record', () => {
  assert.deepEqual(kinds(report('result')), [])
  const { answer: _, ...unanswered } = report('result')
  assert.deepEqual(kinds(unanswered), ['loss'])
  const partial = report('family', { answer: 'r/0,lost,r/2' })
  assert.deepEqual(kinds(partial, FAULT), ['answer'])
  assert.deepEqual(kinds(partial, { ...FAULT, fillsDisk: true }), [])
  const early = report('family', { answer: 'r/0,waiting,r/2' })
  assert.deepEqual(kinds(early, { ...FAULT, fillsDisk: true }), ['answer'])
})

test('a fault excuses a second run, but no second message', () => {
  const twice = report('result', { runs: [run(1), run(2)] })
  assert.deepEqual([kinds(twice), kinds(twice, FAULT)], [['repeat'], []])
  const stored = report('result', { runs: [run(1), run(2, 'own', 'n')] })
  assert.deepEqual(kinds(stored, FAULT), ['repeat'])
})

test('no fault excuses a run of a stopped job, or of a removed schedule', () => {
  const stopped = report('stopped', { stoppedMs: 10, runs: [run(1), run(8_000)] })
  assert.deepEqual(kinds(stopped, FAULT), ['undone'])
  const late = report('schedule', { stoppedMs: 10, runs: [run(8_000, '5')] })
  assert.deepEqual(kinds(late), [])
  assert.deepEqual(kinds({ ...late, runs: [run(8_000, '7000')] }, FAULT), ['undone'])
})

test('a run must have had each kind of report', () => {
  const reports = [report('result'), report('family', { answer: 'not_found' }), report('stopped')]
  assert.deepEqual(missingReports(reports), ['family', 'schedule'])
})
