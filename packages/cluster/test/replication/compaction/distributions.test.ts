// The size of a stream, for different distributions of the pending messages among the finished ones.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { doAll } from '@tsq/broker'
import { Random, SEED } from '@tsq/testing'

import { pendingBytes } from '../../../src/replication/compaction/pending-bytes.ts'
import { pendingRuns } from '../../../src/replication/compaction/pending-runs.ts'
import { LIMITS, Setting } from './owner.ts'
import { Takeover, startNew } from './starting.ts'

const random = new Random(SEED)

interface Distribution {
  readonly bytes: (sequence: number) => number
  readonly isHeld: (sequence: number) => boolean
}

const DISTRIBUTIONS: Readonly<Record<string, Distribution>> = {
  'few small ones among large ones': {
    bytes: (at) => (at % 10 === 0 ? 1 : 600),
    isHeld: (at) => at % 10 === 0,
  },
  'many small ones around few large ones': {
    bytes: (at) => (at % 8 === 0 ? 8_000 : 1),
    isHeld: (at) => at % 8 !== 0,
  },
  'random ones': { bytes: () => random.pick([1, 30, 3_000]), isHeld: () => random.chance(0.1) },
}

function published(count: number, { bytes }: Pick<Distribution, 'bytes'>) {
  const setting = new Setting()
  const owner = startNew(setting)
  owner.makeTopic(1)
  const topic = owner.topics.find(1)!
  owner.makeChannel(topic, 'c')
  const channel = topic.channelsByName.get('c')!
  for (let at = 1; at <= count; at++) owner.publish(topic, 1, bytes(at), 0)
  while (channel.cursor < topic.released) topic.take(channel)
  const finishAllBut = (isHeld: Distribution['isHeld']) => {
    for (const at of channel.unsettled.keys()) if (!isHeld(at)) owner.finish(topic, channel, at)
    owner.checkpoint(topic, channel)
  }
  return { setting, owner, topic, finishAllBut }
}

for (const [name, distribution] of Object.entries(DISTRIBUTIONS)) {
  test(`a stream keeps its bound, and then rests, if ${name} are pending`, async () => {
    const { setting, owner, finishAllBut } = published(96, distribution)
    await setting.calm(30)
    finishAllBut(distribution.isHeld)
    await setting.calm(160)
    const { cluster, metrics } = setting
    assert.ok(cluster.bytes <= owner.maxBytes, `${cluster.bytes} bytes, not ${owner.maxBytes}`)
    const { copiedForwardBytes } = metrics
    await setting.calm(40)
    // Heartbeats are garbage too, and may push it over the limit once.
    assert.ok(metrics.copiedForwardBytes - copiedForwardBytes < 2 * LIMITS.purgeBytes)
    owner.kill()
    // It compares the stream with the model.
    assert.ok(new Takeover(setting).read(Infinity))
  })
}

test('a range is measured exactly, and read again only once half of its bytes are finished', () => {
  const { topic, finishAllBut } = published(400, { bytes: (at) => (at % 2 === 0 ? 10 : 2_000) })
  const range = { from: 1, to: 401, bytes: 1_000_000 }
  const batches = topic.batches.bind(topic)
  let reads = 0
  topic.batches = (from, to) => {
    reads += 1
    return batches(from, to)
  }
  const measure = () => doAll(pendingBytes(range, topic))
  finishAllBut((at) => at % 2 === 0 || at > 40)
  const first = measure()
  const readsOnce = reads
  finishAllBut((at) => at % 2 === 0 || at > 120)
  assert.ok(Math.abs(measure() / first - 0.8) < 0.1)
  assert.equal(reads, readsOnce)
  finishAllBut((at) => at % 2 === 0)
  // Each has an entry header, a batch header and a frame header.
  assert.equal(measure(), 200 * (12 + 40 + 34 + 10))
})

test('only the pending messages of a batch are copied', () => {
  const { owner, topic, finishAllBut } = published(0, { bytes: () => 0 })
  owner.publish(topic, 6, 10, 0)
  const channel = topic.channelsByName.get('c')!
  while (channel.cursor < topic.released) topic.take(channel)
  finishAllBut((at) => [2, 3, 6].includes(at))
  const runs = [...topic.batches(1, 7)].flatMap((batch) => [...pendingRuns(topic, batch)])
  assert.deepEqual(
    runs.map(({ from, to, start, end }) => [from, to, end - start]),
    [
      [2, 4, 88],
      [6, 7, 44],
    ],
  )
})
