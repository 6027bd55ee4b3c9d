// The calls of a script that the Python and Go libraries have. Node makes the others.

import assert from 'node:assert/strict'

import { type Answer, DELAY_MS, type Script, type Step } from 'tsq/testing'

import type { Caller, TestJob } from '../../libraries/driver.ts'

/** Makes the call and checks its result. Returns false if the library has no such call. */
export async function checkWithLibrary(
  caller: Caller,
  { orderBy }: Script,
  step: Step,
  expected: Answer,
): Promise<boolean> {
  if (step.call === 'add' || step.call === 'publish') {
    const { id, data, isDelayed, replace, reuseId } = step.message
    if (replace !== undefined || reuseId === true) return false
    const key = orderBy === 'key' ? data.key : undefined
    const options = { id, key, delayMs: isDelayed ? DELAY_MS : undefined }
    const call =
      step.call === 'add'
        ? caller.add(data as unknown as TestJob, options)
        : caller.publish(Buffer.from(JSON.stringify(data)).toString('hex'), options)
    if (expected.failure !== undefined) {
      await assert.rejects(call, { code: 'TOPIC_FULL' })
      return true
    }
    const added = await call
    if (added !== null)
      assert.deepEqual({ id, status: added.duplicate ? 'duplicate' : 'added' }, expected.value)
  } else if (step.call === 'cancel') {
    assert.equal(await caller.cancel(step.id), expected.value === 'cancelled')
  } else if (step.call === 'find') {
    const found = await caller.find(step.id)
    const [job] = expected.found!
    assert.equal(found?.['state'], job?.state)
    // Without a record, nsqd may know no more of a finished job.
    if (job !== undefined && (job.state !== 'finished' || job.hasRecord === true)) {
      const { data, attempts, completed } = found!
      const wanted = [job.data, job.attempts ?? 0, job.outcome === 'completed']
      assert.deepEqual([data, attempts ?? 0, completed], wanted)
    }
  } else return false
  return true
}
