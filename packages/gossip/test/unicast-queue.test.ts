import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import { test } from 'node:test'

import { UnicastQueue } from '../src/unicast-queue.ts'

void test('concurrency is limited, and one message of each kind is queued per node', async () => {
  const sent: string[] = []
  const inFlight: (() => void)[] = []
  const unicastQueue = new UnicastQueue(async (node, bytes) => {
    sent.push(`${Buffer.from(bytes).toString()} to ${node}`)
    await new Promise<void>((resolve) => inFlight.push(resolve))
  })
  for (let i = 0; i < 16; i++) unicastQueue.add(`n${i}`, 'list', () => Buffer.from('list'))
  let written = 0
  for (let i = 0; i < 1_000; i++) {
    unicastQueue.add('slow', 'list', () => Buffer.from(`list ${++written}`))
    unicastQueue.add('slow', 'names', () => Buffer.from('names'))
  }
  assert.equal(sent.length, 16)
  for (const finish of inFlight) finish()
  await setImmediate()
  assert.deepEqual(sent.slice(16), ['list 1 to slow', 'names to slow'])
})
