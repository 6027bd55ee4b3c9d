// Publishes to, compacts, deletes and recreates topics on a slow, small and failing disk. Unlike scenario.ts it checks crashes only
// between steps, so it covers many more interleavings of syncs in the same time.

import assert from 'node:assert/strict'

import { Random } from '@tsq/testing'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { ChunkPool } from '../../src/log/memory/chunk-pool.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import { PublishFailure } from '../../src/log/outcomes.ts'
import type { Topic } from '../../src/topic/topic.ts'
import type { Consumer } from '../support/consumer.ts'
import { seededLatency, syncedWithinMs } from '../support/disk-latency.ts'
import { CHANNEL, DATA_PATH, ManualBroker, type PublishTicket } from '../support/manual-broker.ts'
import type { RecordingFiles } from '../support/recording-files.ts'
import type { Crash } from './recovery-check.ts'
import { FAILING_CALLS, UnreliableFiles } from './unreliable-files.ts'

const TOPICS = ['orders', 'orders', 'orders', 'jobs']
const STEPS = 50
/** Two rounds of retries. */
const RETRIED_MS = 21_000

/** Shared, since the first touch of fresh memory would take most of the time. */
const pool = new ChunkPool(64 * 1024 * 1024)

/** A topic from its creation to its deletion. */
interface Incarnation {
  readonly epoch: number
  readonly published: Set<string>
  readonly finished: Set<string>
  /** For each acknowledged body, the time from which it must survive a power cut. */
  readonly syncedMs: Map<string, number>
  tickets: PublishTicket[]
  consumer: Consumer | undefined
}

/** Checks the crash states of one scenario and returns their number. */
export function runLifecycle(seed: number): number {
  const scenario = new Lifecycle(seed)
  try {
    scenario.run()
  } catch (error) {
    const text = `lifecycle seed ${seed}: ${(error as Error).message}\n  ${scenario.history.join('\n  ')}`
    throw new Error(text, { cause: error })
  }
  return scenario.states
}

class Lifecycle {
  states = 0
  readonly history: string[] = []
  readonly #random: Random
  readonly #options: Partial<BrokerOptions> & Pick<BrokerOptions, 'ackAfter' | 'syncTimeoutMs'>
  readonly #maxLatencyMs: number
  readonly #files: UnreliableFiles
  readonly #topics = new Map<string, Incarnation>()
  #broker!: ManualBroker
  #clock = new ManualClock()
  #publishedCount = 0
  #errorCount = 0
  #lastErrorMs = -Infinity

  constructor(seed: number) {
    const random = new Random(Math.imul(seed, 0x9e3779b1))
    this.#random = random
    this.#options = {
      ackAfter: random.pick(['write', 'write', 'fsync', 'fsync', 'fsync', 'memory']),
      maxBytesPerFile: random.pick([600, 600, 3_000, 100_000]),
      syncEvery: random.pick([1, 5, 2_500]),
      syncTimeoutMs: random.pick([100, 2_000]),
      maxOpenFiles: random.pick([8, 1_000]),
      // Without a reserve, writes find the disk full.
      ...(seed % 2 === 0 && { diskReserve: 0 }),
      padding: { afterWrites: random.pick([1, 1, 64]), stepBytes: 700 },
    }
    this.#maxLatencyMs = random.pick([20, 500, 5_000, 40_000])
    const disk = { writesBeforeReplacing: random.chance(0.5), blockBytes: 512 }
    const files = new UnreliableFiles(this.#clock, disk)
    this.#files = files
    files.totalBytes = random.pick([Infinity, Infinity, Infinity, 100_000])
    files.makeFolder(DATA_PATH)
    files.syncFolder('/')
    files.onError = () => {
      this.#errorCount += 1
      this.#lastErrorMs = this.#nowMs
      this.#postponeUnsynced(Infinity)
    }
    const { totalBytes } = files
    this.history.push(
      JSON.stringify({ ...this.#options, ...disk, totalBytes, maxLatencyMs: this.#maxLatencyMs }),
    )
  }

  get #nowMs(): number {
    return this.#clock.wallMs()
  }

  get #syncedWithinMs(): number {
    return syncedWithinMs(this.#options.syncTimeoutMs, this.#maxLatencyMs) + 1
  }

  run(): void {
    const random = this.#random
    // Each scenario omits some steps and favours others, since frequent faults or deletions hide what takes longer to go wrong.
    const some = (weight: number): number => weight * random.pick([0, 1, 3])
    const steps: [number, (name: string) => string][] = [
      [10, (name) => this.#publish(name)],
      [4, () => this.#wait(random.pick([1, 30, 300, 2_100, this.#syncedWithinMs]))],
      [4, () => this.#awaitResponse()],
      [some(3), (name) => this.#consume(name)],
      [some(2), (name) => this.#delete(name)],
      [some(1.5), () => this.#toggleFault()],
      [some(1), () => this.#compact()],
      [some(1), (name) => this.#burst(name)],
      [some(0.3), () => this.#restart()],
    ]
    this.#start()
    for (let i = 0; i < STEPS; i++) {
      this.#record(random.weighted(steps)(random.pick(TOPICS)))
      if (random.chance(0.8)) this.#broker.run()
      this.#observe()
    }
    this.#end()
  }

  #record(step: string): void {
    this.history.push(`${this.#clock.now()} ms: ${step}`)
  }

  #start(): void {
    this.#clock = new ManualClock(this.#nowMs)
    this.#files.delay = seededLatency(this.#clock, this.#random, this.#maxLatencyMs)
    this.#broker = new ManualBroker(this.#files, this.#options, this.#clock)
  }

  /** Once the disk works, every name is usable, and deleted topics leave nothing behind. */
  #end(): void {
    const files = this.#files
    const settledMs = RETRIED_MS + 3 * this.#maxLatencyMs
    files.fault = undefined
    files.totalBytes = Infinity
    this.history.push('the disk works')
    this.#wait(settledMs)
    this.#check('kill', files.afterKill())
    for (const [name, { tickets }] of this.#topics)
      assert.equal(tickets.length, 0, `${name} has not responded`)
    for (const name of new Set(TOPICS)) {
      this.#broker.topic(name)
      this.#delete(name)
    }
    this.#broker.pass(settledMs)
    assert.equal(this.#broker.failure(), undefined)
    assert.equal(files.openCount, 0, 'files are still open')
    assert.deepEqual(
      files.list(`${DATA_PATH}/topics`).filter((name) => TOPICS.includes(name)),
      [],
    )
  }

  // ---- Steps ----------------------------------------------------------------------------------------------------

  #publish(name: string): string {
    const random = this.#random
    const broker = this.#broker
    const errorCount = this.#errorCount
    const isSmall = this.#files.totalBytes < Infinity
    const first = this.#publishedCount + 1
    try {
      const topic = this.#topics.get(name) ?? this.#add(broker.topic(name))
      topic.consumer ??= broker.subscribe(name, CHANNEL)
      for (let i = random.pick([1, 1, 6]); i > 0; i--) {
        const body = `${++this.#publishedCount} `.padEnd(
          random.pick([10, 200, isSmall ? 15_000 : 200]),
          '.',
        )
        topic.published.add(body)
        topic.tickets.push(broker.publish(name, body))
      }
      return `publish ${first} to ${this.#publishedCount} to ${name}`
    } catch (error) {
      if (!(error instanceof PublishFailure)) throw error
      const isFull =
        isSmall && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ENOSPC'
      const hasCause = isFull || this.#errorCount > errorCount || broker.failure() !== undefined
      assert.ok(hasCause, `${name} is refused on a working disk: ${error.message}`)
      return `${name} refuses a publish: ${error.message}`
    }
  }

  #add({ name, own }: Topic): Incarnation {
    const topic: Incarnation = {
      epoch: own.epoch,
      published: new Set(),
      finished: new Set(),
      syncedMs: new Map(),
      tickets: [],
      consumer: undefined,
    }
    this.#topics.set(name, topic)
    return topic
  }

  #consume(name: string): string {
    const topic = this.#topics.get(name)
    const numbers: number[] = []
    for (const { id, body } of topic?.consumer?.take() ?? []) {
      if (this.#random.chance(0.3) || topic!.consumer!.finish({ id }) !== 'done') continue
      topic!.finished.add(body)
      numbers.push(Number.parseInt(body))
    }
    return `finish [${numbers.join()}]`
  }

  /** Consumers keep up with a publisher, and then the topic is idle. So no later write hides a sync that is missing. */
  #burst(name: string): string {
    for (let i = 0; i < 3; i++) {
      this.#record(this.#publish(name))
      this.#broker.run()
      this.#observe()
    }
    this.#record(this.#consume(name))
    if (this.#random.chance(0.6)) this.#record(this.#compact())
    if (this.#options.ackAfter !== 'fsync') return this.#wait(this.#syncedWithinMs)
    this.#record(this.#awaitResponse())
    return this.#awaitResponse()
  }

  #delete(name: string): string {
    this.#topics.delete(name)
    this.#broker.delete(name)
    return `delete ${name}`
  }

  #compact(): string {
    const files = this.#files
    const { fault } = files
    const random = this.#random
    // The new files then stay under names that are not durable.
    if (random.chance(0.5)) files.fault = { calls: ['syncFolder'], rate: 1, random }
    this.#broker.compactor.reclaim(Infinity)
    const text = `compact, failing: [${files.fault?.calls.join() ?? ''}]`
    files.fault = fault
    return text
  }

  #toggleFault(): string {
    const random = this.#random
    const calls = [random.pick(['sync', 'syncFolder'] as const), random.pick(FAILING_CALLS)].slice(
      random.below(2),
    )
    this.#files.fault =
      this.#files.fault === undefined ? { calls, rate: random.pick([0.3, 1]), random } : undefined
    return this.#files.fault === undefined ? 'the disk works' : `failing: ${calls.join()}`
  }

  #wait(ms: number): string {
    this.#broker.pass(ms, () => {
      this.#observe()
      return false
    })
    this.#checkCrash()
    return `wait ${ms} ms`
  }

  /** A crash is most likely to break a promise that has just been made. */
  #awaitResponse(): string {
    const isAwaited = [...this.#topics.values()].some(({ tickets }) => tickets.length > 0)
    if (!isAwaited) return 'no response is awaited'
    this.#broker.pass(2 * this.#maxLatencyMs, () => this.#observe())
    this.#checkCrash()
    return 'await a response'
  }

  /** Kills the process. What it has not synced stays exposed to a power cut, until the next one has synced each segment and folder. */
  #restart(): string {
    this.#files.fault = undefined
    this.#files.closeAll()
    this.#start()
    const topics = this.#broker.list()
    const segments = topics.flatMap(({ own }) => own.log.segments!.list)
    const isWritten = this.#options.ackAfter !== 'memory'
    this.#postponeUnsynced(
      isWritten
        ? this.#nowMs + (segments.length + topics.length) * this.#maxLatencyMs + 1
        : Infinity,
    )
    for (const topic of this.#topics.values()) {
      topic.tickets = []
      topic.consumer = undefined
    }
    // The disk may have refused a deletion, or the end of a creation.
    for (const { name } of topics) {
      if (this.#topics.has(name)) continue
      assert.ok(this.#errorCount > 0, `${name} was deleted`)
      this.#broker.delete(name)
    }
    return 'kill and restart'
  }

  // ---- Checks ---------------------------------------------------------------------------------------------------

  /** Returns whether a publish got its response. */
  #observe(): boolean {
    const { ackAfter } = this.#options
    const withinMs = ackAfter === 'fsync' ? 0 : this.#syncedWithinMs
    // A sync that has failed for one segment still waits for the others, and also fails what is written meanwhile.
    const isPromised = ackAfter === 'fsync' || this.#nowMs > this.#lastErrorMs + this.#maxLatencyMs
    let hasResponse = false
    for (const [name, topic] of this.#topics) {
      topic.tickets = topic.tickets.filter((ticket) => {
        const outcome = this.#broker.outcome(name, ticket)
        if (outcome === 'pending') return true
        if (outcome === 'acknowledged')
          topic.syncedMs.set(ticket.bodies[0]!, isPromised ? this.#nowMs + withinMs : Infinity)
        else assert.ok(this.#errorCount > 0, `a publish failed on a working disk: ${outcome}`)
        hasResponse = true
        return false
      })
    }
    if (this.#errorCount === 0)
      assert.equal(
        this.#broker.logContext.disk.failure?.message,
        undefined,
        'a working disk is reported as failed',
      )
    return hasResponse
  }

  #postponeUnsynced(untilMs: number): void {
    for (const { syncedMs } of this.#topics.values()) {
      for (const [body, ms] of syncedMs)
        if (ms > this.#nowMs) syncedMs.set(body, Math.max(ms, untilMs))
    }
  }

  #checkCrash(): void {
    const random = this.#random
    // Only `fsync` syncs names itself. The other levels rely on the file system's journal.
    const isOrdered = this.#options.ackAfter !== 'fsync' || random.chance(0.2)
    if (random.chance(0.2)) this.#check('kill', this.#files.afterKill())
    else this.#check('power cut', this.#files.afterPowerCut(random, isOrdered))
  }

  #check(crash: Crash, files: RecordingFiles): void {
    this.states += 1
    const { ackAfter } = this.#options
    const broker = new ManualBroker(
      files,
      this.#options,
      new ManualClock(this.#nowMs),
      undefined,
      pool,
    )
    for (const [name, { epoch, published, finished, syncedMs }] of this.#topics) {
      const consumer = broker.subscribe(name, CHANNEL)
      broker.run()
      const bodies = new Set(consumer.deliveries.map(({ body }) => body))
      for (const [body, ms] of syncedMs) {
        const mustSurvive = ms <= this.#nowMs || (crash === 'kill' && ackAfter !== 'memory')
        if (mustSurvive && !finished.has(body))
          assert.ok(
            bodies.has(body),
            `a ${crash} at ${this.#clock.now()} ms loses message ${Number.parseInt(body)}`,
          )
      }
      if (crash === 'power cut' && ackAfter !== 'fsync') continue
      const isSame =
        broker.topic(name).own.epoch === epoch && [...bodies].every((body) => published.has(body))
      assert.ok(isSame, `after a ${crash}, ${name} has the files of a deleted topic`)
    }
    // Frees its memory.
    for (const topic of broker.list()) topic.own.exit()
  }
}
