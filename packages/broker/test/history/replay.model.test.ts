// Mixes random seeks with other operations, and compares each channel with a model of its pending messages.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { type Consumer, type Delivery } from '../support/consumer.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { seek } from '../support/seeking.ts'

const CHANNELS = ['a', 'b'] as const
type Name = (typeof CHANNELS)[number]
const STEPS = 120
const LONGEST_MS = 20_000
const KEYS = ['x', 'y', undefined]

interface Published {
  readonly id: string
  readonly atMs: number
}

/** The messages that a channel must get, and those that it may get: after a crash, also those finished since the last checkpoint. */
class ChannelModel {
  owed = new Set<number>()
  allowed = new Set<number>()

  begin(owed: Iterable<number>, allowed: Iterable<number>): void {
    this.owed = new Set(owed)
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
  readonly #told: string[] = []

  constructor(seed: number) {
    this.#random = new Random(seed)
    this.#broker = new MemoryBroker({
      topics: [
        { match: 't', retain_for: '10d', order_by: this.#random.pick(['off', 'json:/key']) },
      ],
      maxBytesPerFile: this.#random.pick([300, 3_000, 1_000_000]),
      tailBytesPerTopic: this.#random.pick([1, 1024 * 1024]),
      maxReqTimeoutMs: LONGEST_MS,
    })
    for (const name of CHANNELS) this.#broker.channel('t', name)
  }

  async run(): Promise<void> {
    try {
      for (let i = 0; i < STEPS; i++) await this.#step()
      for (const name of CHANNELS) this.#drain(name)
    } catch (error) {
      const scenario = this.#told.slice(-40).join('\n')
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
      [10, () => this.#answer()],
      [3, () => this.#seek(name)],
      [1, () => this.#copy(name)],
      [1, () => this.#startAgain(() => this.#broker.reopen())],
      [1, () => this.#startAgain(() => this.#broker.afterKill())],
    ])
    await act()
    this.#broker.run()
    for (const consumer of this.#consumers) this.#look(consumer)
  }

  #publish(delayMs: number): void {
    const number = this.#published.length
    const key = this.#random.pick(KEYS)
    this.#told.push(`publish ${number} of ${key} in ${delayMs} ms`)
    const { from } = this.#broker.publish('t', JSON.stringify({ number, key }), delayMs)
    this.#published.push({
      id: this.#broker.t.intake.idOf(from),
      atMs: this.#broker.clock.wallMs(),
    })
    for (const { owed, allowed } of this.#models.values()) {
      owed.add(number)
      allowed.add(number)
    }
    this.#broker.run()
  }

  #subscribe(name: Name): void {
    this.#told.push(`subscribe to ${name}`)
    const readyCount = this.#random.pick([1, 3, 100])
    this.#consumers.push(this.#broker.consume(name, { readyCount }))
  }

  /** Checks that no delivered message is before the channel's position. */
  #look(consumer: Consumer): void {
    const { owed, allowed } = this.#modelOf(consumer)
    for (const { body } of consumer.deliveries.slice(this.#seen.get(consumer) ?? 0)) {
      const isRight = (this.#wasKilled ? allowed : owed).has(numberIn(body))
      assert.ok(isRight, `${consumer.channel.name} got ${body}, which it is past`)
    }
    this.#seen.set(consumer, consumer.deliveries.length)
  }

  readonly #seen = new Map<Consumer, number>()

  #modelOf({ channel }: Consumer): ChannelModel {
    return this.#models.get(channel.name as string as Name)!
  }

  #answer(): void {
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
    this.#told.push(`${consumer.channel.name} finishes ${delivery.body}: ${outcome}`)
    if (outcome === 'done') this.#modelOf(consumer).owed.delete(numberIn(delivery.body))
  }

  #seek(name: Name): void {
    const at = this.#random.below(this.#published.length + 1)
    const message = this.#published[at]
    const kind = this.#random.pick(['beginning', 'end', 'id', 'time'] as const)
    let place: string = kind
    let first = kind === 'beginning' ? 0 : this.#published.length
    if (message !== undefined && kind === 'id') {
      place = message.id
      first = at
    } else if (message !== undefined && kind === 'time') {
      place = new Date(message.atMs).toISOString()
      first = this.#published.findIndex(({ atMs }) => atMs >= message.atMs)
    } else if (kind !== 'beginning') {
      place = 'end'
    }
    this.#told.push(`${name} goes to ${place}, which is ${first}`)
    const owed = [...this.#published.keys()].filter((number) => number >= first)
    this.#models.get(name)!.begin(owed, owed)
    assert.equal(seek(this.#broker, place, this.#broker.channel('t', name)), owed.length)
  }

  #copy(name: Name): void {
    const like = name === 'a' ? 'b' : 'a'
    this.#told.push(`${name} begins like ${like}`)
    const { owed, allowed } = this.#models.get(like)!
    this.#models.get(name)!.begin(owed, this.#wasKilled ? allowed : owed)
    seek(this.#broker, `channel:${like}`, this.#broker.channel('t', name))
  }

  async #startAgain(next: () => MemoryBroker | Promise<MemoryBroker>): Promise<void> {
    const before = this.#broker
    this.#broker = await next()
    const isKill = before.clock !== this.#broker.clock
    this.#told.push(isKill ? 'kill' : 'restart')
    this.#wasKilled ||= isKill
    this.#consumers = []
  }

  /** Whatever happened, a consumer that only finishes gets everything. */
  #drain(name: Name): void {
    for (const consumer of this.#consumers) consumer.leave()
    this.#consumers = []
    const last = this.#broker.consume(name)
    const { owed } = this.#models.get(name)!
    // With order only one of each key is delivered at a time.
    for (let i = 0; i < 10 || last.inFlight > 0; i++) {
      this.#broker.advance(i < 10 ? LONGEST_MS : 1)
      this.#look(last)
      for (const delivery of last.take()) this.#finish(last, delivery)
      this.#broker.run()
    }
    assert.deepEqual([...owed], [], `${name} never got them`)
    const { depth, inFlightCount, deferredCount } = last.channel.stats()
    assert.equal(depth + inFlightCount + deferredCount, 0)
    last.leave()
  }
}

function numberIn(body: string): number {
  return (JSON.parse(body) as { readonly number: number }).number
}

test('after any seek a channel gets everything from that position on, and nothing earlier', async () => {
  const first = SEED
  const count = Number(process.env['TSQ_MODEL_RUNS'] ?? 300)
  for (let seed = first; seed < first + count; seed++) {
    try {
      await new Scenario(seed).run()
    } catch (error) {
      throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error })
    }
  }
})
