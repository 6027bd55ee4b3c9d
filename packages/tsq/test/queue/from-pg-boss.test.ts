// The policies of docs/guides/migrate/from-pg-boss.md. The expected jobs are those that pg-boss 12 runs.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import type { Queue, QueueOptions } from '../../src/index.ts'
import { gate, setUp } from './set-up.ts'

interface Translation {
  readonly options?: QueueOptions
  readonly send: (queue: Queue, version: number) => Promise<unknown>
  readonly runs: readonly number[]
}

const POLICIES: Record<string, Translation> = {
  standard: { send: (queue, version) => queue.add(version), runs: [1, 2, 3, 4] },
  'singleton and key_strict_fifo': {
    options: { orderBy: 'key' },
    send: (queue, version) => queue.add(version, { key: 'k' }),
    runs: [1, 2, 3, 4],
  },
  exclusive: {
    send: (queue, version) => queue.add(version, { id: 'k', reuseId: true }),
    runs: [1, 4],
  },
  'stately and short': {
    send: async (queue, version) =>
      (await queue.find('k'))?.state === 'waiting' ||
      queue.add(version, { id: 'k', replace: true }),
    runs: [1, 3, 4],
  },
}

for (const [policy, { options, send, runs }] of Object.entries(POLICIES)) {
  test(`${policy}: a job is sent while the first waits, while it runs, and after it`, async (t) => {
    const queue = (await setUp(t)).open(options)
    const first = gate()
    const started: unknown[] = []
    const drained = () =>
      until('the queue is empty', async () => {
        const { waiting, delayed, running } = await queue.counts()
        return waiting + delayed + running === 0
      })
    await send(queue, 1)
    await send(queue, 2)
    queue.work(({ data }) => (started.push(data), first.opened), { concurrency: 5 })
    await until('the first job runs', () => started.length > 0)
    await send(queue, 3)
    first.open()
    await drained()
    await send(queue, 4)
    await drained()
    assert.deepEqual(started, runs)
  })
}
