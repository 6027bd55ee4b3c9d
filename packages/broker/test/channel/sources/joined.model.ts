// Partitions join and leave a topic at random times, while its consumers respond at random.

import assert from 'node:assert/strict'

import * as fc from '@tsq/testing/fast-check'

import type { ShardTopics } from '../../../src/mounts/shard-topics.ts'
import type { TopicPart } from '../../../src/topic/part.ts'
import type { Lender } from '../../../src/log/memory/chunk.ts'
import { addPartition, openShard, otherNode } from '../../support/partitions.ts'
import { Consumer } from '../../support/consumer.ts'
import { MemoryBroker } from '../../support/memory-broker.ts'

const MAX_NODES = 3
const MSG_TIMEOUT_MS = 1_000
/** No message times out, or comes due, just when such a step ends. */
const STEP_MS = 300

/** The state of a pending message in a channel. */
interface PendingMessage {
  id: string
  holder: ModelConsumer | undefined

  deadline: number
  /** The earliest time of delivery. */
  due: number
}

/** A channel's expected pending messages, by body. */
class ModelChannel {
  readonly pending = new Map<string, PendingMessage>()
  isPaused = false

  add(body: string, due = 0): void {
    this.pending.set(body, { id: '', holder: undefined, deadline: 0, due })
  }

  heldBy(consumer: ModelConsumer, now: number): [string, PendingMessage][] {
    return [...this.pending].filter(
      ([, { holder, deadline }]) => holder === consumer && deadline > now,
    )
  }
}

class ModelConsumer extends Consumer {
  override readonly name: string
  readonly model: ModelChannel
  readonly #now: () => number

  constructor(broker: MemoryBroker, name: string, model: ModelChannel, readyCount: number) {
    super(broker.channel('t', name), { readyCount, msgTimeoutMs: MSG_TIMEOUT_MS })
    this.name = name
    this.model = model
    this.#now = () => broker.clock.now()
  }

  override deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void {
    super.deliver(frames, count, lender)
    assert.ok(!this.model.isPaused, 'delivered though paused')
    const now = this.#now()
    for (const { id, body } of this.take()) {
      const message = this.model.pending.get(body)
      assert.ok(message !== undefined, `${body} is not pending`)
      assert.ok(
        message.holder === undefined || message.deadline <= now,
        `${body} is in flight with another`,
      )
      assert.ok(message.due <= now, `${body} was delivered too early`)
      Object.assign(message, { id, holder: this, deadline: now + MSG_TIMEOUT_MS })
    }
  }
}

class Harness {
  readonly own = new MemoryBroker({ maxBytesPerFile: 1_024 })
  readonly channels = new Map<string, ModelChannel>()
  readonly shards = new Map<number, ShardTopics>()
  consumers: ModelConsumer[] = []
  #published = 0

  constructor() {
    this.ensureChannel('a')
  }

  get now(): number {
    return this.own.clock.now()
  }

  ensureChannel(name: string): ModelChannel {
    this.own.channel('t', name)
    let model = this.channels.get(name)
    if (model === undefined) this.channels.set(name, (model = new ModelChannel()))
    return model
  }

  #bodies(node: string, count: number): string[] {
    return Array.from({ length: count }, () => `${node} ${++this.#published}`)
  }

  publish(count: number, delayMs: number): void {
    for (const body of this.#bodies('own', count)) {
      this.own.publish('t', body, delayMs)
      for (const model of this.channels.values()) model.add(body, this.now + delayMs)
    }
  }

  /** Lets another node write a log with these channels, and serves that as a partition. */
  addPartition(names: readonly string[], count: number, finished: number): void {
    const nodeId = 8 + this.shards.size
    if (this.shards.size === MAX_NODES) return
    const other = otherNode(nodeId)
    for (const name of names) other.channel('t', name)
    const bodies = this.#bodies(`node ${nodeId}`, count)
    other.mpub(bodies)
    const settled = new Set<string>()
    if (names.length > 0) {
      const consumer = other.consume(names[0], { readyCount: finished * 2 })
      other.run()
      for (const delivery of consumer.take().slice(0, finished)) {
        consumer.finish(delivery)
        settled.add(delivery.body)
      }
    }
    // Its checkpoints are written.
    other.advance(2_000)
    this.shards.set(nodeId, addPartition(this.own, other))
    for (const name of names) this.ensureChannel(name)
    for (const [name, model] of this.channels) {
      if (names.length > 0 && !names.includes(name)) continue
      for (const body of bodies) if (name !== names[0] || !settled.has(body)) model.add(body)
    }
  }

  /** Closes a partition and serves it again. */
  async reopen(nodeId: number): Promise<void> {
    const shard = this.shards.get(nodeId)
    if (shard === undefined) return
    await shard.close()
    this.shards.set(nodeId, openShard(this.own, nodeId))
    for (const { pending } of this.channels.values()) {
      for (const [body, message] of pending) {
        if (body.startsWith(`node ${nodeId}`)) message.holder = undefined
      }
    }
  }

  leave(consumer: ModelConsumer): void {
    consumer.leave()
    this.consumers = this.consumers.filter((other) => other !== consumer)
    for (const [, message] of consumer.model.heldBy(consumer, this.now)) message.holder = undefined
  }

  check(): void {
    this.own.run()
    for (const [name, model] of this.channels) {
      const { depth, inFlightCount, deferredCount } = this.own.channel('t', name).stats()
      const counts = `${name}: ${depth} waiting, ${inFlightCount} in flight, ${deferredCount} deferred`
      assert.equal(depth + inFlightCount + deferredCount, model.pending.size, counts)
      let held = 0
      for (const consumer of this.consumers) {
        if (consumer.model !== model) continue
        const count = model.heldBy(consumer, this.now).length
        assert.equal(consumer.inFlight + consumer.inFlightElsewhere, count, 'held by a consumer')
        held += count
        const isServed = consumer.room() <= 0 || model.isPaused || depth === 0
        assert.ok(isServed, `${counts}, though a consumer has room`)
      }
      assert.equal(inFlightCount, held, counts)
    }
  }

  /** Checks that every pending message is eventually delivered. */
  async finishAll(): Promise<void> {
    for (const consumer of this.consumers) this.leave(consumer)
    for (const [name, model] of this.channels) {
      this.own.t.setChannelPaused(this.own.channel('t', name), false)
      model.isPaused = false
      this.consumers.push(new ModelConsumer(this.own, name, model, 1_000))
    }
    for (let i = 0; i < 20; i++) {
      this.check()
      for (const consumer of this.consumers) finish(this, consumer, Infinity)
      this.own.advance(STEP_MS)
    }
    for (const [name, { pending }] of this.channels) assert.deepEqual([...pending.keys()], [], name)
    for (const { parts } of this.shards.values()) assert.deepEqual(parts.filter(hasPending), [])
    await this.own.close()
  }
}

function hasPending(part: TopicPart): boolean {
  return part.hasPending(1, part.endSequence)
}

function finish({ now }: Harness, consumer: ModelConsumer, limit: number): void {
  for (const [body, { id }] of consumer.model.heldBy(consumer, now).slice(0, limit)) {
    assert.equal(consumer.finish({ id }), 'done')
    consumer.model.pending.delete(body)
  }
}

type Step = (harness: Harness) => void | Promise<void>

/** Gives a step a description for failure reports. */
function named(name: string, step: Step): Step {
  return Object.assign(step, { [fc.toStringMethod]: () => name })
}

const channelName = fc.constantFrom('a', 'b', 'c')
const smallCount = fc.nat({ max: 12 })
const delay = fc.constantFrom(0, 0, 50, 1_250)

/** A step that one of the consumers performs, with a random count. */
function byConsumer(
  name: string,
  act: (harness: Harness, consumer: ModelConsumer, count: number) => void,
): fc.Arbitrary<Step> {
  return fc.tuple(fc.nat({ max: 99 }), smallCount).map(([at, count]) =>
    named(`consumer ${at} ${name} ${count}`, (harness) => {
      const consumer = harness.consumers[at % Math.max(harness.consumers.length, 1)]
      if (consumer !== undefined) act(harness, consumer, count)
    }),
  )
}

const publish = fc
  .tuple(smallCount, delay)
  .map(([count, delayMs]) =>
    named(`publish ${count} in ${delayMs} ms`, (harness) => harness.publish(count, delayMs)),
  )

const addLog = fc
  .tuple(fc.uniqueArray(channelName, { maxLength: 2 }), fc.integer({ min: 1, max: 30 }), smallCount)
  .map(([names, count, finished]) =>
    named(`add a partition with ${count} on [${names.join()}], ${finished} finished`, (harness) =>
      harness.addPartition(names, count, finished),
    ),
  )

const reopen = fc
  .integer({ min: 8, max: 7 + MAX_NODES })
  .map((nodeId) => named(`reopen node ${nodeId}`, (harness) => harness.reopen(nodeId)))

const subscribe = fc.tuple(channelName, smallCount).map(([name, readyCount]) =>
  named(`subscribe to ${name}, ready for ${readyCount}`, (harness) => {
    if (harness.consumers.length === 5) return
    const model = harness.ensureChannel(name)
    harness.consumers.push(new ModelConsumer(harness.own, name, model, readyCount))
  }),
)

const requeue = delay.chain((delayMs) =>
  byConsumer(`requeues for ${delayMs} ms`, (harness, consumer, count) => {
    for (const [, message] of consumer.model.heldBy(consumer, harness.now).slice(0, count)) {
      assert.equal(consumer.requeue(message, delayMs), 'done')
      Object.assign(message, { holder: undefined, due: harness.now + delayMs })
    }
  }),
)

const touch = byConsumer('touches', (harness, consumer, count) => {
  for (const [, message] of consumer.model.heldBy(consumer, harness.now).slice(0, count)) {
    assert.equal(consumer.touch(message), 'done')
    message.deadline = harness.now + MSG_TIMEOUT_MS
  }
})

const finishOthers = byConsumer('finishes what it does not hold', ({ now }, consumer) => {
  for (const { id, holder, deadline } of consumer.model.pending.values()) {
    if (id === '' || (holder === consumer && deadline > now)) continue
    const isHeld = holder !== undefined && deadline > now
    assert.equal(consumer.finish({ id }), isHeld ? 'not owned' : 'not in flight')
  }
})

const advance = smallCount.map((steps) =>
  named(`advance ${steps} steps`, (harness) => {
    for (let i = 0; i < steps; i++) {
      harness.own.advance(STEP_MS)
      harness.check()
    }
  }),
)

const pause = fc.tuple(channelName, fc.boolean()).map(([name, isPaused]) =>
  named(`${isPaused ? 'pause' : 'unpause'} ${name}`, (harness) => {
    const model = harness.ensureChannel(name)
    harness.own.t.setChannelPaused(harness.own.channel('t', name), isPaused)
    model.isPaused = isPaused
  }),
)

const empty = channelName.map((name) =>
  named(`empty ${name}`, (harness) => {
    const model = harness.ensureChannel(name)
    harness.own.t.emptyChannel(harness.own.channel('t', name))
    model.pending.clear()
  }),
)

const anyStep = fc.oneof(
  publish,
  addLog,
  reopen,
  subscribe,
  byConsumer('leaves', (harness, consumer) => harness.leave(consumer)),
  byConsumer('is ready for', (_, consumer, count) =>
    consumer.setReady(Math.max(count, consumer.readyCount)),
  ),
  byConsumer('finishes', finish),
  byConsumer('finishes', finish),
  requeue,
  touch,
  finishOthers,
  advance,
  pause,
  empty,
)

export async function checkJoinedLogs(runs: number): Promise<void> {
  await fc.assert(
    fc.property(fc.array(anyStep, { maxLength: 60, size: 'max' }), async (steps) => {
      const harness = new Harness()
      for (const run of steps) {
        await run(harness)
        harness.check()
      }
      await harness.finishAll()
    }),
    { numRuns: runs },
  )
}
