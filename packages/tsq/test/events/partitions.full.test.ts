// An event bus while the number of partitions changes, and afterwards.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { Admin, EventBus } from '../../src/index.ts'
import { preload } from '../contract/simulated/preload.ts'
import { Process } from '../contract/simulated/process.ts'
import { SETUPS, SimulatedSetup } from '../contract/simulated/setups.ts'

const STEPS = [0, 1, 2, 3, 4, 5]

/** Starts a change of partitions that has to wait `handlerMs` for a running handler. */
async function duringChange(
  { handlerMs, timeoutMs }: { handlerMs: number; timeoutMs?: number },
  play: (
    bus: EventBus,
    handled: number[],
    changed: Promise<unknown>,
    process: Process,
  ) => Promise<void>,
): Promise<void> {
  await preload()
  const process = new Process(SEED)
  await process.run(async () => {
    await using setup = await SimulatedSetup.start(process, SETUPS['discovered']!)
    using admin = new Admin(setup.admin)
    await admin.setTopicSettings('shop', {
      order_by: 'json:/order',
      retain_for: '1d',
      partitions: 1,
    })
    await using bus = new EventBus({ connection: setup.queue, timeoutMs })
    const handled: number[] = []
    bus.consume<{ step: number }>('shop', 'mail', async ({ data: { step } }) => {
      if (step < 0) await process.loop.sleep(handlerMs)
      else handled.push(step)
    })
    await bus.ready()
    await bus.publish('shop', { order: 1, step: -1 })
    const changed = admin.setTopicSettings('shop', { partitions: 6 }, { maxPauseMs: 9_000 })
    await process.loop.sleep(1_000)
    await play(bus, handled, changed, process)
  })
}

test('publishes wait for the change in their order, and a replay across it gets a warning', () =>
  duringChange({ handlerMs: 5_000 }, async (bus, handled, changed, { loop }) => {
    await Promise.all([changed, ...STEPS.map((step) => bus.publish('shop', { order: 1, step }))])
    await loop.sleep(5_000)
    assert.deepEqual(handled, STEPS)

    const warnings: string[] = []
    bus.on('warning', (text) => warnings.push(text))
    bus.consume('shop', 'fraud', () => {}, { from: '1h' })
    await bus.ready()
    assert.match(warnings.join(), /later messages may overtake earlier ones/)
  }))

test('publishes fail if the change outlasts their timeout', () =>
  duringChange({ handlerMs: 8_000, timeoutMs: 2_000 }, async (bus, _, changed) => {
    const publishes = STEPS.map((step) => bus.publish('shop', { order: 1, step }))
    await Promise.all(publishes.map((one) => assert.rejects(one, /is changing to 6 partitions/)))
    await changed
    await bus.publish('shop', { order: 1, step: 6 })
  }))
