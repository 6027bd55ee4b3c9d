// Compaction edge cases. After each takeover or restart, the restored state is compared with the model of what was acknowledged.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { breathe } from '../stream/fenced-appender.schedules.ts'
import { readStateFile } from '../../../src/replication/stream/state-file.ts'
import { FILE, type Owner, Setting } from './owner.ts'
import { Takeover, startAgain, startNew } from './starting.ts'
import type { ModelChannel, ModelTopic } from './topics.ts'

const DEFERRED_MS = 1e9
/** Long work pauses less often than this. */
const PAUSES = 20

/** One stream and its current owner. */
class Scenario {
  readonly setting = new Setting()
  owner: Owner = startNew(this.setting)

  topic(epoch: number): ModelTopic {
    if (this.owner.topics.find(epoch) === undefined) this.owner.makeTopic(epoch)
    return this.owner.topics.find(epoch)!
  }

  channel(epoch: number, name: string): ModelChannel {
    const topic = this.topic(epoch)
    if (!topic.channelsByName.has(name)) this.owner.makeChannel(topic, name)
    return topic.channelsByName.get(name)!
  }

  publish(epoch: number, count: number, bytes: number, dueMs = 0): void {
    this.owner.publish(this.topic(epoch), count, bytes, dueMs)
  }

  /** A channel receives every message, and finishes all but some. */
  consume(epoch: number, name: string, held: readonly number[] = []): void {
    const topic = this.topic(epoch)
    const channel = this.channel(epoch, name)
    while (channel.cursor < topic.released) topic.take(channel)
    for (const sequence of channel.unsettled.keys()) {
      if (!held.includes(sequence)) this.owner.finish(topic, channel, sequence)
    }
    this.owner.checkpoint(topic, channel)
  }

  /** Publishes messages one by one, and finishes each at once. */
  async traffic(epoch: number, count: number, held: readonly number[] = []): Promise<void> {
    for (let i = 0; i < count; i++) {
      this.publish(epoch, 1, 400)
      await this.deliver(1)
    }
    this.consume(epoch, 'busy', held)
  }

  /** Delivers requests and responses. The clock advances only for a record that waits for a group commit. */
  async deliver(max = Infinity): Promise<void> {
    const { cluster, clock } = this.setting
    let delivered = 0
    for (let idle = 0; idle < PAUSES && delivered <= max; idle++) {
      clock.run()
      await breathe()
      if (cluster.isIdle && this.owner.isWriting) clock.advance(2)
      if (cluster.isIdle || delivered === max) continue
      cluster.step()
      delivered += 1
      idle = 0
    }
    await breathe()
  }

  /** Advances the clock without delivering anything. */
  async wait(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      this.setting.clock.advance(1_000)
      await this.deliver(0)
    }
  }

  /** The owner dies, and another reads the stream. */
  takeOver(): void {
    this.owner.kill()
    const takeover = new Takeover(this.setting)
    this.owner = takeover.read(Infinity)!
  }

  /** The owner dies, and starts again on its disk. */
  startAgain(isPowerCut: boolean): void {
    const { files } = this.owner
    this.owner.kill()
    this.owner = startAgain(this.setting, this.owner, files!, isPowerCut)
  }
}

// ---- Fragmented entries -----------------------------------------------------------------------------------------

test('a large batch survives a purge of its first range while it is half sent', async () => {
  for (let parts = 1; parts < 16; parts++) {
    const scenario = new Scenario()
    // Another node has no `.home` that limits purges.
    scenario.takeOver()
    await scenario.traffic(1, 10)
    await scenario.deliver()
    scenario.publish(1, 10, 400)
    await scenario.deliver(2 * parts)
    scenario.setting.clock.advance(10_000)
    await scenario.deliver()
    assert.ok(scenario.setting.cluster.purges > 0)
    scenario.takeOver()
  }
})

test('a large batch that spans two purge ranges is kept', async () => {
  for (let before = 10; before < 20; before++) {
    const scenario = new Scenario()
    await scenario.traffic(1, before)
    scenario.publish(1, 10, 400)
    await scenario.traffic(2, 10)
    await scenario.setting.calm(400)
    assert.ok(scenario.setting.cluster.purges > 0)
    scenario.takeOver()
  }
})

test('a channel that is deleted while its checkpoint is half sent stays deleted', async () => {
  const scenario = new Scenario()
  scenario.publish(1, 40, 10, DEFERRED_MS)
  const channel = scenario.channel(1, 'a')
  await scenario.deliver(6)
  scenario.owner.deleteChannel(scenario.topic(1), channel)
  await scenario.deliver()
  scenario.takeOver()
  assert.deepEqual([...scenario.topic(1).channels], [])
})

test('deferred messages are not lost wherever the first checkpoint is fragmented', async () => {
  for (let steps = 0; steps < 30; steps++) {
    const scenario = new Scenario()
    scenario.publish(1, 40, 10, DEFERRED_MS)
    await scenario.deliver()
    scenario.channel(1, 'a')
    scenario.owner.setPaused(scenario.topic(1), true)
    await scenario.deliver(steps)
    scenario.takeOver()
    assert.ok(scenario.topic(1).hasPending(1, 2))
  }
})

test('.home does not cover a batch that is half sent', async () => {
  const scenario = new Scenario()
  await scenario.traffic(1, 5)
  await scenario.deliver()
  const { cluster } = scenario.setting
  const { last } = cluster
  scenario.publish(1, 10, 400)
  await scenario.deliver(4)
  assert.ok(cluster.last > last)
  await scenario.wait(12)
  const { record } = readStateFile(scenario.owner.files!, FILE)!
  assert.ok(record > 1 && record <= last)
})

// ---- Metadata that exists only in the head ----------------------------------------------------------------------

test('rewriting the state of a topic keeps its earlier messages', async () => {
  const scenario = new Scenario()
  scenario.topic(1)
  await scenario.traffic(2, 8)
  scenario.publish(1, 3, 100)
  await scenario.traffic(2, 8)
  await scenario.setting.calm(30)
  assert.ok(scenario.setting.cluster.purges > 0)
  scenario.takeOver()
  assert.ok(scenario.topic(1).hasPending(3, 4))
})

test('messages that only a deleted channel needed are kept until the deletion is in the stream', async () => {
  const scenario = new Scenario()
  await scenario.traffic(1, 10)
  const slow = scenario.channel(1, 'slow')
  scenario.publish(1, 10, 400)
  scenario.consume(1, 'busy')
  await scenario.setting.calm(10)
  scenario.owner.deleteChannel(scenario.topic(1), slow)
  await scenario.wait(12)
  scenario.takeOver()
  await scenario.deliver()
  scenario.takeOver()
})

test('changes made just before a crash reach the stream after the restart', async () => {
  const scenario = new Scenario()
  scenario.channel(1, 'a')
  await scenario.deliver()
  scenario.channel(1, 'b')
  scenario.channel(2, 'a')
  scenario.startAgain(false)
  const ends = [1, 2].map((epoch) => scenario.topic(epoch).end) as [number, number]
  scenario.publish(1, 1, 10)
  scenario.publish(2, 1, 10)
  await scenario.deliver()
  scenario.takeOver()
  assert.ok(scenario.topic(1).pendingFor('b', ends[0]))
  assert.ok(scenario.topic(2).pendingFor('a', ends[1]))
})

test('a topic that is deleted during the initial sync stays deleted', async () => {
  const scenario = new Scenario()
  scenario.publish(1, 1, 10)
  scenario.channel(1, 'a')
  await scenario.deliver()
  scenario.takeOver()
  scenario.owner.deleteTopic(scenario.topic(1))
  await scenario.deliver()
  scenario.takeOver()
  assert.equal(scenario.owner.topics.find(1), undefined)
})

// ---- Copying forward --------------------------------------------------------------------------------------------

test('a message is not purged before it is synced locally, even if it was copied forward', async () => {
  const scenario = new Scenario()
  const { clock } = scenario.setting
  scenario.channel(1, 'busy')
  await scenario.setting.calm(8)
  clock.advance(1_000)
  await scenario.traffic(1, 30, [1, 30])
  await scenario.deliver()
  // A round begins.
  clock.advance(1_500)
  await scenario.deliver()
  scenario.startAgain(true)
  assert.ok(scenario.topic(1).hasPending(1, 2))
})

test('a stream stays small while a few messages are held and many are finished', async () => {
  const scenario = new Scenario()
  const held: number[] = []
  for (let round = 0; round < 20; round++) {
    const { end } = scenario.topic(1)
    held.push(end, end + 20)
    await scenario.traffic(1, 40, held)
    await scenario.setting.calm(400)
    const { bytes } = scenario.setting.cluster
    assert.ok(bytes <= scenario.owner.maxBytes, `${bytes} bytes in round ${round}`)
  }
  assert.ok(scenario.setting.metrics.copiedForwardBytes > 0)
  scenario.takeOver()
})

test('copying forward keeps few messages in the stream twice', async () => {
  const scenario = new Scenario()
  const { cluster } = scenario.setting
  const append = cluster.append.bind(cluster)
  let maxBytes = 0
  cluster.append = (record, last) => {
    const number = append(record, last)
    maxBytes = Math.max(maxBytes, cluster.bytes)
    return number
  }
  scenario.channel(1, 'slow')
  for (let i = 0; i < 50; i++) {
    scenario.publish(1, 1, 400)
    await scenario.deliver(1)
  }
  await scenario.setting.calm(30)
  const neededBytes = cluster.bytes
  for (let i = 0; i < 10; i++) {
    await scenario.traffic(2, 10)
    await scenario.setting.calm(400)
  }
  assert.ok(maxBytes < 2.6 * neededBytes, `${maxBytes} bytes for ${neededBytes}`)
})

test('a message that the local disk has lost stays in the stream', async () => {
  const scenario = new Scenario()
  const { cluster, metrics } = scenario.setting
  await scenario.traffic(1, 30, [3, 10])
  scenario.topic(1).unreadable.add(3)
  await scenario.setting.calm(100)
  assert.equal(cluster.purges, 0)
  // Nothing is copied for a stream that cannot get smaller.
  const { copiedForwardBytes } = metrics
  await scenario.traffic(1, 30, [3, 10])
  await scenario.setting.calm(100)
  assert.equal(metrics.copiedForwardBytes, copiedForwardBytes)
  scenario.consume(1, 'busy')
  await scenario.setting.calm(100)
  assert.ok(cluster.bytes <= scenario.owner.maxBytes, `${cluster.bytes} bytes`)
})

test('the next owner counts messages that were copied forward once', async () => {
  const scenario = new Scenario()
  const held = Array.from({ length: 20 }, (_, i) => 1 + 5 * i)
  await scenario.traffic(1, 100, held)
  const { clock, cluster, metrics } = scenario.setting
  // The purges arrive too late, so the next owner finds every message twice.
  const purge = cluster.purge.bind(cluster)
  cluster.purge = () => undefined
  while (metrics.copiedForwardBytes < 400 * held.length) {
    if (cluster.isIdle) clock.advance(1_000)
    await scenario.deliver(1)
  }
  scenario.takeOver()
  cluster.purge = purge
  await scenario.setting.calm(600)
  assert.ok(cluster.bytes <= scenario.owner.maxBytes, `${cluster.bytes} bytes`)
})

test('an idle stream with more metadata than the purge threshold is not rewritten', async () => {
  const scenario = new Scenario()
  for (let i = 0; i < 60; i++) scenario.channel(1, `channel-${i}`)
  await scenario.setting.calm(60)
  const { ownerRecords } = scenario.setting.cluster
  await scenario.setting.calm(60)
  assert.equal(scenario.setting.cluster.ownerRecords, ownerRecords)
  // A purge would free more than the threshold, but less than it would have to rewrite.
  await scenario.traffic(2, 4)
  await scenario.setting.calm(60)
  assert.equal(scenario.setting.cluster.purges, 0)
})
