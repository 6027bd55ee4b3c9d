// A node that fails between a replacement and the removal in an adopted log leaves one id in two logs.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { adopt, otherNode } from '../support/adoption.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { add, replace, TRACKED } from './jobs.ts'

function withJob(broker: MemoryBroker, body?: string): MemoryBroker {
  broker.channel('t', 'c')
  broker.t.changeSettings(TRACKED)
  if (body !== undefined) add(broker, 'a', body)
  broker.pass(2_000)
  return broker
}

function delivered(broker: MemoryBroker): string[] {
  broker.pass(100)
  const consumer = broker.consume()
  broker.pass(100)
  return consumer.takeBodies()
}

test('a replacement removes the job from every adopted log', () => {
  const broker = withJob(new MemoryBroker())
  adopt(broker, withJob(otherNode(8), 'old'))
  adopt(broker, withJob(otherNode(9), 'unconfirmed'))
  assert.equal(replace(broker, 'a', 'new'), 'replaced')
  assert.deepEqual(delivered(broker), ['new'])
})

test("a replacement removes the job from an adopted log and from the node's own", () => {
  const broker = withJob(new MemoryBroker(), 'unconfirmed')
  adopt(broker, withJob(otherNode(), 'old'))
  assert.equal(replace(broker, 'a', 'new'), 'replaced')
  assert.deepEqual(delivered(broker), ['new'])
})

test('a repeated replacement makes the removal that its first attempt has not saved', () => {
  const broker = withJob(new MemoryBroker())
  replace(broker, 'a', 'new')
  broker.run()
  adopt(broker, withJob(otherNode(), 'old'))
  assert.equal(replace(broker, 'a', 'new'), 'duplicate')
  assert.deepEqual(delivered(broker), ['new'])
})
