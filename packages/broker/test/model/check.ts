import assert from 'node:assert/strict'

import * as fc from '@tsq/testing/fast-check'

import { anyCommand } from './commands.ts'
import { Model } from './model.ts'
import { ModelConsumer, Harness } from './harness.ts'

const DRAIN_STEPS = 40

/** Checks that every pending message is eventually delivered. */
function deliverAll(model: Model, harness: Harness): void {
  for (const consumer of harness.consumers) harness.remove(model, consumer)
  harness.broker.t.setPaused(false)
  model.setPaused(false)
  for (const modelChannel of model.channels.values()) {
    const channel = harness.channel(modelChannel.name)
    harness.broker.t.setChannelPaused(channel, false)
    modelChannel.isPaused = false
    const settings = { readyCount: 1_000_000, msgTimeoutMs: 1_050 }
    harness.consumers.push(new ModelConsumer(channel, modelChannel, model, settings))
  }
  harness.run(model)
  for (let i = 0; i < DRAIN_STEPS; i++) {
    for (const consumer of harness.consumers) {
      for (const { number } of consumer.modelChannel.heldBy(consumer.id)) {
        const delivery = consumer.deliveries.find(
          ({ body }) => Number.parseInt(body, 10) === number,
        )
        assert.equal(consumer.finish(delivery!), 'done')
        consumer.modelChannel.finished(number)
      }
    }
    harness.step(model)
    harness.assertSame(model)
    harness.assertNoIdleConsumer(model)
  }
  for (const { name, messages } of model.channels.values()) {
    assert.deepEqual([...messages.keys()], [], `never delivered by ${name}`)
  }
}

export async function checkModel(runs: number): Promise<void> {
  const ackLevels = fc.constantFrom('write', 'memory', 'fsync')
  const { TSQ_MODEL_REPLAY: replayPath } = process.env
  const commands = fc.commands(anyCommand, {
    maxCommands: 120,
    size: 'max',
    ...(replayPath === undefined ? {} : { replayPath }),
  })
  await fc.assert(
    fc.property(commands, ackLevels, async (all, ackAfter) => {
      const model = new Model({ ackAfter, maxMsgTimeoutMs: 2_050, memQueueSize: 20 })
      const harness = new Harness(model)
      await fc.asyncModelRun(() => ({ model, real: harness }), all)
      deliverAll(model, harness)
      await harness.reopen(model, 0)
      harness.assertSame(model)
    }),
    { numRuns: runs, ...replay() },
  )
}

/** Takes `TSQ_MODEL_PATH`, as a failure prints it, and its `replayPath` as `TSQ_MODEL_REPLAY`. */
function replay(): { path?: string } {
  const path = process.env['TSQ_MODEL_PATH']
  return path === undefined ? {} : { path }
}
