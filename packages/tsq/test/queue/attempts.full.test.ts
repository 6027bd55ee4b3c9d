import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import type { Job } from '../../src/index.ts'
import { gate, setUp } from './set-up.ts'

const REJECTING = {
  '~standard': { version: 1, validate: () => ({ issues: [{ message: 'unknown' }] }) },
} as const

/** What a handler does after its abort, and the state of its job afterwards. */
const REACTIONS: Record<string, [(job: Job) => unknown, string]> = {
  'postpones it': [(job) => job.postpone('1h'), 'delayed'],
  returns: [() => {}, 'waiting'],
  throws: [(job) => job.signal.throwIfAborted(), 'waiting'],
  'requeues it': [(job) => job.message.requeue(60_000), 'waiting'],
  'finishes it': [(job) => job.message.finish(), 'waiting'],
  'dead-letters it': [(job) => job.deadLetter(), 'waiting'],
  continues: [() => new Promise(() => {}), 'waiting'],
}

for (const [name, [react, state]] of Object.entries(REACTIONS)) {
  test(`a job that close() aborts keeps its attempt if its handler ${name}`, async (t) => {
    const { broker, open, reports } = await setUp(t)
    const queue = open({ attempts: 1, closeTimeoutMs: 0 })
    const started = gate()
    await queue.add(0, { id: 'a' })
    const worker = queue.work(async (job) => {
      started.open()
      await once(job.signal, 'abort')
      await react(job)
    })
    await started.opened
    await worker.close()
    await broker.advance(100)
    assert.equal((await queue.find('a'))?.state, state)
    const runs: number[] = []
    queue.work(({ attempts }) => runs.push(attempts))
    await broker.advance(3_600_000)
    assert.deepEqual([runs, reports], [[1], []])
  })
}

test('a job that its handler requeues has responded, and returns while that handler runs', async (t) => {
  const queue = (await setUp(t)).open()
  const seen: boolean[] = []
  await queue.add(0)
  const handle = async ({ message, attempts }: Job): Promise<void> => {
    if (attempts === 1) message.requeue(1)
    seen.push(message.hasResponded)
    await until('the second run', () => seen.length === 2)
  }
  queue.work(handle, { concurrency: 2 })
  await until('the second run', () => seen.length === 2)
  assert.deepEqual(seen, [true, false])
})

test('a job without a handler says so, and keeps its attempt for a worker that has one', async (t) => {
  const { broker, open, reports } = await setUp(t)
  const queue = open({ attempts: 1 })
  await queue.add(0, { id: 'a', name: 'report' })
  // The older worker's schema does not know the new job either.
  open({ schema: REJECTING }).work({ welcome() {} })
  await broker.advance(10_000)
  const reason = 'this worker has no handler for a job named "report"'
  await until('the reason', async () => (await queue.find('a'))?.error === reason)
  const runs: number[] = []
  queue.work({ report: ({ attempts }) => runs.push(attempts) })
  await broker.advance(10_000)
  assert.deepEqual(
    [runs, reports],
    [[1], [`${reason}, so it passes such jobs on to other workers`]],
  )
})
