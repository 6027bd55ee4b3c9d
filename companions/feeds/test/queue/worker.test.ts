// Messages that wait in the worker's queue.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Command, Job } from '../../src/commands/command.ts'
import { Stats } from '../../src/stats.ts'
import { Worker } from '../../src/queue/worker.ts'
import { MemoryStore } from '../../src/store/memory.ts'
import type { FanOut } from '../../src/timelines/fan-out.ts'

test('a stuck worker abandons its queued work, so that it can be requeued', async () => {
  const worker = new Worker(new MemoryStore(), {} as FanOut, async () => {}, new Stats())
  const waiting = await new Promise<Promise<void>[]>((resolve) => {
    const stuck: Promise<void> = worker.runExclusive(() => {
      resolve([stuck, worker.command({} as Command), worker.job({ op: 'sent' } as Job)])
      return new Promise(() => {})
    })
  })
  const reason = new Error('closing')
  worker.abandon(reason)
  await Promise.all(waiting.map((one) => assert.rejects(one, reason)))
})
