import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

import { judgeAnswers, missingAnswers } from './answers.ts'
import type { Answer, AnswerRecord, Job, Run } from './record.ts'

// Times are given in seconds.
const span = (start: number, end: number) => ({ startMs: start * 1_000, endMs: end * 1_000 })
const FAULTY = { faults: [span(0, 500)] }
const RESULTS =
  'outbox delayed waiting running completed finished dead cancelled expired not_found error'.split(
    ' ',
  )

function run(start: number, end: number, outcome: Run['outcome'] = 'done', attempt = 1): Run {
  return { worker: 'w', attempt, outcome, ...span(start, end) }
}

function answer(call: Answer['call'], result: string, at = 100): Answer {
  return { library: 'go', id: 'a', call, result, ...span(at, at + 1) }
}

type Context = Partial<AnswerRecord>

function accepts(last: Answer, given: Partial<Job>, context: Context = {}): boolean {
  const job: Job = {
    id: 'a',
    key: 'k',
    kind: 'short',
    dueMs: 0,
    committedMs: 0,
    isCancelled: false,
    runs: [],
    ...given,
  }
  const answers = [...(context.answers ?? []), last]
  const violations = judgeAnswers({
    jobs: [job],
    faults: [],
    ...context,
    answers,
  })
  return !violations.some(({ atMs }) => atMs === last.endMs)
}

const delayed = { dueMs: 200_000 }
const running = { runs: [run(50, 150)] }
const done = { runs: [run(50, 51)] }
const failed = (attempt: number) => ({ runs: [run(50, 51, 'failed', attempt)] })
const after = (result: string): Context => ({ answers: [answer('cancel', result, 20)] })
const fullDisk = (at: number): Context => ({ faults: [{ ...span(at, at + 9), fillsDisk: true }] })

describe('the judge of answers', () => {
  it('accepts a duplicate only after another add, even in a fault', () => {
    assert.ok(!accepts(answer('add', 'duplicate'), {}, FAULTY))
    assert.ok(accepts(answer('add', 'duplicate'), {}, { answers: [answer('add', 'error', 20)] }))
  })

  /** What `find` may answer at 100 s. Every other result must be a violation. */
  const rows: [title: string, job: Partial<Job>, context: Context, accepted: string][] = [
    ['was rolled back', { committedMs: Infinity }, FAULTY, 'not_found error'],
    ['is delayed', delayed, {}, 'outbox delayed'],
    ['is delayed, in a fault', delayed, FAULTY, 'outbox delayed error'],
    ['is due', {}, {}, 'outbox delayed waiting'],
    ['is due, in a fault', {}, FAULTY, 'outbox delayed waiting running error'],
    ['is running', running, {}, 'outbox running'],
    ['is running, in a fault', running, FAULTY, 'outbox delayed waiting running error'],
    ['has attempts left', failed(2), {}, 'outbox delayed waiting'],
    ['has used its attempts', failed(3), {}, 'outbox delayed waiting dead'],
    ['is done', done, {}, 'completed'],
    ['was done before a fault', done, { faults: [span(90, 110)] }, 'completed error'],
    ['was done in an earlier fault', done, { faults: [span(40, 60)] }, 'completed'],
    ['was done in this fault', done, FAULTY, 'outbox delayed waiting running completed error'],
    ['was done before a full disk', done, fullDisk(70), 'completed finished not_found'],
    ['was done after a full disk', done, fullDisk(10), 'completed'],
    ['has waited through a full disk', delayed, fullDisk(70), 'outbox delayed'],
    ['was cancelled', delayed, { ...after('cancelled'), ...FAULTY }, 'cancelled error'],
    ['may have been cancelled', delayed, after('in_doubt'), 'outbox delayed cancelled'],
    ['has run after such a doubt', done, after('in_doubt'), 'completed'],
  ]
  for (const [title, job, context, accepted] of rows) {
    it(`knows the states of a job that ${title}`, () => {
      const results = RESULTS.filter((result) => accepts(answer('find', result), job, context))
      assert.equal(results.join(' '), accepted)
    })
  }

  it('finds a job that runs after its cancellation, whatever the faults', () => {
    assert.ok(accepts(answer('cancel', 'cancelled'), delayed))
    assert.ok(!accepts(answer('cancel', 'cancelled'), { runs: [run(200, 201)] }, FAULTY))
  })

  it('finds a cancellation that misses a delayed job, whatever the faults', () => {
    for (const result of ['not_waiting', 'not_found']) {
      assert.ok(!accepts(answer('cancel', result), delayed, FAULTY))
      assert.ok(accepts(answer('cancel', result), delayed, after('in_doubt')))
    }
    assert.ok(accepts(answer('cancel', 'not_waiting'), done))
    assert.ok(accepts(answer('cancel', 'finished'), done))
  })

  it('finds a job that is added twice', () => {
    const added = answer('add', 'added')
    assert.ok(accepts(added, done, { answers: [answer('add', 'error', 1)] }))
    assert.ok(!accepts(added, done, { answers: [answer('add', 'added', 1)], ...FAULTY }))
  })

  it('finds a library that has never confirmed a cancellation', () => {
    const finds = ['delayed', 'completed', 'cancelled'].map((result) => answer('find', result))
    assert.deepEqual(missingAnswers([...finds, answer('cancel', 'in_doubt')], ['go']), [
      'go cancel cancelled',
    ])
  })
})
