// The settings model has too few keys and messages to reach the frame cache. Here a backlog of many keys exceeds the
// memory, while it is consumed unevenly, cancelled, compacted and restarted.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import type { Consumer, Delivery } from '../../support/consumer.ts'
import { MemoryBroker } from '../../support/memory-broker.ts'

const RUNS = Number(process.env['TSQ_KEY_RUNS'] ?? 12)
const STEPS = 300
const MAX_DELAY_MS = 20_000
const SETTINGS = [
  { order_by: 'json:/k' },
  { fair_by: 'json:/k', max_per_key: 2 },
  { order_by: 'json:/k', fair_by: 'json:/t' },
]

class Scenario {
  readonly #random: Random
  readonly #isOrdered: boolean
  readonly #keyCount: number
  #broker: MemoryBroker
  #consumer: Consumer
  #inFlight: Delivery[] = []
  /** The unsettled messages of each key by their number, ascending, with their sequence numbers. */
  readonly #unsettled = new Map<number, Map<number, number>>()
  #count = 0

  constructor(seed: number) {
    const random = new Random(seed)
    const settings = SETTINGS[seed % SETTINGS.length]!
    const maxBytesPerFile = random.pick([100_000, 700_000])
    this.#random = random
    this.#isOrdered = 'order_by' in settings
    this.#keyCount = random.pick([40, 400])
    this.#broker = new MemoryBroker({ maxBytesPerFile, tailBytes: 1, tailBytesPerTopic: 1 })
    this.#broker.t.changeSettings(settings, this.#broker.c.name)
    // A delivery at time 0 would count as none.
    this.#broker.advance(1)
    this.#consumer = this.#connect()
  }

  #connect(): Consumer {
    this.#inFlight = []
    return this.#broker.consume('c', { readyCount: 0, msgTimeoutMs: 1e9, isSlow: true })
  }

  async step(): Promise<void> {
    const random = this.#random
    const choice = random.below(100)
    if (choice < 12) this.#publish(random.between(100, 900))
    else if (choice < 35) this.#setReady(random.pick([0, 0, 1, 30, 300]))
    else if (choice < 70) this.#respond(0.1)
    else if (choice < 76) this.#cancel(random.next())
    else if (choice < 84) this.#pauseAtNextRead()
    else if (choice < 98) for (let i = random.below(14); i >= 0; i--) this.#broker.advance(1_000)
    else await this.#restart()
    this.#receive()
  }

  drain(): void {
    while (this.#broker.c.own.pendingCount > 0) {
      this.#setReady(300)
      this.#broker.advance(this.#inFlight.length === 0 ? 1_000 : 1)
      this.#receive()
      this.#respond(0)
    }
    assert.deepEqual(
      [...this.#unsettled.values()].flatMap((numbers) => [...numbers]),
      [],
    )
  }

  #publish(count: number): void {
    const first = this.#broker.t.log.endSequence
    const bodies = Array.from({ length: count }, (_, i) => {
      const k = Math.floor(this.#keyCount * this.#random.next() ** 2)
      const n = this.#count++
      this.#unsettled.set(
        k,
        (this.#unsettled.get(k) ?? new Map<number, number>()).set(n, first + i),
      )
      return bodyOf(k, n)
    })
    for (let i = 0; i < count; i += 50) this.#broker.mpub(bodies.slice(i, i + 50))
  }

  #setReady(count: number): void {
    this.#consumer.setReady(count)
  }

  /** Leaves a block that was read for a delivery unused, so that the log can change before it is. */
  #pauseAtNextRead(): void {
    const { files } = this.#broker
    const read = files.readLater.bind(files)
    files.readLater = (...args) => {
      files.readLater = read
      files.clock.soon(() => this.#setReady(0))
      read(...args)
    }
  }

  #receive(): void {
    this.#broker.run()
    for (const delivery of this.#consumer.take()) {
      const { k, n } = keysOf(delivery)
      const numbers = this.#unsettled.get(k)!
      assert.equal(delivery.body, bodyOf(k, n))
      assert.ok(numbers.has(n), `message ${n} is settled`)
      if (this.#isOrdered) assert.equal(n, numbers.keys().next().value)
      this.#inFlight.push(delivery)
    }
    if (this.#random.chance(0.5)) this.#consumer.drain()
  }

  #respond(failureRate: number): void {
    for (const delivery of this.#inFlight.splice(0)) {
      if (this.#random.chance(failureRate)) {
        assert.equal(this.#consumer.requeue(delivery, this.#random.below(MAX_DELAY_MS)), 'done')
        continue
      }
      const { k, n } = keysOf(delivery)
      assert.equal(this.#consumer.finish(delivery), 'done')
      this.#unsettled.get(k)!.delete(n)
    }
  }

  #cancel(share: number): void {
    const all = [...this.#unsettled.values()]
    const chosen = all
      .flatMap((numbers) => [...numbers.values()])
      .filter(() => this.#random.chance(share))
    const taken = new Set(
      this.#broker.c.own.admin.take(
        chosen.toSorted((a, b) => a - b),
        false,
      ),
    )
    for (const numbers of all) {
      for (const [n, sequence] of numbers) if (taken.has(sequence)) numbers.delete(n)
    }
  }

  async #restart(): Promise<void> {
    this.#consumer.drain()
    this.#broker = await this.#broker.reopen()
    this.#consumer = this.#connect()
  }
}

function bodyOf(k: number, n: number): string {
  return JSON.stringify({ k, t: k % 23, n, padding: String(n % 10).repeat(300 + (n % 700)) })
}

function keysOf({ body }: Delivery): { k: number; n: number } {
  return JSON.parse(body) as { k: number; n: number }
}

for (let seed = SEED; seed < SEED + RUNS; seed++) {
  test(`every message of many keys is delivered intact and in its order, seed ${seed}`, async () => {
    const scenario = new Scenario(seed)
    for (let i = 0; i < STEPS; i++) await scenario.step()
    scenario.drain()
  })
}
