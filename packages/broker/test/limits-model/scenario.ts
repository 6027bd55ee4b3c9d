// Runs random operations on a channel with limits. The broker is idle after each, so every message that leaves must be explained.

import assert from 'node:assert/strict'
import { setImmediate as turn } from 'node:timers/promises'

import { MESSAGE_BODY_OFFSET } from '@tsq/protocol'
import { Random } from '@tsq/testing'

import { isWaiting } from '../../src/channel/operations/dropping.ts'
import { DeadLetterQueue } from '../../src/dead/dead-letter-queue.ts'
import { keyUsageUnitOf } from '../../src/settings/table.ts'
import { doAll } from '../../src/base/steps.ts'
import type { Consumer, Delivery } from '../support/consumer.ts'
import { type JobHeaders, priorityOf, randomJobHeaders } from '../support/job-headers.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { DeadLimits } from './dead-limits.ts'
import { assertLargestLost } from './drops.ts'
import {
  isInTimedPause,
  type JobOptions,
  NO_JOB_OPTIONS,
  randomChange,
  retryDelay,
} from './job-options.ts'
import { isFirstOfKey, type Message } from './message.ts'
import { RateModel, RATES } from './rate-model.ts'

const STEPS = 60
const DEAD = 't.c.dead'
/** Longer than a scenario, so that nothing times out. */
const TIMEOUT_MS = 3_600_000
const WAITS_MS = [600, 4_000, 20_000]
/** Some of these end during a backoff, and the last outlasts a dead letter. */
const JOB_WAITS_MS = [...WAITS_MS, 300, 300, 600, 1_100, 70_000]
const TENANTS = ['a', 'a', 'a', 'b', 'c', 'd', 'e', 'f', undefined]
/** Due times are rounded up to whole milliseconds, by timers and in checkpoints. */
const ROUNDING_MS = 2

/** @param hasJobOptions whether the settings in job-options.ts and a rate take part. */
export async function runScenario(seed: number, { hasJobOptions = false } = {}): Promise<void> {
  const scenario = new Scenario(new Random(seed), hasJobOptions)
  try {
    for (let i = 0; i < STEPS; i++) await scenario.step()
  } catch (error) {
    throw new Error(`seed ${seed}: ${(error as Error).message}\n${scenario.trace.join('; ')}`, {
      cause: error,
    })
  }
}

class Scenario {
  readonly trace: string[] = []
  readonly #random: Random
  /** A scenario has either TTLs and delays, or `max_depth`, so that it is clear why a message has left. */
  readonly #hasTtls: boolean
  readonly #messages = new Map<string, Message>()
  readonly #waiting = new Set<Message>()
  readonly #inFlight = new Map<Message, Delivery>()
  /** With their reasons. */
  readonly #dead = new Map<Message, string>()
  readonly #hasJobOptions: boolean
  readonly #rate: RateModel
  readonly #deadLimits = new DeadLimits()
  #options: JobOptions = NO_JOB_OPTIONS
  #broker: MemoryBroker
  #consumer: Consumer

  constructor(random: Random, hasJobOptions: boolean) {
    this.#random = random
    this.#hasJobOptions = hasJobOptions
    this.#hasTtls = random.chance(hasJobOptions ? 0.7 : 0.4)
    this.#rate = new RateModel(hasJobOptions ? random.pick(RATES) : 0)
    const limits = this.#hasTtls
      ? { ttl: random.pick([null, '8s']), when_expired: random.pick(['drop', 'dead_letter']) }
      : {
          max_depth: random.pick([8, 30, '2KB']),
          when_full: random.pick(['drop_oldest', 'drop_largest', 'drop_largest']),
        }
    const settings = {
      order_by: random.pick(['off', 'json:/order']),
      fair_by: random.pick(['off', 'json:/tenant']),
      max_attempts: random.between(1, 3),
      rate: this.#rate.rate,
      ...limits,
    }
    this.trace.push(JSON.stringify(settings))
    this.#broker = new MemoryBroker({
      maxBytesPerFile: random.pick([2_000, 1_000_000]),
      tailBytesPerTopic: random.pick([1, 1024 * 1024]),
    })
    this.#broker.t.changeSettings(settings)
    this.#consumer = this.#connect()
    if (hasJobOptions) this.#changeOptions({ message_retries: random.chance(0.7) })
  }

  async step(): Promise<void> {
    const startMs = this.#broker.clock.wallMs()
    await this.#random.weighted<() => void | Promise<void>>([
      [6, () => this.#publish()],
      [6, () => this.#receive()],
      [4, () => this.#respond()],
      [3, () => this.#wait()],
      [2, () => this.#returnDeadLetters()],
      [2, () => this.#pauseTopic()],
      [1, () => this.#restart()],
      [1, () => this.#kill()],
      [this.#hasJobOptions ? 2 : 0, () => this.#changeOptions()],
    ])()
    this.#broker.advance(3)
    this.#explainLosses()
    const letters = await this.#listDeadLetters()
    const step = { minMs: startMs, maxMs: this.#broker.clock.wallMs() }
    const listed = letters.map(([message]) => message)
    const discarded = this.#deadLimits.explain(this.#options, step, [...this.#dead.keys()], listed)
    for (const message of discarded) this.#dead.delete(message)
    assert.deepEqual(new Map(letters), this.#dead, 'the dead letters differ')
    assert.equal(letters.length, this.#dead.size, 'a message has two dead letters')
  }

  #connect(): Consumer {
    this.#broker.advance(1)
    for (const message of this.#inFlight.keys()) this.#waiting.add(message)
    this.#inFlight.clear()
    this.#deadLimits.appliedMs = this.#broker.clock.wallMs()
    return this.#broker.consume('c', { readyCount: 0, msgTimeoutMs: TIMEOUT_MS, mayDiscard: true })
  }

  #changeOptions(also: Partial<JobOptions> = {}): void {
    const { t, c, clock } = this.#broker
    const change = { ...randomChange(this.#random, clock.wallMs(), this.#hasTtls), ...also }
    this.trace.push(JSON.stringify(change))
    t.changeSettings(change, c.name)
    this.#options = { ...this.#options, ...change }
    if (change.keep_dead_for !== undefined) this.#deadLimits.appliedMs = clock.wallMs()
  }

  #drawJobHeaders(): JobHeaders | undefined {
    // The model knows the size of a message only if it has no headers.
    const limitsBytes = this.#broker.c.settings.maxDepth.bytes < Infinity
    if (!this.#hasJobOptions || limitsBytes || this.#random.chance(0.2)) return undefined
    const headers = randomJobHeaders(this.#random)
    return this.#hasTtls ? headers : { ...headers, '##retry': undefined }
  }

  #publish(): void {
    const random = this.#random
    const broker = this.#broker
    const count = random.pick([1, 5, 20])
    const flooder = random.pick(TENANTS)
    this.trace.push(`publish ${count}`)
    for (let i = 0; i < count; i++) {
      const tenant = random.chance(0.5) ? flooder : random.pick(TENANTS)
      const order = random.pick([`${tenant}1`, `${tenant}1`, `${tenant}2`, 'shared', undefined])
      const padding = 'x'.repeat(random.pick([0, 0, 200]))
      const body = JSON.stringify({ n: this.#messages.size, tenant, order, padding })
      const ownMs = this.#hasTtls ? random.pick([500, 3_000, 60_000, Infinity]) : Infinity
      const delayMs = this.#hasTtls ? random.pick([0, 0, 0, 0, 700]) : 0
      const headers = { note: 't'.repeat(random.below(8)), '##ttl': String(ownMs) }
      const jobHeaders = this.#drawJobHeaders()
      const { from: sequence } = broker.publish(
        't',
        body,
        delayMs,
        ownMs < Infinity ? { ...headers, ...jobHeaders } : jobHeaders,
      )
      const ttlMs = Math.min(ownMs, broker.c.own.usage.ttlMs)
      const dueMs = broker.clock.wallMs() + delayMs
      const message: Message = {
        body,
        tenant,
        order,
        headers: jobHeaders ?? {},
        frameBytes: MESSAGE_BODY_OFFSET + body.length,
        ttlMs,
        isDelayed: delayMs > 0,
        sequence,
        due: { minMs: dueMs, maxMs: dueMs },
        expiresMs: dueMs + ttlMs,
        failures: 0,
      }
      this.#messages.set(body, message)
      this.#waiting.add(message)
    }
  }

  #receive(): void {
    const count = this.#random.pick([1, 4, 50])
    this.trace.push(`receive ${count}`)
    this.#consumer.setReady(this.#inFlight.size + count)
    this.#broker.run()
    this.#consumer.setReady(0)
    const deliveries = this.#consumer.take()
    for (const delivery of deliveries) {
      const message = this.#messages.get(delivery.body)!
      this.#assertItsTurn(message)
      assert.ok(this.#waiting.delete(message), `${message.sequence} was not waiting`)
      assert.ok(this.#broker.clock.wallMs() <= message.expiresMs, `${message.sequence} has expired`)
      assert.equal(
        delivery.attempts,
        Math.min(message.failures + 1, this.#options.max_reported_attempts || Infinity),
        `only failures of ${message.sequence} count`,
      )
      this.#inFlight.set(message, delivery)
    }
    if (deliveries.length < count) this.#assertNothingWaits()
  }

  #assertItsTurn({ sequence, due, headers }: Message): void {
    const nowMs = this.#broker.clock.wallMs()
    assert.ok(nowMs >= due.minMs, `${sequence} came ${due.minMs - nowMs} ms early`)
    assert.ok(!isInTimedPause(this.#options, nowMs), `${sequence} came before hold_until`)
    this.#rate.delivered(this.#options, nowMs)
    if (!this.#options.priorities) return
    const urgent = this.#deliverable().find((one) => priorityOf(one.headers) < priorityOf(headers))
    assert.ok(urgent === undefined, `${sequence} came before the more urgent ${urgent?.sequence}`)
  }

  #assertNothingWaits(): void {
    const nowMs = this.#broker.clock.wallMs()
    if (isInTimedPause(this.#options, nowMs) || !this.#rate.hasRoom(this.#options, nowMs)) return
    const waiting = this.#deliverable().map(({ sequence }) => sequence)
    assert.ok(waiting.length === 0, `the consumer has room, but did not get ${waiting.join()}`)
  }

  /** The messages that certainly wait for nothing but their turn. */
  #deliverable(): Message[] {
    const { t, c, clock } = this.#broker
    const nowMs = clock.wallMs()
    const unsettled = [...this.#waiting, ...this.#inFlight.keys()]
    return [...this.#waiting]
      .filter(({ sequence }) => sequence < t.own.releasedSequence)
      .filter(({ due, expiresMs }) => due.maxMs + ROUNDING_MS <= nowMs && nowMs < expiresMs)
      .filter((message) => c.settings.orderBy === 'off' || isFirstOfKey(message, unsettled))
  }

  #respond(): void {
    const consumer = this.#consumer
    const { channel } = consumer
    const nowMs = this.#broker.clock.wallMs()
    this.trace.push('respond')
    for (const [message, delivery] of this.#inFlight) {
      const response = this.#random.pick(['none', 'finished', 'requeued', 'requeued', 'rejected'])
      if (response === 'none') continue
      this.#inFlight.delete(message)
      if (response === 'finished') {
        assert.equal(consumer.finish(delivery), 'done')
        continue
      }
      const isRejected = response === 'rejected'
      const delayMs = this.#hasJobOptions && this.#hasTtls ? this.#random.pick([0, 0, 2_000]) : 0
      channel.respond(consumer, Buffer.from(delivery.id), 0, {
        verb: 'requeue',
        delayMs,
        how: { isRejected, error: undefined },
      })
      message.failures += 1
      const { headers, failures } = message
      const { minMs, maxMs } = retryDelay(this.#options, headers, failures, delayMs)
      message.due = { minMs: nowMs + minMs, maxMs: nowMs + maxMs }
      const ownLimit = this.#options.message_retries ? headers['##max_attempts'] : undefined
      if (isRejected || failures === Number(ownLimit ?? channel.settings.maxAttempts))
        this.#dead.set(message, response)
      else this.#waiting.add(message)
    }
  }

  #wait(): void {
    const ms = this.#random.pick(this.#hasJobOptions ? JOB_WAITS_MS : WAITS_MS)
    this.trace.push(`wait ${ms} ms`)
    this.#broker.advance(ms)
  }

  #pauseTopic(): void {
    const isPaused = this.#random.chance(0.3)
    this.trace.push(isPaused ? 'pause' : 'unpause')
    this.#broker.t.setPaused(isPaused)
  }

  async #returnDeadLetters(): Promise<void> {
    if (this.#dead.size === 0) return
    this.trace.push('return')
    const broker = this.#broker
    const { t, c, clock } = broker
    const letters = await this.#listDeadLetters()
    const [first, nowMs, { droppedCount }] = [t.endSequence, clock.wallMs(), c.stats()]
    const { messages, bytes } = c.settings.maxDepth
    const fitting = Math.min(letters.length, Math.max(0, messages - this.#waiting.size))
    const work = this.#queue().return(t, c.name, {}, Infinity)
    while ((await Promise.race([work, turn()])) === undefined) broker.advance(500)
    const { count, left, full = false } = await work
    if (bytes === Infinity) assert.equal(count, fitting, 'what fits is returned')
    else assert.ok(count > 0 || this.#waiting.size > 3, 'a short backlog leaves room')
    assert.deepEqual([count + left, full], [letters.length, left > 0])
    for (const [i, [message]] of letters.slice(0, count).entries()) {
      this.#dead.delete(message)
      this.#deadLimits.returned(message)
      this.#waiting.add(
        Object.assign(message, {
          sequence: first + i,
          due: { minMs: nowMs, maxMs: nowMs },
          expiresMs: nowMs + message.ttlMs,
          failures: 0,
        }),
      )
    }
    if (count > 0) t.setPaused(false)
    broker.advance(3)
    assert.equal(c.stats().droppedCount, droppedCount, 'a return drops nothing')
  }

  async #restart(): Promise<void> {
    this.trace.push('restart')
    this.#broker.isStopping = true
    this.#consumer.leave()
    this.#broker = await this.#broker.reopen()
    this.#consumer = this.#connect()
  }

  #kill(): void {
    this.trace.push('kill')
    const checkpoint = { isSaved: false }
    this.#broker.c.own.checkpoints.onceSaved(() => (checkpoint.isSaved = true))
    while (!checkpoint.isSaved) this.#broker.advance(100)
    this.#broker = this.#broker.afterKill()
    this.#consumer = this.#connect()
  }

  #explainLosses(): void {
    const { c, clock } = this.#broker
    const { window, deferral, releasedSequence } = c.own.view()
    const lost = [...this.#waiting].filter(
      ({ sequence }) => !isWaiting(window, sequence, deferral.ahead.has(sequence)),
    )
    for (const message of lost) {
      this.#waiting.delete(message)
      if (!this.#hasTtls) continue
      assert.ok(clock.wallMs() >= message.expiresMs, `${message.sequence} expired early`)
      if (c.settings.whenExpired === 'dead_letter') this.#dead.set(message, 'expired')
    }
    if (keyUsageUnitOf(c.settings) === undefined) return
    const kept = [...this.#waiting].filter(({ sequence }) => sequence < releasedSequence)
    assertLargestLost(c.settings, kept, lost)
  }

  #queue(): DeadLetterQueue {
    return new DeadLetterQueue(this.#broker.topic(DEAD), (steps) => Promise.resolve(doAll(steps)))
  }

  async #listDeadLetters(): Promise<[Message, why: string][]> {
    const { messages } = await this.#queue().list({}, { limit: Infinity, maxBytes: 1_000 })
    return messages.map(({ body_base64: body, headers }) => [
      this.#messages.get(Buffer.from(body, 'base64').toString())!,
      (JSON.parse(headers!) as Record<string, string>)['##dead_why']!,
    ])
  }
}
