// Mixes random seeks with other operations, and compares each channel with a model of its pending messages.

import assert from 'node:assert/strict'

import { Random, SEED } from '@tsq/testing'

import type { Consumer, Delivery } from '../support/consumer.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { seek } from '../support/seek.ts'

const CHANNELS = ['a', 'b'] as const
type Name = (typeof CHANNELS)[number]
const STEPS = 120
const MAX_DELAY_MS = 20_000
const KEYS = ['x', 'y', undefined]

interface Published {
  readonly id: string
  readonly atMs: number
}

/** The messages that a channel must get, and those that it may get: after a crash, also those finished since the last checkpoint. */
class ChannelModel {
  pending = new Set<number>()
  allowed = new Set<number>()

  reset(pending: Iterable<number>, allowed: Iterable<number>): void {
    this.pending = new Set(pending)
    this.allowed = new Set(allowed)
  }
}

class Scenario {
  readonly #random: Random
  #broker: MemoryBroker
  #consumers: Consumer[] = []
  readonly #published: Published[] = []
  readonly #models = new Map<Name, ChannelModel>(CHANNELS.map((name) => [name, new ChannelModel()]))
  #wasKilled = false
  readonly #trace: string[] = []

  constructor(seed: number) {
    this.#random = new Random(seed)
    this.#broker = new MemoryBroker({
      topics: [
        { match: 't', retain_for: '10d', order_by: this.#random.pick(['off', 'json:/key']) },
      ],
      maxBytesPerFile: this.#random.pick([300, 3_000, 1_000_000]),
      tailBytesPerTopic: this.#random.pick([1, 1024 * 1024]),
      maxReqTimeoutMs: MAX_DELAY_MS,
    })
    for (const name of CHANNELS) this.#broker.channel('t', name)
  }

  async run(): Promise<void> {
    try {
      for (let i = 0; i < STEPS; i++) await this.#step()
      for (const name of CHANNELS) this.#drain(name)
    } catch (error) {
      const scenario = this.#trace.slice(-40).join('\n')
      throw new Error(`${(error as Error).message}\n${scenario}`, { cause: error })
    }
  }

  async #step(): Promise<void> {
    const random = this.#random
    const name = random.pick(CHANNELS)
    const act = random.weighted<() => void | Promise<void>>([
      [10, () => this.#publish(random.chance(0.3) ? random.between(1, 5_000) : 0)],
      [5, () => this.#broker.advance(random.pick([1, 300, 2_000]))],
      [4, () => this.#subscribe(name)],
      [10, () => this.#respond()],
      [3, () => this.#seek(name)],
      [1, () => this.#copy(name)],
      [1, () => this.#restart(() => this.#broker.reopen())],
      [1, () => this.#restart(() => this.#broker.afterKill())],
    ])
    await act()
    this.#broker.run()
    for (const consumer of this.#consumers) this.#checkDeliveries(consumer)
  }

  #publish(delayMs: number): void {
    const number = this.#published.length
    const key = this.#random.pick(KEYS)
    this.#trace.push(`publish ${number} of ${key} in ${delayMs} ms`)
    const { from } = this.#broker.publish('t', JSON.stringify({ number, key }), delayMs)
    this.#published.push({
      id: this.#broker.t.intake.idOf(from),
      atMs: this.#broker.clock.wallMs(),
    })
    for (const { pending, allowed } of this.#models.values()) {
      pending.add(number)
      allowed.add(number)
    }
    this.#broker.run()
  }

  #subscribe(name: Name): void {
    this.#trace.push(`subscribe to ${name}`)
    const readyCount = this.#random.pick([1, 3, 100])
    this.#consumers.push(this.#broker.consume(name, { readyCount }))
  }

  /** Checks that no delivered message is before the channel's position. */
  #checkDeliveries(consumer: Consumer): void {
    const { pending, allowed } = this.#modelOf(consumer)
    for (const { body } of consumer.deliveries.slice(this.#checkedCounts.get(consumer) ?? 0)) {
      const isExpected = (this.#wasKilled ? allowed : pending).has(numberIn(body))
      assert.ok(isExpected, `${consumer.channel.name} got ${body}, which is before its position`)
    }
    this.#checkedCounts.set(consumer, consumer.deliveries.length)
  }

  readonly #checkedCounts = new Map<Consumer, number>()

  #modelOf({ channel }: Consumer): ChannelModel {
    return this.#models.get(channel.name as string as Name)!
  }

  #respond(): void {
    if (this.#consumers.length === 0) return
    const consumer = this.#random.pick(this.#consumers)
    for (const delivery of consumer.take()) {
      const chosen = this.#random.below(10)
      if (chosen < 7) this.#finish(consumer, delivery)
      else if (chosen < 9) consumer.requeue(delivery, this.#random.pick([0, 500]))
    }
    if (!this.#random.chance(0.2)) return
    this.#consumers = this.#consumers.filter((other) => other !== consumer)
    consumer.leave()
  }

  #finish(consumer: Consumer, delivery: Delivery): void {
    const outcome = consumer.finish(delivery)
    this.#trace.push(`${consumer.channel.name} finishes ${delivery.body}: ${outcome}`)
    if (outcome === 'done') this.#modelOf(consumer).pending.delete(numberIn(delivery.body))
  }

  #seek(name: Name): void {
    const at = this.#random.below(this.#published.length + 1)
    const message = this.#published[at]
    const kind = this.#random.pick(['beginning', 'end', 'id', 'time'] as const)
    let position: string = kind
    let first = kind === 'beginning' ? 0 : this.#published.length
    if (message !== undefined && kind === 'id') {
      position = message.id
      first = at
    } else if (message !== undefined && kind === 'time') {
      position = new Date(message.atMs).toISOString()
      first = this.#published.findIndex(({ atMs }) => atMs >= message.atMs)
    } else if (kind !== 'beginning') {
      position = 'end'
    }
    this.#trace.push(`${name} seeks to ${position}, which is ${first}`)
    const pending = [...this.#published.keys()].filter((number) => number >= first)
    this.#models.get(name)!.reset(pending, pending)
    assert.equal(seek(this.#broker, position, this.#broker.channel('t', name)), pending.length)
  }

  #copy(name: Name): void {
    const source = name === 'a' ? 'b' : 'a'
    this.#trace.push(`${name} copies ${source}`)
    const { pending, allowed } = this.#models.get(source)!
    this.#models.get(name)!.reset(pending, this.#wasKilled ? allowed : pending)
    seek(this.#broker, `channel:${source}`, this.#broker.channel('t', name))
  }

  async #restart(next: () => MemoryBroker | Promise<MemoryBroker>): Promise<void> {
    const before = this.#broker
    this.#broker = await next()
    const isKill = before.clock !== this.#broker.clock
    this.#trace.push(isKill ? 'kill' : 'restart')
    this.#wasKilled ||= isKill
    this.#consumers = []
  }

  /** Whatever happened, a consumer that only finishes gets everything. */
  #drain(name: Name): void {
    for (const consumer of this.#consumers) consumer.leave()
    this.#consumers = []
    const last = this.#broker.consume(name)
    const { pending } = this.#models.get(name)!
    // With order only one of each key is delivered at a time.
    for (let i = 0; i < 10 || last.inFlight > 0; i++) {
      this.#broker.advance(i < 10 ? MAX_DELAY_MS : 1)
      this.#checkDeliveries(last)
      for (const delivery of last.take()) this.#finish(last, delivery)
      this.#broker.run()
    }
    assert.deepEqual([...pending], [], `${name} never got them`)
    const { depth, inFlightCount, deferredCount } = last.channel.stats()
    assert.equal(depth + inFlightCount + deferredCount, 0)
    last.leave()
  }
}

function numberIn(body: string): number {
  return (JSON.parse(body) as { readonly number: number }).number
}

export async function checkSeeks(runs: number): Promise<void> {
  for (let seed = SEED; seed < SEED + runs; seed++) {
    try {
      await new Scenario(seed).run()
    } catch (error) {
      throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error })
    }
  }
}
