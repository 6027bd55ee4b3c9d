// The `.home` files, records and owner records of earlier releases are read without loss.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { bodies, pass, TestNode } from '../nodes.ts'
import { MemoryStreams } from '../stream/memory-streams.ts'
import { takeOverStream } from '../successor.ts'
import { loadReleased, RELEASES } from './fixtures.ts'

async function assertComplete(node: Pick<TestNode, 'broker' | 'clock'>): Promise<void> {
  const readers = ['c', 'idle'].map((channel) => node.broker.subscribe('t', channel))
  await pass([node], 1_000)
  for (const reader of readers) assert.deepEqual(bodies(reader), ['four', 'five'])
  assert.equal(node.broker.channel('t', 'c').settings.maxAttempts, 3)
}

for (const release of RELEASES) {
  test(`${release}: an upgraded node resumes its replica stream`, async () => {
    const replicaStreams = new MemoryStreams()
    const { streamName, disk } = await loadReleased(release, replicaStreams)
    const node = new TestNode(1, replicaStreams, disk)
    await pass([node], 10_000)
    await assertComplete(node)
    assert.equal(node.replication.streamName, streamName)
  })

  test(`${release}: the stream alone has everything`, async () => {
    const replicaStreams = new MemoryStreams()
    const { streamName } = await loadReleased(release, replicaStreams)
    await assertComplete(await takeOverStream(replicaStreams, streamName))
  })
}
