import assert from 'node:assert/strict'

import { Admin, openBroker, Queue, startOutboxRelay } from '../../../src/index.ts'

/** Loads the modules that are imported on first use, because simulated time would not wait for the disk. */
export async function preload(): Promise<void> {
  await using broker = await openBroker({ inMemory: true })
  using admin = new Admin({ nsqd: broker })
  await admin.listSchedules()
  await assert.rejects(startOutboxRelay({ postgresUrl: '' }), /postgresUrl/)
  await using queue = new Queue('unused', { connection: { file: import.meta.dirname } })
  await assert.rejects(queue.on('error', () => {}).ready())
}
