// Releases without a version that declare different schedules, and have no workers.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { Admin, Queue } from '../../src/index.ts'
import { preload } from '../contract/simulated/preload.ts'
import { Process } from '../contract/simulated/process.ts'
import { ORACLE, SimulatedSetup } from '../contract/simulated/setups.ts'

const HOURLY = { every: '1h', data: 1 }

test('a schedule lasts for as long as an instance that only adds lists it', async () => {
  await preload()
  const process = new Process(SEED)
  await process.run(async () => {
    await using setup = await SimulatedSetup.start(process, ORACLE)
    const namesLater = async (): Promise<string[]> => {
      await process.loop.sleep(90_000)
      const admin = new Admin(setup.admin)
      const { schedules } = await admin.listSchedules()
      admin.close()
      return schedules.map(({ name }) => name)
    }
    const connection = setup.queue
    await using listing = new Queue('jobs', { connection, schedules: { a: HOURLY, b: HOURLY } })
    await listing.ready()
    await using omitting = new Queue('jobs', { connection, schedules: { a: HOURLY } })
    omitting.on('warning', () => {})
    await omitting.ready()
    assert.deepEqual(await namesLater(), ['jobs.a', 'jobs.b'])
    await listing.close()
    assert.deepEqual(await namesLater(), ['jobs.a'])
  })
})
