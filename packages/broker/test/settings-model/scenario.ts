// Changes a broker's settings during random other operations, and compares the results with a model.

import assert from 'node:assert/strict'

import { Random } from '@tsq/testing'

import type { Channel } from '../../src/channel/channel.ts'
import { largestKeys } from '../../src/peek/largest-keys.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { HARSHEST_CUT } from '../../src/in-memory/memory-files.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import { doAll } from '../../src/base/steps.ts'
import type { LeaseHolder } from '../../src/channel/consumers/subscriber.ts'
import { freshFiles, type PublishTicket } from '../support/manual-broker.ts'
import type { Delivery } from '../support/consumer.ts'
import { type JobHeaders, MAX_JOB_HEADER_BYTES, randomJobHeaders } from '../support/job-headers.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { type ModelMessage, ChannelModel, isWithheld } from './channel-model.ts'
import { assertNothingWaits } from './fairness.ts'
import { assertDeadAtMost, DEAD_LETTERS_GONE_MS, randomJobOption } from './job-options.ts'
import { ModelConsumer } from './model-consumer.ts'
import { assertPeekIsComplete, assertPeekReportsErrors } from './peeking.ts'

const TOPIC = 't'
const CHANNELS = ['a', 'b'] as const
type Name = (typeof CHANNELS)[number]
const STEPS = 150
/** Longer than any delay or timeout in a scenario. */
const DRAIN_MS = 40_000
const ORDER_BY_VALUES = ['off', 'json:/k', 'json:/k', 'json:/j'] as const
/** The most that a message takes on disk, with its frame and its batch header. */
const MAX_STORED_BYTES = 100
const KEYS = ['x', 'x', 'y', 'z', undefined] as const

type Step = () => void | Promise<void>

/**
 * Runs one scenario and returns its number of steps.
 *
 * @param hasJobOptions whether the settings in job-options.ts and their headers take part.
 * @param hasFilters whether the channels get changing filters.
 */
export async function runScenario(
  seed: number,
  { hasJobOptions = false, hasFilters = false } = {},
): Promise<number> {
  await new Scenario(seed, hasJobOptions, hasFilters).run()
  return STEPS
}

class Scenario {
  readonly #seed: number
  readonly #hasJobOptions: boolean
  readonly #hasFilters: boolean
  readonly #random: Random
  readonly #maxHeld: number
  /** The memory that the indexes of all channels share. */
  readonly #maxIndexBytes: number
  /** Whether the channels save frames of changes, with `--ack-after=fsync`. Only then is the power cut. */
  readonly #isLarge: boolean
  readonly #options: Partial<BrokerOptions>
  #broker: MemoryBroker
  readonly #models = new Map(CHANNELS.map((name) => [name, new ChannelModel(name)]))
  readonly #holders: LeaseHolder[] = []
  #consumers: ModelConsumer[] = []
  #published = 0
  /** Publishes that await their acknowledgement. */
  #unacknowledged: { ticket: PublishTicket; numbers: number[] }[] = []
  /** A description of each step, for failure reports. */
  readonly #trace: string[] = []
  /** The pending counts of the channels when they were opened. */
  readonly #pendingAtStart = new Map<string, number>()

  constructor(seed: number, hasJobOptions: boolean, hasFilters: boolean) {
    this.#hasFilters = hasFilters
    this.#hasJobOptions = hasJobOptions
    this.#seed = seed
    this.#random = new Random(seed)
    this.#isLarge = seed % 3 === 0
    this.#options = {
      ackAfter: this.#isLarge ? 'fsync' : 'write',
      maxBytesPerFile: this.#random.pick([600, 5_000, 1_000_000]),
      tailBytesPerTopic: this.#random.pick([1, 1024 * 1024]),
      tailBytes: 2 * 1024 * 1024,
      maxMsgTimeoutMs: 10_000,
      maxReqTimeoutMs: 20_000,
      topics: seed % 4 === 1 ? [{ match: TOPIC, when_expired: 'dead_letter' }] : [],
    }
    this.#broker = new MemoryBroker(this.#options, freshFiles())
    for (const name of CHANNELS) this.#channel(name)
    this.#maxHeld = this.#random.pick([2, 5, 100_000])
    this.#maxIndexBytes = this.#random.pick([1, 40_000, Infinity])
    this.#attach(this.#broker)
    this.#broker.advance(1)
    if (hasJobOptions) for (let i = 0; i < 8; i++) this.#changeJobOption()
  }

  async run(): Promise<void> {
    try {
      for (let i = 0; i < STEPS; i++) await this.#step()
      await this.#assertAllDelivered()
    } catch (error) {
      const trace = this.#trace.slice(-Number(process.env['TSQ_MODEL_STEPS'] ?? 40)).join('\n')
      throw new Error(`seed ${this.#seed}: ${(error as Error).message}\n${trace}`, { cause: error })
    }
  }

  #channel(name: string): Channel {
    return this.#broker.channel(TOPIC, name)
  }

  async #step(): Promise<void> {
    const random = this.#random
    const run = random.weighted<Step>([
      [8, () => this.#publish(random.between(1, 6), 0)],
      [3, () => this.#publish(1, random.pick([50, 500, 5_000]))],
      [1, () => this.#publishFor(random.pick(CHANNELS))],
      [2, () => this.#cancel()],
      [8, () => this.#runTurn()],
      [4, () => this.#advance(random.pick([1, 100, 1_100, 6_000]))],
      [4, () => this.#subscribe()],
      [1, () => this.#leave()],
      [12, () => this.#respond()],
      [3, () => this.#changeRandomSetting()],
      [2, () => this.#changeFairness()],
      [1, () => this.#pause()],
      [2, () => this.#pauseTopic()],
      [2, () => this.#inspect()],
      [1, () => this.#empty()],
      [1, () => this.#restart()],
      [1, () => this.#kill()],
      [this.#hasJobOptions ? 3 : 0, () => this.#changeJobOption()],
      [this.#hasJobOptions ? 8 : 0, () => this.#publishJobs()],
      [this.#hasFilters ? 4 : 0, () => this.#changeFilter()],
    ])
    await run()
    this.#assertCountsAddUp()
  }

  // ---- Steps ----------------------------------------------------------------------------------------------------

  #publishJobs(): void {
    const random = this.#random
    for (let left = random.between(1, 4); left > 0; left--)
      this.#publish(1, random.pick([0, 0, 0, 500]), randomJobHeaders(random))
  }

  /** @param headers only for a single message. */
  #publish(count: number, delayMs: number, headers?: JobHeaders): void {
    if (this.#mayRefuse()) return
    const numbers: number[] = []
    const bodies = Array.from({ length: count }, () => {
      this.#published += 1
      numbers.push(this.#published)
      return this.#addMessage(this.#published, delayMs > 0, delayMs, headers)
    })
    this.#trace.push(`publish ${bodies.join(' ')}${delayMs > 0 ? ` in ${delayMs} ms` : ''}`)
    if (headers !== undefined) this.#trace.push(`  with ${JSON.stringify(headers)}`)
    const broker = this.#broker
    const ticket =
      count === 1
        ? broker.publish(TOPIC, bodies[0]!, delayMs, headers)
        : broker.publishMany(TOPIC, bodies)
    this.#unacknowledged.push({ ticket, numbers })
  }

  #mayRefuse(): boolean {
    return CHANNELS.some((name) => this.#channel(name).own.isLargestUnknown)
  }

  /** Publishes a single-channel message. */
  #publishFor(name: Name): void {
    if (this.#mayRefuse()) return
    this.#published += 1
    const number = this.#published
    const text = this.#addMessage(number, true)
    this.#trace.push(`publish ${text} for ${name}`)
    for (const other of CHANNELS) {
      if (other !== name) this.#models.get(other)!.messages.delete(number)
    }
    const { t } = this.#broker
    const { name: channel } = this.#channel(name)
    const from = t.intake.publishFor(channel, Buffer.from(text), false)
    const ticket = { bodies: [text], from, end: t.endSequence }
    this.#unacknowledged.push({ ticket, numbers: [number] })
  }

  /** Cancels a message that may have been delivered before. */
  #cancel(): void {
    const channel = this.#channel(this.#random.pick(CHANNELS))
    const model = this.#models.get(channel.name as Name)!
    const candidates = [...model.messages.values()].filter(
      (one) => one.expectation === 'pending' && one.sequence < channel.own.view().releasedSequence,
    )
    if (candidates.length === 0) return
    const message = this.#random.pick(candidates)
    this.#observe()
    if (
      message.expectation !== 'pending' ||
      channel.own.admin.take([message.sequence], false).length === 0
    )
      return
    this.#trace.push(`cancel ${message.number} of ${channel.name}`)
    settleAtCheckpoint(channel, message)
  }

  /** Adds a message with random keys to every model, and returns its body. */
  #addMessage(number: number, isDelayed: boolean, delayMs = 0, headers: JobHeaders = {}): string {
    const publishedMs = this.#broker.clock.wallMs()
    const k = this.#random.pick(KEYS)
    const j = this.#random.pick(KEYS)
    const keys = { 'json:/k': k, 'json:/j': j }
    for (const model of this.#models.values()) {
      model.messages.set(number, {
        number,
        keys,
        headers,
        isDelayed,
        publishedMs,
        dueMs: delayMs > 0 ? publishedMs + delayMs : 0,
        expectation: 'optional',
        owner: 0,
        queuePosition: 'none',
        sequence: Infinity,
        wasDelivered: false,
      })
    }
    return JSON.stringify({ n: number, k, j })
  }

  /** Runs part or all of a turn. */
  #runTurn(): void {
    const steps = this.#random.pick([1, 2, 5, Infinity])
    this.#trace.push(`run ${steps} steps`)
    this.#runAndObserve(() => {
      if (steps === Infinity) this.#broker.run()
      else for (let i = 0; i < steps; i++) this.#broker.clock.step()
    })
    if (steps < Infinity) return
    // A message waits for a timer that is due in the millisecond in which it was published.
    if (CHANNELS.some((name) => this.#channel(name).own.scheduler?.isIndexed === false))
      this.#advance(2)
    for (const [name, model] of this.#models) {
      if (!this.#isInTimedPause(model)) assertNothingWaits(this.#channel(name), model)
      assertDeadAtMost(this.#broker, model, this.#channel(name).settings.maxDead)
    }
  }

  #isInTimedPause({ holdUntilMs }: ChannelModel): boolean {
    return this.#broker.clock.wallMs() < holdUntilMs
  }

  #advance(ms: number): void {
    this.#trace.push(`advance ${ms} ms`)
    this.#runAndObserve(() => {
      this.#broker.advance(ms)
      this.#observeTimeouts()
    })
  }

  #runAndObserve(run: () => void): void {
    run()
    this.#observe()
  }

  /** Updates the model with acknowledged publishes, drops and timeouts. */
  #observe(): void {
    this.#observeAcks()
    this.#observeTimeouts()
    for (const [name, model] of this.#models) model.observeDiscards(this.#channel(name))
    for (const model of this.#models.values()) model.observeFilter()
  }

  #observeAcks(): void {
    this.#unacknowledged = this.#unacknowledged.filter(({ ticket, numbers }) => {
      if (this.#broker.outcome(TOPIC, ticket) !== 'acknowledged') return true
      for (const model of this.#models.values()) {
        for (const [i, number] of numbers.entries()) {
          const message = model.messages.get(number)
          if (message?.expectation !== 'optional' || message.wasDelivered) continue
          if (!message.mayBeDiscarded) message.expectation = 'pending'
          message.sequence = ticket.from + i
        }
      }
      return false
    })
  }

  #observeTimeouts(): void {
    for (const consumer of this.#consumers) {
      for (const number of consumer.timedOut()) this.#deliveryFailed(consumer, number)
    }
  }

  #deliveryFailed(consumer: ModelConsumer, number: number): void {
    consumer.held.delete(number)
    const message = consumer.model.messages.get(number)!
    if (message.expectation !== 'in flight' || message.owner !== consumer.id) return
    // It may have been dead-lettered by now.
    message.expectation = consumer.model.maxAttemptsOf(message) > 0 ? 'optional' : 'pending'
  }

  #subscribe(): void {
    if (this.#consumers.length >= 5) return
    const name = this.#random.pick(CHANNELS)
    const ready = this.#random.pick([1, 2, 100])
    const timeoutMs = this.#random.pick([1_000, 5_000])
    this.#trace.push(`subscribe to ${name}, ready for ${ready}, ${timeoutMs} ms`)
    this.#addConsumer(name, ready, timeoutMs)
  }

  #addConsumer(name: Name, readyCount: number, msgTimeoutMs: number): void {
    // Every other consumer has leases. Without a grace, they end as plain deliveries do.
    const count = this.#holders.length
    const holder = { id: count.toString(16).padStart(16, '0'), connection: 1, graceMs: 0 }
    this.#holders.push(holder)
    const settings = { readyCount, msgTimeoutMs, holder: count % 2 === 0 ? holder : undefined }
    const model = this.#models.get(name)!
    const hooks = {
      beforeDelivery: (): void => {
        assert.ok(!this.#isInTimedPause(model), `${name} delivers before hold_until`)
        this.#observe()
      },
      onTimeout: (consumer: ModelConsumer, number: number): void =>
        this.#deliveryFailed(consumer, number),
    }
    this.#consumers.push(new ModelConsumer(this.#channel(name), model, settings, hooks))
  }

  #leave(): void {
    if (this.#consumers.length === 0) return
    const consumer = this.#random.pick(this.#consumers)
    this.#trace.push(`a consumer of ${consumer.model.name} leaves`)
    this.#consumers = this.#consumers.filter((other) => other !== consumer)
    consumer.leave()
    for (const number of consumer.held.keys()) this.#deliveryFailed(consumer, number)
  }

  #respond(): void {
    if (this.#consumers.length === 0) return
    const consumer = this.#random.pick(this.#consumers)
    for (const [number, delivery] of consumer.held) {
      const kind = this.#random.pick(['FIN', 'FIN', 'FIN', 'REQ', 'REQ', 'uncounted', 'nothing'])
      const delayMs = this.#random.pick([0, 0, 200, 3_000])
      if (kind === 'nothing') continue
      this.#trace.push(
        `${consumer.model.name} ${kind} ${number}${kind === 'FIN' ? '' : ` ${delayMs} ms`}`,
      )
      if (kind === 'FIN') this.#finish(consumer, number, delivery)
      else if (consumer.requeue(delivery, delayMs, kind === 'REQ') === 'done') {
        this.#deliveryFailed(consumer, number)
      }
    }
  }

  #finish(consumer: ModelConsumer, number: number, delivery: Delivery): void {
    assert.equal(consumer.finish(delivery), 'done', `FIN ${number}`)
    consumer.held.delete(number)
    const message = consumer.model.messages.get(number)!
    settleAtCheckpoint(consumer.channel, message)
  }

  #changeRandomSetting(): void {
    const name = this.#random.pick(CHANNELS)
    const [setting, value] = this.#random.pick<[string, string | number]>([
      ['order_by', this.#random.pick(ORDER_BY_VALUES)],
      ['order_by', this.#random.pick(ORDER_BY_VALUES)],
      ['max_attempts', this.#random.pick([0, 1, 3])],
      ['retry', this.#random.pick(['off', '100ms..2s'])],
      ['count_requeues', this.#random.pick(['yes', 'no'])],
      ['ttl', this.#random.pick(['off', '3s', '30s'])],
      ['max_depth', this.#random.pick([0, 5, '1KB', '1MB'])],
      ['rate', this.#random.pick([0, 10])],
    ])
    this.#changeSettings(name, {
      [setting]: value,
      when_full: this.#random.pick(['drop_oldest', 'drop_largest']),
    })
  }

  #changeFairness(): void {
    const change = this.#random.pick<Record<string, string | number>>([
      { fair_by: this.#random.pick(ORDER_BY_VALUES) },
      { fair_by: this.#random.pick(ORDER_BY_VALUES) },
      { max_per_key: this.#random.pick([0, 1, 2]) },
      { fair_weights: this.#random.pick(['off', 'x:3', 'x:2,y:4']) },
    ])
    this.#changeSettings(this.#random.pick(CHANNELS), change)
  }

  #changeJobOption(): void {
    const change = randomJobOption(this.#random, this.#broker.clock.wallMs())
    this.#changeSettings(this.#random.pick(CHANNELS), change)
  }

  #changeFilter(): void {
    const name = this.#random.pick(CHANNELS)
    const model = this.#models.get(name)!
    const excluded = this.#random.pick(KEYS)
    model.observeFilter()
    model.excluded = excluded
    model.hasHadFilter = true
    this.#changeSettings(name, { filter: excluded ? `json:/j not in ${excluded}` : 'off' })
    model.observeFilter()
  }

  #changeSettings(name: Name, change: Record<string, string | number>): void {
    this.#trace.push(`${name} ${JSON.stringify(change)}`)
    const channel = this.#channel(name)
    this.#broker.t.changeSettings(change, channel.name)
    const model = this.#models.get(name)!
    model.limitAttempts(channel.settings.maxAttempts, channel.settings.messageRetries)
    model.holdUntilMs = channel.settings.holdUntilMs
    if (channel.settings.orderBy === model.orderBy) return
    model.orderBy = channel.settings.orderBy
    model.forgetPositionsFrom(channel.own.cursor)
  }

  #pause(): void {
    const channel = this.#channel(this.#random.pick(CHANNELS))
    this.#trace.push(`${channel.isPaused ? 'unpause' : 'pause'} ${channel.name}`)
    this.#broker.t.setChannelPaused(channel, !channel.isPaused)
  }

  #pauseTopic(): void {
    const { t } = this.#broker
    const isPaused = !t.isPaused && this.#random.below(2) === 0
    this.#trace.push(`${isPaused ? 'pause' : 'unpause'} the topic`)
    t.setPaused(isPaused)
  }

  /** Reads a channel as an operator does, which must change nothing. */
  #inspect(): void {
    const name = this.#random.pick(CHANNELS)
    this.#trace.push(`inspect ${name}`)
    // The depth includes messages that a filter has yet to check. filter/twin.model.ts compares both.
    if (this.#channel(name).own.filter === undefined) assertPeekIsComplete(this.#channel(name))
    assertPeekReportsErrors(this.#channel(name), this.#broker.files)
    doAll(largestKeys(this.#channel(name), 10))
  }

  #empty(): void {
    const name = this.#random.pick(CHANNELS)
    this.#trace.push(`empty ${name}`)
    this.#runAndObserve(() => this.#broker.run())
    this.#broker.t.emptyChannel(this.#channel(name))
    const model = this.#models.get(name)!
    for (const message of model.messages.values()) {
      if (message.expectation === 'settled' || isWithheld(this.#channel(name), message)) continue
      settleAtCheckpoint(this.#channel(name), message)
    }
    for (const consumer of this.#consumers) if (consumer.model === model) consumer.held.clear()
  }

  // ---- Stopping -------------------------------------------------------------------------------------------------

  async #restart(): Promise<void> {
    this.#trace.push('restart')
    this.#runAndObserve(() => this.#broker.run())
    const stopped = this.#broker
    const reopened = stopped.reopen(this.#random.pick([0, 3_000]))
    this.#detach(false)
    this.#attach(await reopened)
  }

  #kill(): void {
    this.#trace.push('kill')
    this.#observeAcks()
    const next = this.#isLarge ? this.#cutPower() : this.#broker.afterKill()
    // Advances the clock, because time 0 means "never".
    next.clock.stall(1)
    this.#detach(true)
    this.#unacknowledged = []
    this.#attach(next)
  }

  /** Loses everything that is not synced once the broker is idle. */
  #cutPower(): MemoryBroker {
    this.#trace.push('power cut')
    this.#runAndObserve(() => this.#broker.run())
    const { files, clock } = this.#broker
    // The dead-letter topics have small channels, whose checkpoints are not synced.
    files.writeBack((file) => file.includes('.dead/'))
    return new MemoryBroker(
      this.#options,
      files.afterPowerCut(HARSHEST_CUT),
      new ManualClock(clock.wallMs()),
    )
  }

  #detach(isKilled: boolean): void {
    for (const model of this.#models.values()) model.stopped(isKilled)
    this.#consumers = []
  }

  #attach(broker: MemoryBroker): void {
    this.#broker = broker
    Object.assign(broker.channelLimits, { maxHeld: this.#maxHeld })
    Object.assign(broker.channelLimits.indexMemory, { maxBytes: this.#maxIndexBytes })
    broker.files.writeBack(() => true)
    for (const [name, model] of this.#models) {
      const channel = this.#channel(name)
      for (const holder of channel.own.leasedCount > 0 ? this.#holders : []) {
        channel.own.leases.disconnect(holder, undefined, true)
      }
      model.forgetPositionsFrom(channel.own.cursor)
      model.discardedCount = 0
      if (this.#isLarge)
        Object.defineProperty(channel.own.checkpoints, 'listedCount', { value: 2_000 })
      this.#pendingAtStart.set(name, channel.own.pendingCount)
    }
  }

  // ---- Invariants -----------------------------------------------------------------------------------------------

  /** Checks that every received message is accounted for. */
  #assertCountsAddUp(): void {
    for (const name of CHANNELS) {
      const stats = this.#channel(name).stats()
      const pending = stats.depth + stats.inFlightCount + stats.deferredCount
      const settled = stats.finishCount + stats.droppedCount + stats.expiredCount + stats.deadCount
      const received = stats.messageCount + (this.#pendingAtStart.get(name) ?? 0)
      this.#assertBytes(name, stats.depth + stats.deferredCount)
      // No counter says how many of the received messages a change of filter has removed.
      if (pending + settled !== received && !this.#models.get(name)!.hasHadFilter)
        assert.fail(`counts of ${name} do not add up: ${JSON.stringify(stats)}`)
    }
  }

  /** The size that `max_depth` limits never includes a message that does not wait. */
  #assertBytes(name: Name, waiting: number): void {
    const bytes = this.#channel(name).own.waitingBytes()
    assert.ok(
      bytes <= waiting * (MAX_STORED_BYTES + (this.#hasJobOptions ? MAX_JOB_HEADER_BYTES : 0)),
      `${name} counts ${bytes} bytes for ${waiting} messages`,
    )
  }

  /** Checks that consumers that always finish get every pending message. */
  async #assertAllDelivered(): Promise<void> {
    this.#trace.push('drain all channels')
    this.#broker.t.setPaused(false)
    for (const name of CHANNELS) {
      this.#changeSettings(name, { max_depth: 0, ttl: 'off', rate: 0 })
      const channel = this.#channel(name)
      if (channel.isPaused) this.#broker.t.setChannelPaused(channel, false)
      this.#addConsumer(name, 3, 10_000)
    }
    for (let ms = 0; ms < DRAIN_MS; ms += 1_000) {
      this.#runAndObserve(() => this.#broker.advance(1_000))
      while (this.#consumers.some(({ held }) => held.size > 0)) {
        for (const consumer of this.#consumers) {
          for (const [number, delivery] of consumer.held) this.#finish(consumer, number, delivery)
          consumer.setReady(100)
        }
        this.#runAndObserve(() => this.#broker.run())
      }
    }
    for (const [name, model] of this.#models) {
      const missing = [...model.messages.values()].filter(isMissing).map(({ number }) => number)
      assert.deepEqual(missing, [], `never delivered by ${name}`)
      const { depth, inFlightCount, deferredCount, heldCount } = this.#channel(name).stats()
      const counts = [depth, inFlightCount, deferredCount, heldCount]
      assert.deepEqual(counts, [0, 0, 0, 0], `left in ${name}`)
      if (this.#channel(name).settings.keepDeadForMs === 0) continue
      this.#broker.pass(DEAD_LETTERS_GONE_MS)
      assertDeadAtMost(this.#broker, model, 0)
    }
    const notes = this.#broker.notes.filter((note) => !note.includes('unclean shutdown'))
    assert.deepEqual(
      notes.filter((note) => !/without a value for|key index is at its limit/.test(note)),
      [],
    )
    await this.#broker.close()
  }
}

/** A crash can bring a settled message back until the next checkpoint. */
function settleAtCheckpoint(channel: Channel, message: ModelMessage): void {
  message.expectation = 'optional'
  channel.own.checkpoints.onceSaved(() => {
    if (message.expectation === 'optional') message.expectation = 'settled'
  })
}

function isMissing({ expectation }: ModelMessage): boolean {
  return expectation === 'pending' || expectation === 'in flight'
}
