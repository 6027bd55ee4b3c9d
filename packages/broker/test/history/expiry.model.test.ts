// Moves channels at random while their messages expire, and checks which get dead letters.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'
import { Random, SEED } from '@tsq/testing'

import { parsePosition, resolvePosition } from '../../src/history/positions.ts'
import { doAll } from '../../src/base/steps.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { seek } from '../support/seek.ts'

const STEPS = 40
const TTL_MS = 60_000
/** Long enough for a checkpoint, so that a kill brings back nothing that was finished. */
const CHECKPOINT_MS = 2_000

class ChannelModel {
  pending = new Set<number>()
  /** Settled at least once, or from before the channel existed. */
  history = new Set<number>()
  /** Delivered and not finished since the last move. */
  failed = new Set<number>()

  needsDeadLetter(number: number): boolean {
    return !this.history.has(number) || this.failed.has(number)
  }

  settle(number: number): void {
    this.pending.delete(number)
    this.failed.delete(number)
    this.history.add(number)
  }
}

class Scenario {
  readonly #random: Random
  #broker: MemoryBroker
  readonly #ids: string[] = []
  readonly #models = new Map([['a', new ChannelModel()]])
  readonly #trace: string[] = []

  constructor(seed: number) {
    this.#random = new Random(seed)
    const settings = { retain_for: '10d', ttl: `${TTL_MS}ms`, when_expired: 'dead_letter' }
    this.#broker = new MemoryBroker({
      topics: [{ match: 't', ...settings, order_by: this.#random.pick(['off', 'json:/key']) }],
      maxBytesPerFile: this.#random.pick([300, 1_000_000]),
    })
    this.#broker.channel('t', 'a')
    // Time 0 means "never delivered".
    this.#broker.advance(1)
  }

  async run(): Promise<void> {
    try {
      for (let i = 0; i < STEPS; i++) await this.#step()
      for (const name of this.#models.keys()) this.#expireAll(name)
    } catch (error) {
      throw new Error(`${(error as Error).message}\n${this.#trace.join('\n')}`, { cause: error })
    }
  }

  async #step(): Promise<void> {
    const random = this.#random
    const name = random.pick([...this.#models.keys()])
    await random.weighted<() => void | Promise<void>>([
      [8, () => this.#publish()],
      [3, () => this.#advance(random.pick([1_000, TTL_MS / 2, TTL_MS * 2]))],
      [5, () => this.#consume(name)],
      [3, () => this.#seek(name)],
      [1, () => this.#create(name)],
      [1, () => this.#restart('restart', () => this.#broker.reopen())],
      [1, () => this.#restart('kill', () => this.#broker.afterKill())],
    ])()
    this.#broker.run()
    this.#checkDeadLetters()
  }

  #publish(): void {
    const number = this.#ids.length
    this.#trace.push(`publish ${number}`)
    const body = JSON.stringify({ number, key: this.#random.pick(['x', 'y']) })
    this.#ids.push(this.#broker.t.intake.idOf(this.#broker.publish('t', body).from))
    for (const { pending } of this.#models.values()) pending.add(number)
  }

  #advance(ms: number): void {
    this.#trace.push(`advance ${ms} ms`)
    this.#broker.advance(ms)
  }

  #consume(name: string): void {
    const model = this.#models.get(name)!
    const consumer = this.#broker.consume(name, { readyCount: this.#random.pick([2, 100]) })
    this.#broker.run()
    this.#checkDeadLetters()
    consumer.setReady(0)
    for (const delivery of consumer.take()) {
      const number = numberIn(delivery.body)
      const isFinished = this.#random.chance(0.7)
      this.#trace.push(`${name} ${isFinished ? 'finishes' : 'requeues'} ${number}`)
      assert.equal(isFinished ? consumer.finish(delivery) : consumer.requeue(delivery, 0), 'done')
      if (isFinished) model.settle(number)
      else model.failed.add(number)
    }
    consumer.leave()
    this.#broker.pass(CHECKPOINT_MS)
  }

  /** A message to begin at, or a channel to copy, with what that makes pending. */
  #choosePosition(other: string): { text: string; pending: number[]; source?: ChannelModel } {
    const source = this.#models.get(other)!
    if (this.#random.chance(0.3))
      return { text: `channel:${other}`, pending: [...source.pending], source }
    const first = this.#random.below(this.#ids.length + 1)
    return { text: this.#ids[first] ?? 'end', pending: [...this.#ids.keys()].slice(first) }
  }

  #seek(name: string): void {
    const model = this.#models.get(name)!
    const other = this.#random.pick([...this.#models.keys()])
    const { text, pending, source } = this.#choosePosition(other)
    this.#trace.push(`${name} seeks to ${text}`)
    for (const number of this.#ids.keys()) if (!model.pending.has(number)) model.history.add(number)
    model.pending = new Set(pending)
    model.failed = new Set(source?.failed)
    seek(this.#broker, text, this.#broker.channel('t', name))
  }

  #create(other: string): void {
    if (this.#models.size >= 3) return
    const name = `c${this.#models.size}`
    const { text, pending, source } = this.#choosePosition(other)
    this.#trace.push(`create ${name} at ${text}`)
    const model = new ChannelModel()
    model.pending = new Set(pending)
    model.history = new Set(source?.history ?? this.#ids.keys())
    model.failed = new Set(source?.failed)
    this.#models.set(name, model)
    const { t, clock } = this.#broker
    t.channel(name as ChannelName, doAll(resolvePosition(t, parsePosition(text, clock.wallMs())!)))
  }

  async #restart(kind: string, next: () => MemoryBroker | Promise<MemoryBroker>): Promise<void> {
    this.#trace.push(kind)
    this.#broker = await next()
    this.#broker.advance(1)
  }

  #checkDeadLetters(): void {
    let hasSome = false
    for (const [name, model] of this.#models) {
      const kept = this.#broker.find(`t.${name}.dead`)?.channels.get('kept' as ChannelName)
      if (kept === undefined || kept.own.pendingCount === 0) continue
      hasSome = true
      const consumer = this.#broker.subscribe(`t.${name}.dead`, 'kept')
      this.#broker.run()
      for (const delivery of consumer.take()) {
        const number = numberIn(delivery.body)
        this.#trace.push(`${name} has a dead letter for ${number}`)
        assert.ok(model.pending.has(number), `${number} is not pending in ${name}`)
        assert.ok(model.needsDeadLetter(number), `${number} is finished history of ${name}`)
        model.settle(number)
        consumer.finish(delivery)
      }
      consumer.leave()
    }
    if (!hasSome) return
    this.#broker.pass(CHECKPOINT_MS)
    this.#checkDeadLetters()
  }

  #expireAll(name: string): void {
    this.#advance(TTL_MS * 2)
    const consumer = this.#broker.consume(name)
    this.#broker.pass(CHECKPOINT_MS)
    assert.deepEqual(consumer.takeBodies(), [], `${name} delivers expired messages`)
    this.#checkDeadLetters()
    const model = this.#models.get(name)!
    const missing = [...model.pending].filter((number) => model.needsDeadLetter(number))
    assert.deepEqual(missing, [], `${name} discarded them without dead letters`)
  }
}

function numberIn(body: string): number {
  return (JSON.parse(body) as { readonly number: number }).number
}

test('an expired message gets a dead letter unless it is finished history', async () => {
  const count = Number(process.env['TSQ_MODEL_RUNS'] ?? 15)
  for (let seed = SEED; seed < SEED + count; seed++) {
    await new Scenario(seed).run().catch((error: Error) => {
      throw new Error(`seed ${seed}: ${error.message}`, { cause: error })
    })
  }
})
