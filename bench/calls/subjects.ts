import type { Queue } from 'tsq'

import { loadPeer } from '../jobs/peers.ts'
import { DATA, DELAY_MS, expectResult, type Subject } from './calls.ts'

export function subjectOf(queue: Queue): Subject {
  const delay = DELAY_MS
  return {
    fill: (ids) => queue.addBulk(ids.map((id) => ({ id, data: DATA, delay }))),
    add: async (id) => expectResult('add', (await queue.add(DATA, { id, delay })).status, 'added'),
    find: async (id) => expectResult('find', (await queue.find(id))?.state, 'delayed'),
    miss: async (id) => expectResult('miss', await queue.find(id), undefined),
    replace: async (id) => {
      const { status } = await queue.add(DATA, { id, delay, replace: true })
      expectResult('replace', status, 'replaced')
    },
    counts: async () => expectResult('counts', (await queue.counts()).delayed > 0, true),
    promote: async (id) => expectResult('promote', await queue.promote(id), 'promoted'),
    cancel: async (id) => expectResult('cancel', await queue.cancel(id), 'cancelled'),
  }
}

interface BullJob {
  readonly id: string
  promote(): Promise<void>
}

interface BullQueue {
  add(name: string, data: object, options: object): Promise<BullJob>
  addBulk(jobs: readonly object[]): Promise<unknown>
  getJob(id: string): Promise<BullJob | undefined>
  getJobCounts(): Promise<{ readonly delayed: number }>
  remove(id: string): Promise<number>
  close(): Promise<void>
}

export function openBullMq(connection: object): Subject & AsyncDisposable & { label: string } {
  const { exports, version } = loadPeer('bullmq')
  const peer = exports as { readonly Queue: new (name: string, options: object) => BullQueue }
  const queue = new peer.Queue('jobs', { connection })
  const delay = DELAY_MS
  // BullMQ replaces a delayed job by its deduplication id.
  const optionsOf = (id: string): object => ({ jobId: id, delay, deduplication: { id } })
  return {
    label: `BullMQ ${version}`,
    fill: (ids) =>
      queue.addBulk(ids.map((id) => ({ name: 'job', data: DATA, opts: optionsOf(id) }))),
    add: async (id) =>
      expectResult('add', (await queue.add('job', DATA, { jobId: id, delay })).id, id),
    find: async (id) => expectResult('find', (await queue.getJob(id))?.id, id),
    miss: async (id) => expectResult('miss', await queue.getJob(id), undefined),
    replace: async (id) => {
      const job = await queue.add('job', DATA, { delay, deduplication: { id, replace: true } })
      // If it had kept the earlier job, it would return that one's id.
      expectResult('replace', job.id === id, false)
    },
    counts: async () => expectResult('counts', (await queue.getJobCounts()).delayed > 0, true),
    promote: async (id) => (await queue.getJob(id))!.promote(),
    cancel: async (id) => expectResult('cancel', await queue.remove(id), 1),
    [Symbol.asyncDispose]: () => queue.close(),
  }
}
