// Compaction edge cases. After each adoption or restart, the restored state is compared with the model of what was acknowledged.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { breathe } from '../stream/chain.schedules.ts'
import { readHomeFile } from '../../../src/replication/stream/home-file.ts'
import { FILE, type Owner, Setting } from './owner.ts'
import { Adoption, startAgain, startNew } from './starting.ts'
import type { ModelChannel, ModelTopic } from './topics.ts'

const DEFERRED_MS = 1e9
/** Long work pauses less often than this. */
const PAUSES = 20

/** One stream and its current owner. */
class Story {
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
  async deliver(most = Infinity): Promise<void> {
    const { cluster, clock } = this.setting
    let delivered = 0
    for (let idle = 0; idle < PAUSES && delivered <= most; idle++) {
      clock.run()
      await breathe()
      if (cluster.isStill && this.owner.isWriting) clock.advance(2)
      if (cluster.isStill || delivered === most) continue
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
    const adoption = new Adoption(this.setting)
    this.owner = adoption.read(Infinity)!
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
    const story = new Story()
    // An adopter has no `.home` that limits purges.
    story.takeOver()
    await story.traffic(1, 10)
    await story.deliver()
    story.publish(1, 10, 400)
    await story.deliver(2 * parts)
    story.setting.clock.advance(10_000)
    await story.deliver()
    assert.ok(story.setting.cluster.purges > 0)
    story.takeOver()
  }
})

test('a large batch that spans two purge ranges is kept', async () => {
  for (let before = 10; before < 20; before++) {
    const story = new Story()
    await story.traffic(1, before)
    story.publish(1, 10, 400)
    await story.traffic(2, 10)
    await story.setting.calm(400)
    assert.ok(story.setting.cluster.purges > 0)
    story.takeOver()
  }
})

test('a channel that is deleted while its checkpoint is half sent stays deleted', async () => {
  const story = new Story()
  story.publish(1, 40, 10, DEFERRED_MS)
  const channel = story.channel(1, 'a')
  await story.deliver(6)
  story.owner.deleteChannel(story.topic(1), channel)
  await story.deliver()
  story.takeOver()
  assert.deepEqual([...story.topic(1).channels], [])
})

test('deferred messages are not lost wherever the first checkpoint is fragmented', async () => {
  for (let steps = 0; steps < 30; steps++) {
    const story = new Story()
    story.publish(1, 40, 10, DEFERRED_MS)
    await story.deliver()
    story.channel(1, 'a')
    story.owner.setPaused(story.topic(1), true)
    await story.deliver(steps)
    story.takeOver()
    assert.ok(story.topic(1).hasPending(1, 2))
  }
})

test('.home does not cover a batch that is half sent', async () => {
  const story = new Story()
  await story.traffic(1, 5)
  await story.deliver()
  const { cluster } = story.setting
  const { last } = cluster
  story.publish(1, 10, 400)
  await story.deliver(4)
  assert.ok(cluster.last > last)
  await story.wait(12)
  const { record } = readHomeFile(story.owner.files!, FILE)!
  assert.ok(record > 1 && record <= last)
})

// ---- Metadata that exists only in the head ----------------------------------------------------------------------

test('rewriting the state of a topic keeps its earlier messages', async () => {
  const story = new Story()
  story.topic(1)
  await story.traffic(2, 8)
  story.publish(1, 3, 100)
  await story.traffic(2, 8)
  await story.setting.calm(30)
  assert.ok(story.setting.cluster.purges > 0)
  story.takeOver()
  assert.ok(story.topic(1).hasPending(3, 4))
})

test('messages that only a deleted channel needed are kept until the deletion is in the stream', async () => {
  const story = new Story()
  await story.traffic(1, 10)
  const slow = story.channel(1, 'slow')
  story.publish(1, 10, 400)
  story.consume(1, 'busy')
  await story.setting.calm(10)
  story.owner.deleteChannel(story.topic(1), slow)
  await story.wait(12)
  story.takeOver()
  await story.deliver()
  story.takeOver()
})

test('changes made just before a crash reach the stream after the restart', async () => {
  const story = new Story()
  story.channel(1, 'a')
  await story.deliver()
  story.channel(1, 'b')
  story.channel(2, 'a')
  story.startAgain(false)
  const ends = [1, 2].map((epoch) => story.topic(epoch).end) as [number, number]
  story.publish(1, 1, 10)
  story.publish(2, 1, 10)
  await story.deliver()
  story.takeOver()
  assert.ok(story.topic(1).owesTo('b', ends[0]))
  assert.ok(story.topic(2).owesTo('a', ends[1]))
})

test('a topic that is deleted during the initial sync stays deleted', async () => {
  const story = new Story()
  story.publish(1, 1, 10)
  story.channel(1, 'a')
  await story.deliver()
  story.takeOver()
  story.owner.deleteTopic(story.topic(1))
  await story.deliver()
  story.takeOver()
  assert.equal(story.owner.topics.find(1), undefined)
})

// ---- Copying forward --------------------------------------------------------------------------------------------

test('a message is not purged before it is synced locally, even if it was copied forward', async () => {
  const story = new Story()
  const { clock } = story.setting
  story.channel(1, 'busy')
  await story.setting.calm(8)
  clock.advance(1_000)
  await story.traffic(1, 30, [1, 30])
  await story.deliver()
  // A round begins.
  clock.advance(1_500)
  await story.deliver()
  story.startAgain(true)
  assert.ok(story.topic(1).hasPending(1, 2))
})

test('a stream stays small while a few messages are held and many are finished', async () => {
  const story = new Story()
  const held: number[] = []
  for (let round = 0; round < 20; round++) {
    const { end } = story.topic(1)
    held.push(end, end + 20)
    await story.traffic(1, 40, held)
    await story.setting.calm(400)
    const { bytes } = story.setting.cluster
    assert.ok(bytes <= story.owner.mostBytes, `${bytes} bytes in round ${round}`)
  }
  assert.ok(story.setting.metrics.copiedForwardBytes > 0)
  story.takeOver()
})

test('copying forward keeps few messages in the stream twice', async () => {
  const story = new Story()
  const { cluster } = story.setting
  const append = cluster.append.bind(cluster)
  let mostBytes = 0
  cluster.append = (record, last) => {
    const number = append(record, last)
    mostBytes = Math.max(mostBytes, cluster.bytes)
    return number
  }
  story.channel(1, 'slow')
  for (let i = 0; i < 50; i++) {
    story.publish(1, 1, 400)
    await story.deliver(1)
  }
  await story.setting.calm(30)
  const neededBytes = cluster.bytes
  for (let i = 0; i < 10; i++) {
    await story.traffic(2, 10)
    await story.setting.calm(400)
  }
  assert.ok(mostBytes < 2.6 * neededBytes, `${mostBytes} bytes for ${neededBytes}`)
})

test('a message that the local disk has lost stays in the stream', async () => {
  const story = new Story()
  const { cluster, metrics } = story.setting
  await story.traffic(1, 30, [3, 10])
  story.topic(1).unreadable.add(3)
  await story.setting.calm(100)
  assert.equal(cluster.purges, 0)
  // Nothing is copied for a stream that cannot get smaller.
  const { copiedForwardBytes } = metrics
  await story.traffic(1, 30, [3, 10])
  await story.setting.calm(100)
  assert.equal(metrics.copiedForwardBytes, copiedForwardBytes)
  story.consume(1, 'busy')
  await story.setting.calm(100)
  assert.ok(cluster.bytes <= story.owner.mostBytes, `${cluster.bytes} bytes`)
})

test('the next owner counts messages that were copied forward once', async () => {
  const story = new Story()
  const held = Array.from({ length: 20 }, (_, i) => 1 + 5 * i)
  await story.traffic(1, 100, held)
  const { clock, cluster, metrics } = story.setting
  // The purges arrive too late, so the next owner finds every message twice.
  const purge = cluster.purge.bind(cluster)
  cluster.purge = () => undefined
  while (metrics.copiedForwardBytes < 400 * held.length) {
    if (cluster.isStill) clock.advance(1_000)
    await story.deliver(1)
  }
  story.takeOver()
  cluster.purge = purge
  await story.setting.calm(600)
  assert.ok(cluster.bytes <= story.owner.mostBytes, `${cluster.bytes} bytes`)
})

test('an idle stream with more metadata than the purge threshold is not rewritten', async () => {
  const story = new Story()
  for (let i = 0; i < 60; i++) story.channel(1, `channel-${i}`)
  await story.setting.calm(60)
  const { statements } = story.setting.cluster
  await story.setting.calm(60)
  assert.equal(story.setting.cluster.statements, statements)
  // A purge would free more than the threshold, but less than it would have to rewrite.
  await story.traffic(2, 4)
  await story.setting.calm(60)
  assert.equal(story.setting.cluster.purges, 0)
})
