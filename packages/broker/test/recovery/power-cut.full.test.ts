// Runs a broker again and again, and cuts the power at a random moment each time. Unsynced data is lost,
// truncated or corrupted, file by file. The message of a failing run has its seed.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'
import { Random, SEED } from '@tsq/testing'

import type { BrokerOptions } from '../../src/settings/options.ts'
import {
  bodiesOf,
  DATA_PATH,
  drain,
  freshFiles,
  ManualBroker,
  TOPIC,
} from '../support/manual-broker.ts'
import { RecordingFiles } from '../support/recording-files.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { HARSHEST_CUT, type MemoryFiles } from '../../src/in-memory/memory-files.ts'
import { randomCut } from '../support/random-cut.ts'
import type { Consumer } from '../support/consumer.ts'

const CHANNELS = ['billing', 'audit']
const RUNS = 6

class Harness {
  readonly random: Random
  readonly where: string
  readonly options: Partial<BrokerOptions>
  #clock = new ManualClock()
  files: MemoryFiles
  readonly published = new Set<string>()
  readonly acked = new Set<string>()
  /** The finished messages, as `<channel> <body>`. */
  readonly finished = new Set<string>()
  /** Those finished since the last power cut. The next one may bring them back, since only checkpoints record them. */
  readonly #recent = new Set<string>()
  readonly bodyOfId = new Map<string, string>()
  #publishedCount = 0

  constructor(seed: number, options: Partial<BrokerOptions>) {
    this.random = new Random(seed)
    this.where = `seed ${seed}`
    this.options = { maxBytesPerFile: 2048, syncEvery: 50, ...options }
    this.files = freshFiles()
    const broker = this.#start()
    for (const name of CHANNELS) broker.channel(TOPIC, name)
    // As if the broker had run for a while: the topic and its channels are on the device.
    this.files = this.files.clone()
  }

  /** Starts a new process. The pending work of the previous one is lost. */
  #start(): ManualBroker {
    this.#clock = new ManualClock(this.#clock.wallMs())
    return new ManualBroker(this.files, this.options, this.#clock)
  }

  runProcess(): void {
    const { random } = this
    const broker = this.#start()
    const consumers = CHANNELS.map((name) => broker.subscribe(TOPIC, name))
    this.#recent.clear()
    const unacknowledged: ReturnType<ManualBroker['publish']>[] = []
    const collectAcks = (): void => {
      for (const ticket of unacknowledged.splice(0)) {
        const outcome = broker.outcome(TOPIC, ticket)
        if (outcome === 'pending') unacknowledged.push(ticket)
        else if (outcome === 'acknowledged') for (const body of ticket.bodies) this.acked.add(body)
      }
    }
    const steps = 20 + random.below(150)
    for (let i = 0; i < steps; i++) {
      const choice = random.next()
      if (choice < 0.3) unacknowledged.push(this.#publish(broker))
      else if (choice < 0.9) broker.clock.step()
      else if (choice < 0.97) this.#finishSome(consumers)
      else broker.clock.advance(1_500)
      collectAcks()
    }
    for (const consumer of consumers) this.#checkDeliveries(consumer)
  }

  #publish(broker: ManualBroker): ReturnType<ManualBroker['publish']> {
    const bodies: string[] = []
    const count = this.random.chance(0.3) ? 1 + this.random.below(5) : 1
    for (let i = 0; i < count; i++) {
      const body = `message ${++this.#publishedCount}${'.'.repeat(this.random.below(120))}`
      this.published.add(body)
      bodies.push(body)
    }
    if (count > 1) return broker.publishMany(TOPIC, bodies)
    return broker.publish(TOPIC, bodies[0]!, this.random.chance(0.3) ? 3_000 : 0)
  }

  #finishSome(consumers: readonly Consumer[]): void {
    for (const [i, consumer] of consumers.entries()) {
      for (const { id, body } of consumer.deliveries) {
        const key = `${CHANNELS[i]} ${body}`
        if (this.#recent.has(key) || this.random.chance(0.3)) continue
        if (consumer.finish({ id }) !== 'done') continue
        this.finished.add(key)
        this.#recent.add(key)
      }
    }
  }

  #checkDeliveries(consumer: Consumer): void {
    for (const { id, body } of consumer.deliveries) {
      assert.ok(this.published.has(body), `${this.where}: ${body} was never published`)
      assert.equal(this.bodyOfId.get(id) ?? body, body, `${this.where}: two messages with id ${id}`)
      this.bodyOfId.set(id, body)
    }
  }

  cut(): void {
    this.files = this.files.afterPowerCut(randomCut(this.random))
  }

  /** Everything that is left is delivered, and the broker works. */
  checkEnd(isDurable: boolean): void {
    const broker = this.#start()
    for (const name of CHANNELS) {
      const recovered = new Set(bodiesOf(drain(broker, TOPIC, name)))
      for (const body of recovered) assert.ok(this.published.has(body), `${this.where}: ${body}`)
      if (!isDurable) continue
      for (const body of this.acked) {
        const hasSurvived = recovered.has(body) || this.finished.has(`${name} ${body}`)
        assert.ok(hasSurvived, `${this.where}: lost ${body} on ${name}`)
      }
    }
    assert.equal(broker.publishAndRun(TOPIC, 'after all'), 'acknowledged', this.where)
  }
}

function run(seed: number, options: Partial<BrokerOptions>): Harness {
  const harness = new Harness(seed, options)
  for (let i = 0; i < RUNS; i++) {
    harness.runProcess()
    harness.cut()
  }
  harness.checkEnd(options.ackAfter === 'fsync')
  return harness
}

test('with --ack-after=fsync acknowledged messages survive power cuts', () => {
  let acked = 0
  for (let seed = SEED; seed < SEED + 60; seed++)
    acked += run(seed, { ackAfter: 'fsync' }).acked.size
  assert.ok(acked > 1_000, `${acked}`)
})

test('with --ack-after=write a power cut invents no message and reuses no id', () => {
  for (let seed = SEED; seed < SEED + 30; seed++) run(seed, { ackAfter: 'write' })
})

test('with --ack-after=memory a power cut invents no message and reuses no id', () => {
  for (let seed = SEED; seed < SEED + 30; seed++) run(seed, { ackAfter: 'memory' })
})

test('with --ack-after=fsync pausing and unpausing a channel survive a power cut', () => {
  const options = { ackAfter: 'fsync' } as const
  const clock = new ManualClock()
  const name = CHANNELS[0]!
  let files = freshFiles()
  for (const isPaused of [true, false]) {
    const broker = new ManualBroker(files, options, clock)
    const channel = broker.channel(TOPIC, name)
    const consumer = broker.subscribe(TOPIC, name)
    broker.publish(TOPIC, 'a')
    broker.run()
    broker.topic(TOPIC).setChannelPaused(channel, isPaused)
    // An unsynced checkpoint replaces the one that was synced.
    for (const { id } of consumer.deliveries) consumer.finish({ id })
    clock.advance(1_500)
    broker.run()
    for (const cut of [HARSHEST_CUT, { ...HARSHEST_CUT, isEntryKept: () => true }]) {
      const after = new ManualBroker(files.afterPowerCut(cut), options, clock)
      assert.equal(after.channel(TOPIC, name).isPaused, isPaused)
    }
    files = files.afterPowerCut(HARSHEST_CUT)
  }
})

test('with --ack-after=write a power cut loses only unsynced messages', () => {
  const files = new RecordingFiles(new ManualClock(), {
    writesBeforeReplacing: false,
    blockBytes: 512,
  })
  files.makeFolder(DATA_PATH)
  files.syncFolder('/')
  const broker = new ManualBroker(files, { maxBytesPerFile: 200, syncTimeoutMs: 500 })
  broker.channel(TOPIC, 'billing')
  const synced = ['one', 'two', 'three']
  for (const body of synced) {
    broker.publish(TOPIC, `${body} ${'.'.repeat(150)}`)
    broker.run()
  }
  broker.advance(500)
  broker.publish(TOPIC, 'four')
  broker.run()
  for (let seed = SEED; seed < SEED + 100; seed++) {
    const next = new ManualBroker(files.afterPowerCut(new Random(seed), true))
    const recovered = bodiesOf(drain(next, TOPIC, 'billing')).map((body) => body.split(' ')[0]!)
    assert.deepEqual(
      synced.filter((body) => !recovered.includes(body)),
      [],
      `seed ${seed}`,
    )
  }
})

test('with --ack-after=fsync deletions survive a power cut', () => {
  const options = { ackAfter: 'fsync' } as const
  const files = freshFiles()
  const broker = new ManualBroker(files, options)
  for (const name of CHANNELS) broker.channel(TOPIC, name)
  broker.topic('gone')
  broker.advance(2_000)
  broker.topic(TOPIC).deleteChannel(CHANNELS[0] as ChannelName)
  broker.delete('gone')
  const after = new ManualBroker(files.afterPowerCut(HARSHEST_CUT), options)
  assert.deepEqual([...after.topic(TOPIC).channels.keys()], CHANNELS.slice(1))
  assert.equal(after.find('gone'), undefined)
})
