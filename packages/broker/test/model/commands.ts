import assert from 'node:assert/strict'

import { type ChannelName, withHeaders } from '@tsq/protocol'
import * as fc from '@tsq/testing/fast-check'

import { cancelMessage } from '../../src/topic/cancelling.ts'
import type { Model } from './model.ts'
import { bodyOf, idOf, ModelConsumer, type Harness } from './harness.ts'

/** An operation on both the broker and its model, with a description for failure reports. */
class Step implements fc.AsyncCommand<Model, Harness> {
  readonly #name: string
  readonly #run: (model: Model, harness: Harness) => void | Promise<void>

  constructor(name: string, run: (model: Model, harness: Harness) => void | Promise<void>) {
    this.#name = name
    this.#run = run
  }

  check(): boolean {
    return true
  }

  async run(model: Model, harness: Harness): Promise<void> {
    await this.#run(model, harness)
    harness.assertSame(model)
  }

  toString(): string {
    return this.#name
  }
}

const MAX_CONSUMERS = 5
const anyIndex = fc.nat({ max: 999 })
const channelName = fc.constantFrom('a', 'a', 'b', 'c#ephemeral')
/** A delay that ends between two clock steps. */
const delay = fc.integer({ min: 0, max: 15 }).map((steps) => steps * 100 + 30)
const bodyBytes = fc.oneof(
  { weight: 6, arbitrary: fc.constant(60) },
  { weight: 1, arbitrary: fc.constant(50_000) },
)

const publish = fc.tuple(bodyBytes).map(
  ([bytes]) =>
    new Step(`publish ${bytes} bytes`, (model, harness) => {
      harness.broker.publish('t', bodyOf(model.publish(0), bytes))
    }),
)

const publishWithHeaders = fc.tuple(bodyBytes).map(
  ([bytes]) =>
    new Step(`publish ${bytes} bytes with headers`, (model, harness) => {
      const number = model.publish(0)
      model.withHeaders.add(number)
      harness.broker.publish('t', bodyOf(number, bytes), 0, { number })
    }),
)

const publishMany = fc.tuple(fc.integer({ min: 1, max: 30 }), bodyBytes).map(
  ([count, bytes]) =>
    new Step(`publish ${count} of ${bytes} bytes`, (model, harness) => {
      const bodies = Array.from({ length: count }, () => bodyOf(model.publish(0), bytes))
      harness.broker.publishMany('t', bodies)
    }),
)

const publishDeferred = delay.map(
  (delayMs) =>
    new Step(`publish in ${delayMs} ms`, (model, harness) => {
      harness.broker.publish('t', bodyOf(model.publish(delayMs), 60), delayMs)
    }),
)

const publishForOne = fc.tuple(channelName, fc.boolean()).map(
  ([name, hasHeaders]) =>
    new Step(`publish for ${name} alone${hasHeaders ? ', with headers' : ''}`, (model, harness) => {
      const number = model.publish(0, name)
      const body = Buffer.from(bodyOf(number, 60))
      if (hasHeaders) model.withHeaders.add(number)
      const headers = Buffer.from(JSON.stringify({ number }))
      const message = hasHeaders ? withHeaders(headers, body) : body
      harness.broker.t.intake.publishFor(name as ChannelName, message, hasHeaders)
    }),
)

const cancel = anyIndex.map(
  (at) =>
    new Step(`cancel ${at}`, (model, harness) => {
      const number = 1 + (at % (model.published + 1))
      // Where ids are compared, a publish of this turn may replace the message, so it is written first.
      if (harness.broker.t.intake.deduplicates && model.isCommitted(number)) model.commit()
      void cancelMessage(harness.broker.t, idOf(number))
      model.cancel(number)
    }),
)

const runTurn = fc.constant(
  new Step('run', (model, harness) => {
    harness.run(model)
    harness.assertNoIdleConsumer(model)
  }),
)

const advance = fc.integer({ min: 1, max: 12 }).map(
  (steps) =>
    new Step(`advance ${steps} steps`, (model, harness) => {
      for (let i = 0; i < steps; i++) {
        harness.step(model)
        harness.assertSame(model)
        harness.assertNoIdleConsumer(model)
      }
    }),
)

const settings = fc.record(
  {
    readyCount: fc.oneof(fc.integer({ min: 0, max: 4 }), fc.integer({ min: 0, max: 60 })),
    msgTimeoutMs: fc.constantFrom(450, 1_050),
    isSlow: fc.boolean(),
    takesHeaders: fc.boolean(),
  },
  { noNullPrototype: true },
)

const subscribe = fc.tuple(channelName, settings).map(
  ([name, chosen]) =>
    new Step(`subscribe to ${name} ${JSON.stringify(chosen)}`, (model, harness) => {
      if (harness.consumers.length >= MAX_CONSUMERS) return
      const channel = harness.channel(name)
      const consumer = new ModelConsumer(channel, model.channel(name), model, chosen)
      harness.consumers.push(consumer)
    }),
)

/** A step that one of the consumers performs. */
function byConsumer(
  name: string,
  at: number,
  run: (consumer: ModelConsumer, model: Model, harness: Harness) => void,
): Step {
  return new Step(`consumer ${at} ${name}`, (model, harness) => {
    const consumer = harness.consumers[at % Math.max(harness.consumers.length, 1)]
    if (consumer !== undefined) run(consumer, model, harness)
  })
}

const unsubscribe = anyIndex.map((at) =>
  byConsumer('leaves', at, (consumer, model, harness) => harness.remove(model, consumer)),
)

const setReady = fc
  .tuple(anyIndex, fc.oneof(fc.integer({ min: 0, max: 4 }), fc.integer({ min: 0, max: 60 })))
  .map(([at, count]) => byConsumer(`is ready for ${count}`, at, (one) => one.setReady(count)))

const pushBack = anyIndex.map((at) => byConsumer('pushes back', at, (one) => one.pushBack()))
const drain = anyIndex.map((at) => byConsumer('drains', at, (one) => one.drain()))

/** Mostly a message that the consumer holds, sometimes any other. */
function pick(consumer: ModelConsumer, model: Model, at: number): number {
  const held = consumer.modelChannel.heldBy(consumer.id)
  if (held.length === 0 || at % 10 === 0) return 1 + (at % (model.published + 1))
  return held[Math.floor((at / 1_000) * held.length)]!.number
}

const finish = fc.tuple(anyIndex, anyIndex).map(([at, message]) =>
  byConsumer(`finishes ${message}`, at, (consumer, model) => {
    const number = pick(consumer, model, message)
    const expected = consumer.modelChannel.outcomeFor(number, consumer.id)
    assert.equal(consumer.finish({ id: idOf(number) }), expected)
    if (expected === 'done') consumer.modelChannel.finished(number)
  }),
)

const finishMost = fc.tuple(anyIndex, fc.integer({ min: 1, max: 9 })).map(([at, kept]) =>
  byConsumer(`finishes all but one in ${kept}`, at, (consumer) => {
    for (const [i, { number }] of consumer.modelChannel.heldBy(consumer.id).entries()) {
      if (kept > 1 && i % kept === 0) continue
      assert.equal(consumer.finish({ id: idOf(number) }), 'done')
      consumer.modelChannel.finished(number)
    }
  }),
)

const requeue = fc
  .tuple(anyIndex, anyIndex, fc.oneof(fc.constant(0), delay))
  .map(([at, message, delayMs]) =>
    byConsumer(`requeues ${message} for ${delayMs} ms`, at, (consumer, model) => {
      const { modelChannel } = consumer
      const number = pick(consumer, model, message)
      const expected = modelChannel.outcomeFor(number, consumer.id)
      assert.equal(consumer.requeue({ id: idOf(number) }, delayMs), expected)
      if (expected !== 'done') return
      const entry = modelChannel.messages.get(number)!
      entry.state = delayMs > 0 ? 'deferred' : 'waiting'
      entry.due = model.now + delayMs
      modelChannel.requeueCount += 1
    }),
  )

const touch = fc.tuple(anyIndex, anyIndex).map(([at, message]) =>
  byConsumer(`touches ${message}`, at, (consumer, model) => {
    const number = pick(consumer, model, message)
    const expected = consumer.modelChannel.outcomeFor(number, consumer.id)
    assert.equal(consumer.touch({ id: idOf(number) }), expected)
    if (expected !== 'done') return
    const entry = consumer.modelChannel.messages.get(number)!
    const cap = entry.deliveredAt + model.settings.maxMsgTimeoutMs
    entry.deadline = Math.min(model.now + consumer.msgTimeoutMs, cap)
  }),
)

const pauseTopic = fc.boolean().map(
  (isPaused) =>
    new Step(isPaused ? 'pause topic' : 'unpause topic', (model, harness) => {
      harness.broker.t.setPaused(isPaused)
      model.setPaused(isPaused)
    }),
)

const emptyTopic = fc.constant(
  new Step('empty topic', (model, harness) => {
    harness.broker.t.empty()
    model.empty()
  }),
)

const pauseChannel = fc.tuple(channelName, fc.boolean()).map(
  ([name, isPaused]) =>
    new Step(`${isPaused ? 'pause' : 'unpause'} ${name}`, (model, harness) => {
      const modelChannel = model.channels.get(name)
      if (modelChannel === undefined) return
      harness.broker.t.setChannelPaused(harness.channel(name), isPaused)
      modelChannel.isPaused = isPaused
    }),
)

const emptyChannel = channelName.map(
  (name) =>
    new Step(`empty ${name}`, (model, harness) => {
      const modelChannel = model.channels.get(name)
      if (modelChannel === undefined) return
      harness.broker.t.emptyChannel(harness.channel(name))
      modelChannel.empty()
    }),
)

const createChannel = fc.constant(
  new Step('make b', (model, harness) => {
    harness.channel('b')
    model.channel('b')
  }),
)

const deleteChannel = fc.constant(
  new Step('delete b', (model, harness) => {
    if (!model.channels.has('b')) return
    const channel = harness.channel('b')
    harness.broker.t.deleteChannel(channel.name)
    model.channels.delete('b')
    for (const consumer of harness.consumers) {
      if (consumer.channel === channel) harness.remove(model, consumer)
    }
  }),
)

const reopen = fc.tuple(fc.boolean(), fc.nat({ max: 8 })).map(
  ([consumersLeaveFirst, downSteps]) =>
    new Step(
      `reopen after ${downSteps} steps${consumersLeaveFirst ? ', with no consumers left' : ''}`,
      async (model, harness) => {
        if (consumersLeaveFirst)
          for (const consumer of harness.consumers) harness.remove(model, consumer)
        await harness.reopen(model, downSteps)
      },
    ),
)

/** Frequent commands are listed more than once. */
export const anyCommand: fc.Arbitrary<fc.AsyncCommand<Model, Harness>>[] = [
  publish,
  publishWithHeaders,
  publishMany,
  publishMany,
  publishDeferred,
  publishForOne,
  cancel,
  runTurn,
  runTurn,
  runTurn,
  advance,
  subscribe,
  subscribe,
  unsubscribe,
  setReady,
  pushBack,
  drain,
  finish,
  finishMost,
  finishMost,
  requeue,
  requeue,
  touch,
  pauseTopic,
  pauseChannel,
  emptyTopic,
  emptyChannel,
  createChannel,
  deleteChannel,
  reopen,
]
