// A channel with a filter must behave like its twin: a channel without one, on a topic that gets only
// the matching messages. Both go through the same random steps.
//
// The order among keys, and between redeliveries and new messages, depends on what is in memory. So
// only the mode `serial`, which has neither, compares the order. Elsewhere the consumer takes all.

import assert from 'node:assert/strict'

import { Random } from '@tsq/testing'

import type { Consumer, Delivery } from '../support/consumer.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { pagesOf } from '../support/pages.ts'
import { seek } from '../support/seek.ts'

const STEPS = 120

class Side {
  broker: MemoryBroker
  consumer: Consumer | undefined
  inFlight: Delivery[] = []
  readonly hasFilter: boolean

  constructor(broker: MemoryBroker, settings: object, hasFilter: boolean) {
    this.broker = broker
    this.hasFilter = hasFilter
    const filter = hasFilter ? 'json:/type in wanted' : 'off'
    broker.t.changeSettings({ ...settings, filter }, broker.c.name)
  }

  /** What consumers and operators see. */
  observe(comparesOrder: boolean): object {
    const { broker } = this
    broker.pass(3)
    const taken = this.consumer?.take() ?? []
    if (!comparesOrder) taken.sort((a, b) => a.body.localeCompare(b.body))
    this.inFlight.push(...taken)
    const {
      depth,
      inFlightCount,
      deferredCount,
      messageCount,
      finishCount,
      droppedCount,
      deadCount,
      missingKeyCount,
    } = broker.c.stats()
    return {
      delivered: taken.map(({ body, attempts }) => `${body} ${attempts}`),
      listed: pagesOf(broker, { state: 'pending', limit: 1_000 })[0]!.messages.map(
        ({ body_base64: body, state }) => `${atob(body)} ${state}`,
      ),
      counts: {
        depth,
        inFlightCount,
        deferredCount,
        messageCount,
        finishCount,
        droppedCount,
        deadCount,
        missingKeyCount,
      },
    }
  }

  leave(): void {
    this.consumer?.leave()
    this.consumer = undefined
    this.inFlight = []
  }
}

type Step = (side: Side) => unknown

function replay(side: Side): void {
  side.inFlight = []
  seek(side.broker, 'beginning')
}

function pause({ broker }: Side): void {
  broker.t.setChannelPaused(broker.c, !broker.c.isPaused)
}

export async function runTwins(seed: number): Promise<void> {
  const random = new Random(seed)
  const mode = random.pick(['serial', 'plain', 'limited', 'ordered'] as const)
  const hasHistory = mode !== 'limited' && random.chance(0.5)
  const hasDelays = mode === 'plain' || mode === 'ordered'
  const options = {
    maxBytesPerFile: random.pick([600, 100_000]),
    tailBytesPerTopic: random.pick([1, 1024 * 1024]),
    topics: hasHistory ? [{ match: 't', retain_for: '1d' }] : [],
  }
  const settings = {
    max_attempts: mode === 'serial' ? 0 : random.pick([0, 2]),
    ...(mode === 'ordered' && { order_by: 'json:/key' }),
    ...(mode === 'limited' && { max_depth: 4, when_full: 'drop_oldest' }),
  }
  const sides = [true, false].map((has) => new Side(new MemoryBroker(options), settings, has))
  let count = 0

  const publish = (): Step => {
    const messages = Array.from({ length: random.between(1, 8) }, () => {
      const isWanted = random.chance(0.4)
      const fields = isWanted ? { type: 'wanted', key: random.below(3) } : { type: 'other' }
      const delayMs = hasDelays && random.chance(0.15) ? 500 + count : 0
      return { isWanted, delayMs, body: JSON.stringify({ n: ++count, ...fields }) }
    })
    return ({ broker, hasFilter }) => {
      for (const { isWanted, body, delayMs } of messages)
        if (isWanted || hasFilter) broker.publish('t', body, delayMs)
    }
  }
  const respond = (): Step => {
    const delayMs = mode === 'serial' ? undefined : random.pick([undefined, undefined, 0, 300])
    return ({ consumer, inFlight }) => {
      const delivery = inFlight.shift()
      if (delivery === undefined) return
      const outcome =
        delayMs === undefined ? consumer!.finish(delivery) : consumer!.requeue(delivery, delayMs)
      assert.equal(outcome, 'done')
    }
  }
  const subscribe: Step = (side) => {
    const readyCount = mode === 'serial' ? 1 : 1_000
    side.consumer ??= side.broker.consume('c', { readyCount, msgTimeoutMs: 600_000 })
  }
  const restart: Step = async (side) => {
    if (mode === 'serial') {
      side.consumer?.setReady(0)
      for (const delivery of side.inFlight) side.consumer!.finish(delivery)
    }
    side.broker = await side.broker.reopen()
    side.consumer = undefined
    side.inFlight = []
  }

  for (let i = 0; i < STEPS; i++) {
    const step = random.weighted<Step>([
      [8, publish()],
      [20, respond()],
      [4, subscribe],
      [3, ({ broker }) => broker.pass(1_100)],
      [mode === 'serial' ? 0 : 1, (side) => side.leave()],
      [1, pause],
      [1, restart],
      [hasHistory ? 1 : 0, replay],
    ])
    for (const side of sides) await step(side)
    const [filtered, twin] = sides.map((side) => side.observe(mode === 'serial'))
    const context = { seed, mode, step: i }
    assert.deepEqual({ context, ...filtered }, { context, ...twin })
  }
}
