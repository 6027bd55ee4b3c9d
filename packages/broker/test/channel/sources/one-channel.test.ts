// What the logs of one channel have in common, whichever part of the topic they are in.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { addPartition, otherNode } from '../../support/partitions.ts'
import { type MemoryBroker, withChannels } from '../../support/memory-broker.ts'
import { Worker } from '../leases/worker.ts'

/** A broker whose channel has one message in the node's own log, and one in each of two partitions. */
function withThreeLogs(): MemoryBroker {
  const broker = withChannels('c')
  broker.pub('own')
  for (const nodeId of [8, 9]) {
    const other = otherNode(nodeId)
    other.channel('t', 'c')
    other.pub(`from ${nodeId}`)
    addPartition(broker, other)
  }
  broker.run()
  assert.equal(broker.c.logs.length, 3)
  return broker
}

test('a response by id has the same outcomes in every log', () => {
  const broker = withThreeLogs()
  const owner = broker.consume()
  broker.run()
  const stranger = broker.consume()
  const outcomes = owner
    .take()
    .map((one) => [stranger.finish(one), owner.touch(one), owner.finish(one), owner.finish(one)])
  const expected = ['not owned', 'done', 'done', 'not in flight']
  assert.deepEqual(outcomes, [expected, expected, expected])
})

test('a response to a lease needs no subscriber, and has the same outcomes in every log', () => {
  const broker = withThreeLogs()
  const worker = new Worker(broker.c)
  broker.run()
  const finish = (lease: string) =>
    broker.c.respond(undefined, Buffer.from(lease), 0, { verb: 'finish lease' })
  const outcomes = worker
    .takeLeased()
    .map(({ lease }) => [finish(`fff${lease.slice(3)}`), finish(lease), finish(lease)])
  const expected = ['elsewhere', 'done', 'lost']
  assert.deepEqual(outcomes, [expected, expected, expected])
})

test('a log that leaves a paused channel keeps the pause, and no longer follows the channel', () => {
  const broker = withThreeLogs()
  const { logs } = broker.c
  broker.t.setChannelPaused(broker.c, true)
  broker.t.removePart(broker.t.parts[1]!)
  broker.t.setChannelPaused(broker.c, false)
  assert.deepEqual(
    logs.map(({ isPaused }) => isPaused),
    [false, true, false],
  )
})

test('a count that has gone wrong is reported at the next checkpoint, which is still written', () => {
  const broker = withChannels('c')
  broker.logsInternalErrors = true
  const consumer = broker.consume()
  broker.pub('finished', 'running')
  consumer.finish(consumer.deliveries[0]!)
  consumer.inFlight += 1
  broker.pass(2_000)
  assert.match(broker.notes.join('\n'), /each message in flight counts towards one owner/)
  assert.equal(broker.afterKill().c.stats().depth, 1)
})
