// A node needs a new stream while NATS has a quorum, but creates none.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ADOPTED_MS, bodies, pass, type TestNode, twoNodes } from '../nodes.ts'

async function assertWaitsForThirdServer(node: TestNode, other: TestNode): Promise<void> {
  await pass([node, other], 20_000)
  assert.throws(
    () => node.broker.publish('t', 'refused'),
    /cannot create a replica stream.*three NATS servers/,
  )
  assert.equal(node.replication.state, 'connecting')
  assert.match(node.replication.error, /no suitable peers/)
  assert.doesNotMatch(node.notes.join('\n'), /no quorum/)
  assert.deepEqual(node.notes, [...new Set(node.notes)])

  node.replicaStreams.lacksThirdServer = false
  await pass([node, other], 3_000)
  assert.deepEqual([node.replication.state, node.replication.error], ['open', ''])
  node.broker.publish('t', 'four')
  const readers = [other, node].map(({ broker }) => broker.subscribe('t', 'c'))
  await pass([node, other], 1_000)
  assert.deepEqual(readers.flatMap(bodies), ['one', 'two', 'three', 'four'])
}

for (const absence of ['crash', 'pause']) {
  test(`a node that was adopted after a ${absence} says once why it waits`, async () => {
    const { replicaStreams, first, second } = await twoNodes()
    await pass([first, second], 6_000)
    replicaStreams.lacksThirdServer = true
    await pass([second], ADOPTED_MS)
    await assertWaitsForThirdServer(absence === 'crash' ? first.afterKill() : first, second)
  })
}

test('a lost stream counts once, however long its replacement is refused', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  replicaStreams.lacksThirdServer = true
  await replicaStreams.delete(first.replication.streamName!)
  const back = first.afterKill()
  await assertWaitsForThirdServer(back, second)
  assert.equal(back.replication.totals.lostRecords, 1)
})
