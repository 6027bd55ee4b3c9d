// A restored log gives out the sequence numbers after its backup again, under a new id prefix.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { CHANNEL, drain, freshFiles, ManualBroker, TOPIC } from '../support/manual-broker.ts'

type Files = ReturnType<typeof freshFiles>

/** Publishes a message under the node's prefix, and stops. */
async function publishAs(files: Files, nodeId: number, body: string): Promise<void> {
  const broker = new ManualBroker(files, { nodeId })
  broker.channel(TOPIC, CHANNEL)
  broker.publishAndRun(TOPIC, body)
  await broker.close()
}

/** Returns the message that the original publishes after the backup. */
function removedFrom(files: Files) {
  const original = new ManualBroker(files.clone(), { nodeId: 1 })
  original.publishAndRun(TOPIC, 'removed')
  return drain(original, TOPIC, CHANNEL).at(-1)!
}

for (const [when, nodeId] of [
  ['the restored log', 2],
  ['a log that has had another prefix since', 3],
] as const) {
  test(`a response to a message that a restore removed acts on none of ${when}`, async () => {
    const files = freshFiles()
    await publishAs(files, 1, 'kept')
    const removed = removedFrom(files)
    await publishAs(files, 2, 'new')
    const broker = new ManualBroker(files, { nodeId })
    const consumer = broker.subscribe(TOPIC, CHANNEL)
    broker.run()
    assert.equal(consumer.newest.body, 'new')
    assert.equal(consumer.newest.id.slice(6), removed.id.slice(6))
    assert.equal(consumer.touch(removed), 'not in flight')
    assert.equal(consumer.requeue(removed, 0), 'not in flight')
    assert.equal(consumer.finish(removed), 'not in flight')
    assert.deepEqual(consumer.finishAll(), ['kept', 'new'])
  })
}

for (const way of ['fresh', 'redelivered', 'held for their key'] as const) {
  test(`messages of every prefix can be finished when they are ${way}`, async () => {
    const files = freshFiles()
    // A node may return to an earlier --node-id.
    for (const [i, nodeId] of [1, 2, 1, 3, 2].entries())
      await publishAs(files, nodeId, `{"k":${i}}`)
    if (way === 'redelivered') {
      const first = new ManualBroker(files, { nodeId: 1 })
      drain(first, TOPIC, CHANNEL)
      await first.close()
    }
    const broker = new ManualBroker(files, { nodeId: 1 })
    if (way === 'held for their key') {
      broker.topic(TOPIC).changeSettings({ fair_by: 'json:/k' })
      broker.run()
    }
    const consumer = broker.subscribe(TOPIC, CHANNEL, { takesHeaders: true })
    broker.run()
    assert.equal(consumer.finishAll().length, 5)
  })
}
