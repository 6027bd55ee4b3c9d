// Adds, works on, cancels and replaces families at random, with restarts and kills in between.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { cancel } from '../dedupe/jobs.ts'
import type { Consumer, Delivery } from '../support/consumer.ts'
import type { MemoryBroker } from '../support/memory-broker.ts'
import { addFamily, familyBroker, progressOf, replaceFamily } from './support.ts'

const RUNS = 25
const STEPS = 80
const IDS = ['a', 'b', 'c']

interface Family {
  readonly body: string
  readonly total: number
  /** The children that have not been finished. */
  readonly left: Set<string>
  state: 'pending' | 'finished' | 'removed'
}

class Model {
  #broker: MemoryBroker
  #consumer!: Consumer
  #running: Delivery[] = []
  readonly #random: Random
  readonly #byBody = new Map<string, Family>()
  readonly #byId = new Map<string, Family>()

  constructor(seed: number) {
    const random = (this.#random = new Random(seed))
    const scheduling = random.pick([{}, {}, { fair_by: 'key' }, { priorities: true }])
    const records = random.pick([{}, { keep_finished: '1h' }])
    this.#broker = familyBroker(
      { dedupe_for: '1h', max_attempts: 0, ...scheduling, ...records },
      { maxBytesPerFile: random.pick([600, 1e6]) },
    )
    this.#connect()
  }

  #connect(): void {
    this.#running = []
    this.#consumer = this.#broker.consume('c', { readyCount: 3, msgTimeoutMs: 900_000 })
  }

  async step(): Promise<void> {
    const random = this.#random
    const id = random.pick(IDS)
    await random.weighted<() => unknown>([
      [3, () => this.#store(id)],
      [12, () => this.#respond(random.chance(0.8))],
      [1, () => this.#cancel(id)],
      [2, () => this.#broker.advance(1_500)],
      [1, () => this.#restart(random.chance(0.5))],
    ])()
    this.#observe()
  }

  #store(id: string): void {
    const body = `${id}${this.#byBody.size}`
    const left = Array.from({ length: this.#random.below(6) }, (_, i) => `${body}.${i}`)
    const children = left.map((one) => ({ body: one, delay_ms: this.#random.pick([0, 0, 2_000]) }))
    const earlier = this.#byId.get(id)
    if (earlier !== undefined && earlier.state !== 'removed')
      assert.equal(addFamily(this.#broker, id, children, body), false)
    const result = replaceFamily(this.#broker, id, body, children)
    if (result === 'running') return assert.equal(earlier!.left.size, 0)
    assert.equal(result, earlier?.state === 'pending' ? 'replaced' : 'added')
    if (earlier?.state === 'pending') earlier.state = 'removed'
    const family: Family = { body, total: left.length, left: new Set(left), state: 'pending' }
    this.#byId.set(id, family)
    for (const one of [body, ...left]) this.#byBody.set(one, family)
  }

  #respond(isFinished: boolean): void {
    const [delivery] = this.#running.splice(this.#random.below(this.#running.length || 1), 1)
    if (delivery === undefined) return
    if (!isFinished) return void this.#consumer.requeue(delivery, 1_000)
    assert.equal(this.#consumer.finish(delivery), 'done')
    const family = this.#byBody.get(delivery.body)!
    if (delivery.body === family.body) family.state = 'finished'
    family.left.delete(delivery.body)
  }

  async #cancel(id: string): Promise<void> {
    const family = this.#byId.get(id)
    if (family?.state !== 'pending') return
    const isRunning = this.#running.some(({ body }) => body === family.body)
    assert.equal(await cancel(this.#broker, id), !isRunning)
    if (!isRunning) family.state = 'removed'
  }

  /** A kill follows a checkpoint of all responses, and then maybe a cancellation that only the log has. */
  async #restart(isKill: boolean): Promise<void> {
    if (isKill) {
      this.#broker.pass(2_000)
      this.#observe()
      await this.#cancel(this.#random.pick(IDS))
    }
    this.#broker = isKill ? this.#broker.afterKill() : await this.#broker.reopen()
    this.#connect()
  }

  #observe(): void {
    this.#broker.run()
    for (const delivery of this.#consumer.take()) {
      const { body } = delivery
      const family = this.#byBody.get(body)!
      assert.equal(family.state, 'pending', `${body} is delivered`)
      if (body === family.body) assert.deepEqual([...family.left], [], `${body} is early`)
      else assert.ok(family.left.has(body), `${body} is delivered again`)
      const isEarlier = (one: Delivery) =>
        one.body[0] === body[0] && this.#byBody.get(one.body) !== family
      assert.equal(
        this.#running.find(isEarlier)?.body,
        undefined,
        `${body} runs beside its id's earlier job`,
      )
      this.#running.push(delivery)
    }
    for (const [id, { state, total, left }] of this.#byId) {
      const waits = state === 'pending' && left.size > 0
      assert.equal(
        progressOf(this.#broker, id),
        waits ? `${total - left.size}/${total}` : undefined,
      )
    }
  }

  finishAll(): void {
    for (let round = 0; round < 60; round++) {
      while (this.#running.length > 0) this.#respond(true)
      this.#broker.advance(1_000)
      this.#observe()
    }
    for (const { body, state } of this.#byBody.values()) assert.notEqual(state, 'pending', body)
    assert.equal(this.#broker.c.own.pendingCount, 0)
    assert.deepEqual(this.#broker.errors, [])
  }
}

test('a parent runs exactly when its children have ended, and nothing of a removed family runs', async () => {
  for (let seed = SEED; seed < SEED + RUNS; seed++) {
    const model = new Model(seed)
    try {
      for (let step = 0; step < STEPS; step++) await model.step()
      model.finishAll()
    } catch (cause) {
      throw new Error(`run with seed ${seed}`, { cause })
    }
  }
})
