import assert from 'node:assert/strict'
import { test } from 'node:test'

import { createTestJob, type NamedJob } from '../src/index.ts'

type Jobs = { mail: { to: string }; sum: number }

test('a job for tests has what it is given, and checks delays like a real one', (t) => {
  const deadLetter = t.mock.fn()
  const job: NamedJob<Jobs> = createTestJob({ name: 'sum', data: 7, attempts: 3, deadLetter })
  const { message } = job
  assert.deepEqual(
    [job.isLastAttempt, job.signal.aborted, message.json(), message.attempts, message.publishId],
    [false, false, 7, 3, job.id],
  )
  job.deadLetter('why')
  assert.equal(deadLetter.mock.callCount(), 1)
  assert.throws(() => job.postpone(Date.now()), /it is a timestamp/)
  assert.equal(message.hasResponded, false)
  job.postpone('1h')
  assert.equal(message.hasResponded, true)
})
