// Messages that wait in the worker's queue.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Command, Job } from '../../src/commands/command.ts'
import { Figures } from '../../src/figures.ts'
import { Worker } from '../../src/queue/worker.ts'
import { MemoryStore } from '../../src/store/memory.ts'
import type { FanOut } from '../../src/timelines/fan-out.ts'

test('a worker that is stuck gives up what waits, so that it can be requeued', async () => {
  const worker = new Worker(new MemoryStore(), {} as FanOut, async () => {}, new Figures())
  const waiting = await new Promise<Promise<void>[]>((resolve) => {
    const stuck: Promise<void> = worker.alone(() => {
      resolve([stuck, worker.command({} as Command), worker.job({ op: 'sent' } as Job)])
      return new Promise(() => {})
    })
  })
  const reason = new Error('closing')
  worker.abandon(reason)
  await Promise.all(waiting.map((one) => assert.rejects(one, reason)))
})
