// The scenario of both enumerations. It moves old, synced messages in every way that the broker can, in topics that have
// history, ids, a schedule and segments to compact. Any operation may fail, and then promises nothing.

import { setImmediate as turn } from 'node:timers/promises'

import type { ChannelName } from '@tsq/protocol'

import { DeadLetterQueue } from '../../src/dead/dead-letter-queue.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import type { AckAfter } from '../../src/log/context.ts'
import type { LogFiles } from '../../src/log/files.ts'
import { ChunkPool } from '../../src/log/memory/chunk-pool.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import { PublishFailure } from '../../src/log/outcomes.ts'
import { doAll } from '../../src/base/steps.ts'
import type { LeaseOutcome } from '../../src/window/outcomes.ts'
import { Worker } from '../channel/leases/worker.ts'
import type { Consumer } from '../support/consumer.ts'
import { DATA_PATH, ManualBroker } from '../support/manual-broker.ts'
import { RecordingFiles } from '../support/recording-files.ts'
import { bodyOf, CHANNEL, DRAIN_MS, Ledger, nameIn, SCHEDULE, SYNCED_MS } from './ledger.ts'

export const LEVELS = ['write', 'fsync'] as const satisfies readonly AckAfter[]
export type Level = (typeof LEVELS)[number]

const LATER_MS = 1_800_000
/** How often a worker sends one answer. */
const MAX_ANSWERS = 20
const TRACKED = { dedupe_by: 'id', dedupe_for: '1s', track_ids: true, max_attempts: 1 }
const TOPICS = [
  { match: 'jobs', ...TRACKED },
  { match: 'paused', ...TRACKED },
  { match: 'failing', max_attempts: 1 },
  { match: 'events', retain_for: '7d' },
  { match: 'leased', max_attempts: 5, keep_finished: '7d' },
]

/** Shared, since the first touch of fresh memory would take most of the time. */
const pool = new ChunkPool(64 * 1024 * 1024)

type Answer = 'finish' | 'postpone' | 'reject'
type Files = LogFiles & Pick<RecordingFiles, 'clock'>

export function startBroker(files: Files, level: Level, wallMs: number, nodeId = 7): ManualBroker {
  const options: Partial<BrokerOptions> = {
    nodeId,
    ackAfter: level,
    maxBytesPerFile: 1_500,
    maxMsgTimeoutMs: Number.MAX_SAFE_INTEGER,
    topics: TOPICS,
  }
  return new ManualBroker(files, options, new ManualClock(wallMs), undefined, pool)
}

/** Frees the memory of a broker that is not used any more. */
export function discard(broker: ManualBroker): void {
  for (const { own } of broker.list()) own.exit()
}

/** Publishers, consumers and an operator, who record in a ledger what they were told. */
export class Clients {
  readonly broker: ManualBroker
  /** Called at the instant of each confirmation to a worker. */
  onConfirmed = (): void => {}
  readonly #ledger: Ledger
  #unanswered: (() => boolean)[] = []

  constructor(broker: ManualBroker, ledger: Ledger) {
    this.broker = broker
    this.#ledger = ledger
  }

  isStored(name: string): boolean {
    return this.#ledger.isPending(name)
  }

  /** Lets time pass, and promises settle. */
  async pass(ms: number): Promise<void> {
    await turn()
    this.broker.pass(ms, () => {
      if (this.#unanswered.length > 0) this.#unanswered = this.#unanswered.filter((ask) => !ask())
      return false
    })
  }

  /** Publishes a message in a turn of its own. A version above 1 replaces the message with its id. */
  publish(topic: string, name: string, { id = name, version = 1, delayMs = 0 } = {}): void {
    const body = bodyOf(name, version)
    const headers = { '##id': id, ...(version > 1 && { '##replace': `${name}-${version}` }) }
    this.#send(topic, name, version, () => this.broker.publish(topic, body, delayMs, headers).from)
  }

  /** The broker's part of a schedule's run. */
  async runSchedule(topic: string, name: string, id: string): Promise<void> {
    const headers = JSON.stringify({ '##id': id })
    const message = Buffer.from(`\0${String.fromCharCode(headers.length)}${headers}${bodyOf(name)}`)
    const { own } = this.broker.topic(topic)
    this.#send(topic, name, 1, () => own.intake.publishMarked(SCHEDULE, name, message, true))
    await this.pass(10)
    if (own.marks.has(SCHEDULE, name))
      void own.syncMarked(SCHEDULE).then(() => this.#ledger.synced(name), expectDiskError)
    await this.pass(10)
  }

  #send(topic: string, name: string, version: number, append: () => number): void {
    const { broker } = this
    try {
      const from = append()
      const { intake, endSequence } = broker.topic(topic).own
      this.#unanswered.push(() => {
        const outcome = intake.outcomeOf(from, endSequence)
        if (outcome === 'acknowledged')
          this.#ledger.acknowledged(name, version, broker.clock.wallMs())
        return outcome !== 'pending'
      })
    } catch (error) {
      if (!(error instanceof PublishFailure)) throw error
    }
    broker.turn.run()
  }

  /** Finishes or fails the messages whose names match, and postpones the others. */
  async consume(topic: string, answers: { finish?: RegExp; fail?: RegExp }): Promise<void> {
    const consumer: Consumer = this.broker.subscribe(topic, CHANNEL)
    await this.pass(10)
    consumer.setReady(0)
    for (const delivery of consumer.take()) {
      const name = nameIn(delivery.body)
      if (answers.finish?.test(name) === true) {
        this.#ledger.finished(name, this.broker.clock.wallMs())
        consumer.finish(delivery)
      } else if (answers.fail?.test(name) === true) {
        consumer.requeue(delivery, 0)
      } else {
        consumer.requeue(delivery, LATER_MS, false)
      }
    }
    consumer.leave()
    await this.pass(10)
  }

  /** Lets a worker take all jobs, and then answer them in groups. It asks for a confirmation after each group. */
  async work(topic: string, groups: readonly Record<string, Answer>[]): Promise<void> {
    const worker = new Worker(this.broker.channel(topic, CHANNEL))
    await this.pass(10)
    worker.setReady(0)
    const jobs = new Map(worker.takeLeased().map((job) => [nameIn(job.body), job]))
    for (const group of groups) {
      let open = Object.keys(group).filter((name) => jobs.has(name))
      for (const name of open) if (group[name] !== 'reject') this.#ledger.mayBeGone(name)
      // A slow disk outlasts nsqd's wait. The worker then repeats its answers until their leases are lost.
      for (let round = 0; round < MAX_ANSWERS && open.length > 0; round++) {
        if (round > 0) await this.pass(1_000)
        const atOnce = new Map(
          open.map((name) => [name, sendAnswer(worker, jobs.get(name)!, group[name]!)]),
        )
        const renewal = { isAnswered: false }
        worker.confirm((refused) => {
          renewal.isAnswered = true
          const outcomeOf = (name: string) => refused.get(jobs.get(name)!.lease) ?? atOnce.get(name)
          const confirmation = round === 0 ? 'done' : 'lost'
          for (const name of open)
            if (outcomeOf(name) === confirmation) this.#ledger.confirmed(name)
          open = open.filter((name) => outcomeOf(name) === 'unsaved')
          this.onConfirmed()
        })
        while (!renewal.isAnswered) await this.pass(50)
      }
    }
    worker.leave()
  }

  /** Takes deliveries from all topics for a while, and then gives them back. */
  async keepReading(ms: number): Promise<void> {
    const consumers = TOPICS.map(({ match }) => this.broker.subscribe(match, CHANNEL))
    await this.pass(ms)
    for (const consumer of consumers) {
      consumer.setReady(0)
      for (const delivery of consumer.take()) consumer.requeue(delivery, 0, false)
      consumer.leave()
    }
  }

  /** Starts to return a topic's dead letters. */
  async returnDeadLetters(topic: string): Promise<void> {
    const { broker } = this
    const dead = broker.find(`${topic}.${CHANNEL}.dead`)!
    const queue = new DeadLetterQueue(dead, (steps) => Promise.resolve(doAll(steps)))
    void queue.return(broker.topic(topic), CHANNEL as ChannelName, {}, 100).catch(expectDiskError)
    await this.pass(10)
    await this.pass(10)
  }
}

function sendAnswer(worker: Worker, job: { readonly lease: string }, answer: Answer): LeaseOutcome {
  if (answer === 'finish') return worker.fin(job)
  if (answer === 'postpone') return worker.req(job, 'postponed', 100 * DRAIN_MS)
  return worker.req(job, { isRejected: true, error: undefined })
}

function expectDiskError(error: Error): void {
  if (!(error instanceof PublishFailure) && !('code' in error)) throw error
}

export interface Prepared {
  readonly files: RecordingFiles
  readonly ledger: Ledger
  readonly wallMs: number
}

const prepared = new Map<Level, Prepared>()

/** The data path on which the workload starts: synced, and closed cleanly. */
export async function prepare(level: Level): Promise<Prepared> {
  const known = prepared.get(level) ?? (await fill(level))
  prepared.set(level, known)
  return { files: known.files.afterKill(), ledger: known.ledger.copy(), wallMs: known.wallMs }
}

async function fill(level: Level): Promise<Prepared> {
  const clock = new ManualClock()
  const files = new RecordingFiles(clock, { writesBeforeReplacing: false, blockBytes: 4096 })
  files.makeFolder(DATA_PATH)
  const broker = startBroker(files, level, clock.wallMs())
  const ledger = new Ledger()
  const clients = new Clients(broker, ledger)
  for (const { match } of TOPICS) broker.channel(match, CHANNEL)
  broker.topic('paused').setPaused(true)
  clients.publish('paused', 'withheld')
  for (let i = 0; i < 6; i++) clients.publish('events', `history-${i}`)
  await clients.consume('events', { finish: /./ })
  for (let i = 0; i < 6; i++) clients.publish('events', `backlog-${i}`)
  for (let i = 0; i < 6; i++) clients.publish('failing', `doomed-${i}`)
  // These create the topics of its dead letters and of its records.
  for (const name of ['finished', 'rejected']) clients.publish('leased', name)
  await clients.work('leased', [{ finished: 'finish', rejected: 'reject' }])
  for (let i = 0; i < 6; i++) clients.publish('leased', `job-${i}`)
  for (let i = 0; i < 5; i++) clients.publish('jobs', `returned-${i}`)
  await clients.consume('jobs', { fail: /./ })
  for (let i = 0; i < 12; i++) {
    if (i % 4 === 0) clients.publish('jobs', `straggler-${i}`)
    else if (i % 4 === 1) clients.publish('jobs', `replaced-${i}`, { delayMs: LATER_MS })
    else clients.publish('jobs', `done-${i}`)
  }
  await clients.pass(2 * SYNCED_MS)
  await broker.close()
  return { files, ledger, wallMs: broker.clock.wallMs() + 2 * SYNCED_MS }
}

/** What the clients do with each of two consecutive processes. */
export const PROCESSES: readonly ((clients: Clients) => Promise<void>)[] = [
  async (clients) => {
    await clients.consume('jobs', { finish: /^done/ })
    await clients.consume('events', { finish: /^backlog-[0-2]/ })
    // The first dead letters of a channel, which create its dead-letter topic.
    await clients.consume('failing', { fail: /./ })
    await clients.pass(1_200)
    // A new message takes the id of a dead letter, which is then returned, and a schedule uses that id too. Neither is replaced.
    const rival = { id: 'returned-0', delayMs: LATER_MS }
    clients.publish('jobs', 'rival', { ...rival, version: 2 })
    await clients.pass(2_100)
    await clients.returnDeadLetters('jobs')
    await clients.pass(1_200)
    await clients.runSchedule('jobs', 'scheduled', rival.id)
    // Unless the rival was stored, the returned message holds the id, and would rightly be replaced.
    if (clients.isStored('rival')) clients.publish('jobs', 'rival', { ...rival, version: 3 })
    await clients.pass(2_100)
    for (const i of [1, 5])
      clients.publish('jobs', `replaced-${i}`, { version: 2, delayMs: LATER_MS })
    clients.publish('paused', 'withheld', { version: 2 })
    clients.publish('events', 'fresh')
    // The first save is a whole checkpoint, and the others are changes. The last job keeps running.
    await clients.work('leased', [
      { 'job-1': 'finish' },
      { 'job-0': 'postpone' },
      { 'job-2': 'reject' },
      { 'job-3': 'finish', 'job-4': 'finish' },
    ])
    await clients.pass(4_000)
  },
  async (clients) => {
    clients.publish('jobs', 'replaced-9', { version: 2, delayMs: LATER_MS })
    // An operation that saves the channel at once.
    const { broker } = clients
    for (const isPaused of [true, false])
      broker.topic('jobs').setChannelPaused(broker.channel('jobs', CHANNEL), isPaused)
    clients.publish('jobs', 'replaced-1', { version: 3, delayMs: LATER_MS })
    broker.compactor.reclaim(Infinity)
    clients.publish('failing', 'doomed-last')
    await clients.consume('failing', { fail: /./ })
    await clients.pass(3_000)
  },
]
