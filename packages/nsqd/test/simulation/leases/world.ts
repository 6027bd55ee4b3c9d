import { setImmediate as turn } from 'node:timers/promises'

import { type Channel, ManualClock, MemoryFiles, type Topic } from '@tsq/broker'
import { Random } from '@tsq/testing'
import { START_WALL_MS, Timeline } from '@tsq/testing/simulation'

import { DATA_PATH, Process } from '../system/process.ts'
import { type JobRules, Ledger } from './ledger.ts'
import { CHANNEL, TOPIC, Worker } from './worker.ts'

/** How often a worker renews its leases, or tries to connect. */
const TICK_MS = 1_000
const DAY_MS = 86_400_000
/** With this many deferred messages, a channel's checkpoints are frames of changes. */
const MANY_DEFERRED = 1_100

export interface LeaseSettings extends JobRules {
  /** Whether there are only planned events. */
  readonly isPlanned: boolean
  /** One for each worker. */
  readonly readyCounts: readonly number[]
  readonly hasBackoff: boolean
  readonly hasManyDeferred: boolean
  /** With a small one, messages are read from the disk. */
  readonly tailBytes: number
}

/** One nsqd with one queue, its workers, the network between them, and time. */
export class World {
  readonly settings: LeaseSettings
  readonly ledger: Ledger
  readonly workers: Worker[] = []
  files = new MemoryFiles(new ManualClock())
  process: Process
  /** How many messages are deferred until after the scenario. */
  deferredCount: number
  /** Whether workers can connect. */
  isListening = true
  readonly #timeline = new Timeline(0)
  readonly #random: Random
  #workerCount = 0

  constructor(settings: LeaseSettings, seed: number) {
    const { isOrdered, maxPerKey, maxAttempts, hasBackoff, hasManyDeferred } = settings
    this.settings = settings
    this.#random = new Random(seed)
    this.ledger = new Ledger(settings, () => this.nowMs)
    this.files.makeFolder(DATA_PATH)
    this.process = this.start()
    this.topic.changeSettings({
      max_run_time: '1d',
      max_delay: '1d',
      ...(isOrdered && { order_by: 'json:/key' }),
      ...(maxPerKey < Infinity && { fair_by: 'json:/key', max_per_key: maxPerKey }),
      ...(maxAttempts < Infinity && { max_attempts: maxAttempts }),
      ...(hasBackoff && { retry: '500ms..4s' }),
    })
    this.topic.channel(CHANNEL)
    this.deferredCount = hasManyDeferred ? MANY_DEFERRED : 0
    for (let i = 0; i < this.deferredCount; i++) this.publish('{}', DAY_MS)
    for (const readyCount of settings.readyCounts) this.addWorker(readyCount)
  }

  get nowMs(): number {
    return this.#timeline.now
  }

  get topic(): Topic {
    return this.process.broker.topic(TOPIC)
  }

  get channel(): Channel {
    return this.topic.channel(CHANNEL)
  }

  /** Starts an nsqd on {@link files}. */
  start(): Process {
    for (const worker of this.workers) worker.confirmedMs = -Infinity
    this.process = new Process({
      nodeId: 1,
      files: this.files,
      volume: { hasJournal: true, totalBytes: () => Infinity, onFull: () => {} },
      maxLatencyMs: 0,
      timeline: this.#timeline,
      wallMs: START_WALL_MS + this.nowMs,
      seed: this.#random.below(2 ** 32),
      options: {
        maxBytesPerFile: 100_000,
        tailBytesPerTopic: this.settings.tailBytes,
        tailBytes: 2 * 1024 * 1024,
      },
      maxHeld: 100_000,
      onBug: (text) => this.ledger.check(false, 'nsqd has no internal error', text),
    })
    return this.process
  }

  async stop(): Promise<void> {
    const stopping = { isDone: false }
    this.isListening = false
    this.process.broker.isStopping = true
    const stopped = this.process.stop().finally(() => (stopping.isDone = true))
    for (let idleTurns = 0; !stopping.isDone; idleTurns++) {
      this.advance(idleTurns > 5 ? 100 : 0)
      await turn()
    }
    await stopped
    this.process.die()
  }

  addWorker(readyCount: number): void {
    this.workers.push(new Worker(++this.#workerCount, readyCount, this.ledger))
  }

  publish(body: string, delayMs = 0): void {
    this.topic.intake.publish(Buffer.from(body), 0, body.length, delayMs)
  }

  /** Runs everything that is ready, without advancing time. */
  settle(): void {
    for (let isBusy = true; isBusy && this.ledger.violation === undefined;) {
      isBusy = false
      while (this.process.isRunning && this.process.clock.step()) isBusy = true
      for (const worker of this.workers) {
        if (worker.link?.transfer(this.nowMs) === true) isBusy = true
        if (worker.read(this.nowMs)) isBusy = true
      }
    }
  }

  /** Advances time, and runs everything that becomes due. */
  advance(ms: number): void {
    const untilMs = this.nowMs + ms
    this.settle()
    while (this.nowMs < untilMs) {
      const tickMs = (Math.floor(this.nowMs / TICK_MS) + 1) * TICK_MS
      const timerMs = Math.max(Math.ceil(this.#timeline.nextMs), this.nowMs + 1)
      this.#timeline.advance(Math.min(untilMs, tickMs, timerMs) - this.nowMs)
      if (this.nowMs === tickMs) this.tick()
      this.settle()
    }
  }

  tick(): void {
    const isReachable = this.isListening && !this.process.isDead
    for (const worker of this.workers)
      worker.tick(this.nowMs, isReachable ? this.process : undefined)
  }
}
