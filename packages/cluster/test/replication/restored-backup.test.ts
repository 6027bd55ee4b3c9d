import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ADOPTED_MS, pass, TestNode, twoNodes } from './nodes.ts'

void test('a restored node with the id of a dead one does not reuse its message ids', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  const original = first.broker.subscribe('t', 'c')
  await pass([first, second], 1_000)
  const backup = first.files.afterKill()
  backup.remove('/data/topics/.home')
  first.link.isCut = true

  const restored = new TestNode(1, replicaStreams, backup)
  await pass([restored, second], ADOPTED_MS)
  restored.broker.publishMany('t', ['new'])
  const reader = restored.broker.subscribe('t', 'c')
  await pass([restored, second], 1_000)
  const idOf = (body: string): string => reader.deliveries.find((one) => one.body === body)!.id
  assert.equal(idOf('one'), original.deliveries[0]!.id)
  // The prefix is the node id and the epoch. The original may have used any sequence number under its own.
  assert.notEqual(idOf('new').slice(0, 6), idOf('one').slice(0, 6))
})
