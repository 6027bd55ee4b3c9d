// The calls of a script that the Python and Go libraries have. Node makes the others.

import assert from 'node:assert/strict'

import type { Pool } from 'pg'
import { type Answer, DELAY_MS, type Script, type Step } from 'tsq/testing'

import type { Added, Caller, TestJob } from '../../libraries/driver.ts'

type NewMessage = Extract<Step, { call: 'add' }>['message']

function resultOf({ id, duplicate, status }: Added): object {
  return { id, status: status ?? (duplicate ? 'duplicate' : 'added') }
}

/** Makes the call and checks its result. Returns false if the library has no such call. */
export async function checkWithLibrary(
  caller: Caller,
  db: Pool,
  { orderBy }: Script,
  step: Step,
  expected: Answer,
): Promise<boolean> {
  const jobOf = ({ id, data, isDelayed, replace, reuseId }: NewMessage) => {
    const key = orderBy === 'key' ? data.key : undefined
    return { data, id, key, replace, reuseId, delayMs: isDelayed ? DELAY_MS : undefined }
  }
  if (step.call === 'addBulk') {
    // Which jobs of a failed bulk are stored is not specified.
    if (expected.failure !== undefined) return false
    assert.deepEqual((await caller.addBulk(step.messages.map(jobOf))).map(resultOf), expected.value)
  } else if (step.call === 'addInTransaction') {
    for (const statement of await caller.addInTransaction(jobOf(step.message)))
      await db.query(statement)
  } else if (step.call === 'add' || step.call === 'publish') {
    const { data, ...options } = jobOf(step.message)
    if (step.call === 'publish' && (options.replace ?? options.reuseId) !== undefined) return false
    const call =
      step.call === 'add'
        ? caller.add(data as unknown as TestJob, options)
        : caller.publish(Buffer.from(JSON.stringify(data)).toString('hex'), options)
    if (expected.failure !== undefined) {
      await assert.rejects(call, {
        code: expected.failure.startsWith('ID_TAKEN') ? 'ID_TAKEN' : 'TOPIC_FULL',
      })
      return true
    }
    const added = await call
    if (added !== null) assert.deepEqual(resultOf(added), expected.value)
  } else if (step.call === 'cancel') {
    assert.equal(await caller.cancel(step.id), expected.value === 'cancelled')
  } else if (step.call === 'find') {
    const found = await caller.find(step.id)
    const [job] = expected.found!
    // A failover forgets that a job without a record has completed.
    const isForgotten = job?.hasRecord === false && found?.['state'] === 'finished_or_removed'
    assert.equal(
      found?.['state'],
      isForgotten && job.state === 'finished' ? 'finished_or_removed' : job?.state,
    )
    // Without a record, nsqd may know no more of a finished job.
    if (job !== undefined && (job.outcome === undefined || job.hasRecord === true)) {
      const { data, attempts, completed } = found!
      const wanted = [job.data, job.attempts ?? 0, job.outcome === 'completed']
      assert.deepEqual([data, attempts ?? 0, completed], wanted)
    }
  } else return false
  return true
}
