// Changes a broker's settings during random other operations, and compares the results with a model.

import assert from 'node:assert/strict'

import { readSequenceBits } from '@tsq/protocol'
import { Random } from '@tsq/testing'

import { IN_FLIGHT } from '../../src/channel/window/cells.ts'
import type { Channel } from '../../src/channel/channel.ts'
import type { Lender } from '../../src/log/memory/chunk.ts'
import type { Ticket } from '../support/broker.ts'
import { Consumer, type Delivery } from '../support/consumer.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { type Known, ChannelModel } from './channel-model.ts'

const TOPIC = 't'
const CHANNELS = ['a', 'b'] as const
const STEPS = 150
/** Longer than any delay or timeout in a scenario. */
const LONG_MS = 40_000
const ORDERS = ['off', 'json:/k', 'json:/k', 'json:/j'] as const
const KEYS = ['x', 'x', 'y', 'z', undefined] as const

type Step = () => void | Promise<void>

interface Held extends Delivery {
  readonly sequence: number
}

interface Events {
  onBefore(): void
  onFailed(consumer: ModelConsumer, number: number): void
}

/** Reports its deliveries to the model. */
class ModelConsumer extends Consumer {
  readonly model: ChannelModel
  readonly held = new Map<number, Held>()
  readonly #events: Events

  /** @param events `onBefore` is called before each delivery, `onFailed` for one that is known to have timed out. */
  constructor(
    channel: Channel,
    model: ChannelModel,
    settings: { readyCount: number; msgTimeoutMs: number },
    events: Events,
  ) {
    super(channel, settings)
    this.model = model
    this.#events = events
  }

  /** The messages for which nsqd no longer accepts a response. */
  timedOut(): number[] {
    if (this.held.size === 0) return []
    const { window } = this.channel.view()
    const numbers: number[] = []
    for (const [number, { sequence }] of this.held) {
      const isInFlight = window.stateOf(sequence) === IN_FLIGHT
      if (!isInFlight || window.ownerOf(sequence) !== this.id) numbers.push(number)
    }
    return numbers
  }

  override deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void {
    super.deliver(frames, count, lender)
    for (const delivery of this.take()) {
      const { n } = JSON.parse(delivery.body) as { n: number }
      const sequence = sequenceOf(delivery.id)
      // It has timed out here.
      if (this.held.has(n)) this.#events.onFailed(this, n)
      this.#events.onBefore()
      const known = this.model.delivered(n, sequence, delivery.attempts, this.id)
      this.held.set(n, { ...delivery, sequence })
      this.channel.onceSaved(() => {
        if (known.place === 'taken') known.place = 'saved'
      })
    }
  }
}

export class Scenario {
  readonly #random: Random
  readonly #maxHeld: number
  #broker: MemoryBroker
  readonly #models = new Map(CHANNELS.map((name) => [name, new ChannelModel(name)]))
  #consumers: ModelConsumer[] = []
  #published = 0
  /** Publishes without a response yet. */
  #unanswered: { ticket: Ticket; numbers: number[] }[] = []
  readonly #told: string[] = []
  /** The pending counts of the channels when they were opened. */
  readonly #pendingBefore = new Map<string, number>()

  constructor(seed: number) {
    this.#random = new Random(seed)
    this.#broker = new MemoryBroker({
      maxBytesPerFile: this.#random.pick([600, 5_000, 1_000_000]),
      tailBytesPerTopic: this.#random.pick([1, 1024 * 1024]),
      tailBytes: 2 * 1024 * 1024,
      maxMsgTimeoutMs: 10_000,
      maxReqTimeoutMs: 20_000,
    })
    for (const name of CHANNELS) this.#channel(name)
    this.#maxHeld = this.#random.pick([2, 5, 100_000])
    this.#opened(this.#broker)
    this.#broker.advance(1)
  }

  /** Returns how many steps it took. */
  async run(): Promise<number> {
    try {
      for (let i = 0; i < STEPS; i++) await this.#step()
      await this.#end()
      return STEPS
    } catch (error) {
      const scenario = this.#told.slice(-Number(process.env['TSQ_MODEL_STEPS'] ?? 40)).join('\n')
      throw new Error(`${(error as Error).message}\n${scenario}`, { cause: error })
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
      [8, () => this.#turn()],
      [4, () => this.#pass(random.pick([1, 100, 1_100, 6_000]))],
      [4, () => this.#subscribe()],
      [1, () => this.#leave()],
      [12, () => this.#answer()],
      [3, () => this.#set()],
      [1, () => this.#pause()],
      [1, () => this.#empty()],
      [1, () => this.#restart()],
      [1, () => this.#kill()],
    ])
    await run()
    this.#assertBalance()
  }

  #tell(text: string): void {
    this.#told.push(text)
  }

  // ---- Steps ----------------------------------------------------------------------------------------------------

  #publish(count: number, delayMs: number): void {
    const numbers: number[] = []
    const bodies = Array.from({ length: count }, () => {
      this.#published += 1
      numbers.push(this.#published)
      return this.#bodyOf(this.#published, delayMs > 0)
    })
    this.#tell(`publish ${bodies.join(' ')}${delayMs > 0 ? ` in ${delayMs} ms` : ''}`)
    const broker = this.#broker
    const ticket =
      count === 1 ? broker.publish(TOPIC, bodies[0]!, delayMs) : broker.publishMany(TOPIC, bodies)
    this.#unanswered.push({ ticket, numbers })
  }

  /** Publishes a single-channel message. */
  #publishFor(name: (typeof CHANNELS)[number]): void {
    this.#published += 1
    const number = this.#published
    const text = this.#bodyOf(number, true)
    this.#tell(`publish ${text} for ${name}`)
    for (const other of CHANNELS) {
      if (other !== name) this.#models.get(other)!.messages.delete(number)
    }
    const { t } = this.#broker
    const { name: channel } = this.#channel(name)
    const from = t.intake.publishFor(channel, Buffer.from(text), false)
    const ticket = { bodies: [text], from, end: t.endSequence }
    this.#unanswered.push({ ticket, numbers: [number] })
  }

  /** Cancels a message that may have been delivered before. */
  #cancel(): void {
    const channel = this.#channel(this.#random.pick(CHANNELS))
    const model = this.#models.get(channel.name as 'a' | 'b')!
    const known = [...model.messages.values()].filter(
      ({ expectation, sequence }) => expectation === 'pending' && sequence < Infinity,
    )
    if (known.length === 0) return
    const message = this.#random.pick(known)
    this.#lookAround()
    if (message.expectation !== 'pending' || channel.take([message.sequence], false).length === 0)
      return
    this.#tell(`cancel ${message.number} of ${channel.name}`)
    message.expectation = 'open'
    channel.onceSaved(() => {
      if (message.expectation === 'open') message.expectation = 'gone'
    })
  }

  #bodyOf(number: number, isDelayed: boolean): string {
    const k = this.#random.pick(KEYS)
    const j = this.#random.pick(KEYS)
    const keys = { 'json:/k': k, 'json:/j': j }
    for (const model of this.#models.values()) {
      model.messages.set(number, {
        number,
        keys,
        isDelayed,
        expectation: 'open',
        owner: 0,
        place: 'none',
        sequence: Infinity,
        isDone: false,
      })
    }
    return JSON.stringify({ n: number, k, j })
  }

  /** Runs part or all of a turn. */
  #turn(): void {
    const steps = this.#random.pick([1, 2, 5, Infinity])
    this.#tell(`run ${steps} steps`)
    this.#watch(() => {
      if (steps === Infinity) this.#broker.run()
      else for (let i = 0; i < steps; i++) this.#broker.clock.step()
    })
  }

  #pass(ms: number): void {
    this.#tell(`${ms} ms pass`)
    this.#watch(() => {
      this.#broker.advance(ms)
      this.#timedOut()
    })
  }

  /** Updates the model with acknowledged publishes, drops and timeouts. */
  #watch(run: () => void): void {
    run()
    this.#lookAround()
  }

  #lookAround(): void {
    this.#readAnswers()
    this.#timedOut()
    for (const [name, model] of this.#models) {
      const { droppedCount, expiredCount } = this.#channel(name).stats()
      if (droppedCount + expiredCount > model.lostCount) model.lostSome()
      model.lostCount = droppedCount + expiredCount
    }
  }

  #readAnswers(): void {
    this.#unanswered = this.#unanswered.filter(({ ticket, numbers }) => {
      if (this.#broker.outcome(TOPIC, ticket) !== 'acknowledged') return true
      for (const model of this.#models.values()) {
        for (const [i, number] of numbers.entries()) {
          const message = model.messages.get(number)
          if (message?.expectation !== 'open' || message.isDone) continue
          message.expectation = 'pending'
          message.sequence = ticket.from + i
        }
      }
      return false
    })
  }

  /** Finds out which deliveries have timed out, from what their consumers still hold. */
  #timedOut(): void {
    for (const consumer of this.#consumers) {
      for (const number of consumer.timedOut()) this.#failed(consumer, number)
    }
  }

  #failed(consumer: ModelConsumer, number: number): void {
    consumer.held.delete(number)
    const message = consumer.model.messages.get(number)!
    if (message.expectation !== 'in flight' || message.owner !== consumer.id) return
    // It may have been dead-lettered by now.
    message.expectation = consumer.model.maxAttempts > 0 ? 'open' : 'pending'
  }

  #subscribe(): void {
    if (this.#consumers.length >= 5) return
    const name = this.#random.pick(CHANNELS)
    const ready = this.#random.pick([1, 2, 100])
    const timeoutMs = this.#random.pick([1_000, 5_000])
    this.#tell(`subscribe to ${name}, ready for ${ready}, ${timeoutMs} ms`)
    this.#consume(name, ready, timeoutMs)
  }

  #consume(name: (typeof CHANNELS)[number], readyCount: number, msgTimeoutMs: number): void {
    const settings = { readyCount, msgTimeoutMs }
    const events = {
      onBefore: (): void => this.#lookAround(),
      onFailed: (consumer: ModelConsumer, number: number): void => this.#failed(consumer, number),
    }
    const model = this.#models.get(name)!
    this.#consumers.push(new ModelConsumer(this.#channel(name), model, settings, events))
  }

  #leave(): void {
    if (this.#consumers.length === 0) return
    const consumer = this.#random.pick(this.#consumers)
    this.#tell(`a consumer of ${consumer.model.name} leaves`)
    this.#consumers = this.#consumers.filter((other) => other !== consumer)
    consumer.leave()
    for (const number of consumer.held.keys()) this.#failed(consumer, number)
  }

  #answer(): void {
    if (this.#consumers.length === 0) return
    const consumer = this.#random.pick(this.#consumers)
    for (const [number, delivery] of consumer.held) {
      const kind = this.#random.pick(['FIN', 'FIN', 'FIN', 'REQ', 'REQ', 'uncounted', 'nothing'])
      const delayMs = this.#random.pick([0, 0, 200, 3_000])
      if (kind === 'nothing') continue
      this.#tell(
        `${consumer.model.name} ${kind} ${number}${kind === 'FIN' ? '' : ` ${delayMs} ms`}`,
      )
      if (kind === 'FIN') this.#finish(consumer, number, delivery)
      else if (consumer.requeue(delivery, delayMs, kind === 'REQ') === 'done') {
        this.#failed(consumer, number)
      }
    }
  }

  #finish(consumer: ModelConsumer, number: number, delivery: Delivery): void {
    assert.equal(consumer.finish(delivery), 'done', `FIN ${number}`)
    consumer.held.delete(number)
    const message = consumer.model.messages.get(number)!
    message.expectation = 'open'
    message.isDone = true
    consumer.channel.onceSaved(() => {
      if (message.expectation === 'open') message.expectation = 'gone'
    })
  }

  #set(): void {
    const name = this.#random.pick(CHANNELS)
    const [setting, value] = this.#random.pick<[string, string | number]>([
      ['order_by', this.#random.pick(ORDERS)],
      ['order_by', this.#random.pick(ORDERS)],
      ['max_attempts', this.#random.pick([0, 1, 3])],
      ['retry', this.#random.pick(['off', '100ms..2s'])],
      ['count_requeues', this.#random.pick(['yes', 'no'])],
      ['ttl', this.#random.pick(['off', '3s', '30s'])],
      ['max_depth', this.#random.pick([0, 5, '1KB', '1MB'])],
      ['rate', this.#random.pick([0, 10])],
    ])
    this.#change(name, { [setting]: value, when_full: 'drop_oldest' })
  }

  #change(name: (typeof CHANNELS)[number], change: Record<string, string | number>): void {
    this.#tell(`${name} ${JSON.stringify(change)}`)
    const channel = this.#channel(name)
    this.#broker.t.changeSettings(change, channel.name)
    const model = this.#models.get(name)!
    model.maxAttempts = channel.settings.maxAttempts
    if (channel.settings.orderBy === model.orderBy) return
    model.orderBy = channel.settings.orderBy
    model.forgetPlacesFrom(channel.cursor)
  }

  #pause(): void {
    const channel = this.#channel(this.#random.pick(CHANNELS))
    this.#tell(`${channel.isPaused ? 'unpause' : 'pause'} ${channel.name}`)
    this.#broker.t.setChannelPaused(channel, !channel.isPaused)
  }

  #empty(): void {
    const name = this.#random.pick(CHANNELS)
    this.#tell(`empty ${name}`)
    this.#watch(() => this.#broker.run())
    this.#broker.t.emptyChannel(this.#channel(name))
    const model = this.#models.get(name)!
    for (const message of model.messages.values()) {
      if (message.expectation === 'gone') continue
      message.expectation = 'open'
      this.#channel(name).onceSaved(() => {
        if (message.expectation === 'open') message.expectation = 'gone'
      })
    }
    for (const consumer of this.#consumers) if (consumer.model === model) consumer.held.clear()
  }

  // ---- Stopping -------------------------------------------------------------------------------------------------

  async #restart(): Promise<void> {
    this.#tell('restart')
    this.#watch(() => this.#broker.run())
    const stopped = this.#broker
    const reopened = stopped.reopen(this.#random.pick([0, 3_000]))
    this.#forgetConsumers(false)
    this.#opened(await reopened)
  }

  #kill(): void {
    this.#tell('kill')
    this.#readAnswers()
    const next = this.#broker.afterKill()
    // Advances the clock, because time 0 means "never".
    next.clock.stall(1)
    this.#forgetConsumers(true)
    this.#unanswered = []
    this.#opened(next)
  }

  #forgetConsumers(isKilled: boolean): void {
    for (const model of this.#models.values()) model.stopped(isKilled)
    this.#consumers = []
  }

  #opened(broker: MemoryBroker): void {
    this.#broker = broker
    Object.assign(broker.channelLimits, { maxHeld: this.#maxHeld })
    for (const [name, model] of this.#models) {
      const channel = this.#channel(name)
      model.forgetPlacesFrom(channel.cursor)
      model.lostCount = 0
      this.#pendingBefore.set(name, channel.pendingCount)
    }
  }

  // ---- Invariants -----------------------------------------------------------------------------------------------

  /** Checks that every received message is accounted for. */
  #assertBalance(): void {
    for (const name of CHANNELS) {
      const stats = this.#channel(name).stats()
      const there = stats.depth + stats.inFlightCount + stats.deferredCount
      const left = stats.finishCount + stats.droppedCount + stats.expiredCount + stats.deadCount
      const came = stats.messageCount + (this.#pendingBefore.get(name) ?? 0)
      const { window } = this.#channel(name).view()
      if (window.unsettled === stats.inFlightCount)
        assert.equal(this.#channel(name).bytesBehindCursor, 0)
      if (there + left !== came) assert.fail(`balance of ${name}: ${JSON.stringify(stats)}`)
    }
  }

  /** Checks that consumers that always finish get every pending message. */
  async #end(): Promise<void> {
    this.#tell('all is finished')
    for (const name of CHANNELS) {
      this.#change(name, { max_depth: 0, ttl: 'off', rate: 0 })
      const channel = this.#channel(name)
      if (channel.isPaused) this.#broker.t.setChannelPaused(channel, false)
      this.#consume(name, 3, 10_000)
    }
    for (let ms = 0; ms < LONG_MS; ms += 1_000) {
      this.#watch(() => this.#broker.advance(1_000))
      while (this.#consumers.some(({ held }) => held.size > 0)) {
        for (const consumer of this.#consumers) {
          for (const [number, delivery] of consumer.held) this.#finish(consumer, number, delivery)
          consumer.setReady(100)
        }
        this.#watch(() => this.#broker.run())
      }
    }
    for (const [name, model] of this.#models) {
      const missing = [...model.messages.values()].filter(isMissing).map(({ number }) => number)
      assert.deepEqual(missing, [], `never delivered by ${name}`)
      const { depth, inFlightCount, deferredCount, heldCount } = this.#channel(name).stats()
      const left = [depth, inFlightCount, deferredCount, heldCount]
      assert.deepEqual(left, [0, 0, 0, 0], `left in ${name}`)
    }
    const notes = this.#broker.notes.filter((note) => !note.includes('unclean shutdown'))
    assert.deepEqual(
      notes.filter((note) => !note.includes('without a value for')),
      [],
    )
    await this.#broker.close()
  }
}

function isMissing({ expectation }: Known): boolean {
  return expectation === 'pending' || expectation === 'in flight'
}

function sequenceOf(id: string): number {
  return readSequenceBits(Buffer.from(id), 0, Number.parseInt(id.slice(0, 6), 16))
}
