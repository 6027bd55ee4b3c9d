// An application that adds jobs to two queues in PostgreSQL transactions. Two processes with a
// `Queue` run those of `jobs`, and workers in Python and Go run those of `mail`, through HAProxy.
// Programs in those languages add mail too, and all libraries find and cancel jobs.
// Two more consume the filtered channels of the NSQ clients' topic. A third queue is in reports.ts.

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

import type { Random } from '@tsq/testing'
import { Client, Pool } from 'pg'
import { Queue } from 'tsq'

import { repositoryFolder } from '../../folders.ts'
import { LoggedProcess } from '../../partitions/clients/logged-process.ts'
import { run as runProgram } from '../../partitions/limping/site/run.ts'
import { Caller, type DriverConfig, type Language, LANGUAGES } from '../../libraries/driver.ts'
import { PORTS } from '../../partitions/limping/site/site.ts'
import { TOPIC } from '../../partitions/topic.ts'
import { logTo } from '../log.ts'
import { Calls, drivenLibrary, type Library, nodeLibrary } from './calls.ts'
import { BALANCER_URL, enableAllMachines, prepareHaproxy } from './haproxy.ts'
import { MAIL_NAME, queueOptions } from './queue-options.ts'
import { Reports } from './reports.ts'
import type { FilteredChannel } from '../verdict/filters.ts'
import { isDone, isOwed, type Job, type Kind, type Run } from '../verdict/record.ts'

const TRANSACTION_INTERVAL_MS = 2_000
const ADD_INTERVAL_MS = 3_000
/** This many of the latest adds are well within the hour for which a queue remembers ids. */
const REPEATABLE = 300
const KEYS = 8
const LONG_KEYS = 3
/** Some are longer than a lease's period, so that they need its renewal. */
const LONG_MS = [20_000, 80_000] as const
const DELAY_MS = [5_000, 60_000] as const
/** Replaces both in a short run. */
const SHORTENED_MS = [5_000, 15_000] as const
const SHORT_MS = 50
/** An HTTP worker renews its lease after 1.5 s. */
const LONG_MAIL_MS = 4_000
const KINDS: readonly [number, Kind][] = [
  [20, 'short'],
  [4, 'delayed'],
  [2, 'flaky'],
  [1, 'doomed'],
]

export const WORKERS = ['worker-1', 'worker-2'] as const
/** `processes` is Python with its handlers in child processes. */
export const HTTP_WORKERS = [...LANGUAGES, 'processes'] as const
export const CALLERS = ['python', 'go'] as const
export const RELAYS = ['relay-1', 'relay-2'] as const

/** By language, the command of its driver. */
export type Drivers = Readonly<Record<Language, readonly string[]>>

export interface ApplicationOptions {
  readonly postgresUrl: string
  /** The checkout of the previous release. Whatever starts before {@link Application.upgrade} comes from it. */
  readonly older: string
  /** The program that runs the relays after that. */
  readonly tsq: string
  /** The only machine that it uses until {@link Application.useCluster}. */
  readonly firstHost: string
  readonly drivers: Drivers
  readonly haproxyConfig: string
  readonly isShort: boolean
  readonly randomFor: (purpose: string) => Random
}

export class Application {
  addsOnlyLongMail = false
  readonly jobs: Job[] = []
  readonly returnsMs: number[] = []
  /** The jobs that were acknowledged or rolled back. */
  readonly known: Job[] = []
  readonly calls = new Calls()
  readonly reports = new Reports()
  readonly node = nodeLibrary(({ key }) => (key.startsWith('mail') ? this.#mail : this.#queue))
  readonly #options: ApplicationOptions
  readonly #db: Pool
  readonly #byId = new Map<string, Job>()
  readonly #lengthsMs = new Map<Job, number>()
  /** The processes that must be running, by name. */
  readonly #processes = new Map<string, LoggedProcess>()
  readonly #stopping = new AbortController()
  readonly #OlderQueue: typeof Queue
  #isUpgraded = false
  #onlyHost: string | undefined
  #queue: Queue
  #mail: Queue

  static async start(options: ApplicationOptions): Promise<Application> {
    const { postgresUrl, older } = options
    await runProgram(...tsqOf(older), 'outbox', 'create', `--postgres-url=${postgresUrl}`)
    const library = (await import(pathToFileURL(libraryOf(older)).href)) as { Queue: typeof Queue }
    const application = new Application(options, library.Queue)
    await Promise.all([application.#queue.ready(), application.#mail.ready()])
    for (const name of RELAYS) application.startRelay(name)
    for (const name of WORKERS) application.startWorker(name)
    void application.#keepAdding()
    application.#startAsking(application.node, application.known)
    return application
  }

  private constructor(options: ApplicationOptions, OlderQueue: typeof Queue) {
    this.#options = options
    this.#OlderQueue = OlderQueue
    this.#onlyHost = options.firstHost
    this.#db = new Pool({ connectionString: options.postgresUrl, max: 2 })
    this.#queue = this.#open('jobs')
    this.#mail = this.#open('mail')
  }

  /** Call it once nsqd is upgraded. It starts the mail. What runs already stays as it is. */
  upgrade(): void {
    this.#isUpgraded = true
    this.#startMail()
    void this.reports.connect(queueOptions(this.#onlyHost).connection)
    void this.reports.keepAsking(this.#options.randomFor('reports'), this.#stopping.signal)
  }

  /** Connects to all machines. The workers of `jobs` do so from their next start. */
  async useCluster(): Promise<void> {
    this.#onlyHost = undefined
    const earlier = [this.#queue, this.#mail]
    const [queue, mail] = [this.#open('jobs'), this.#open('mail')]
    await Promise.all([queue.ready(), mail.ready()])
    this.#queue = queue
    this.#mail = mail
    await this.reports.connect(queueOptions(undefined).connection)
    await enableAllMachines()
    for (const name of RELAYS) {
      await this.stop(name, 'SIGTERM')
      this.startRelay(name)
    }
    await this.calls.untilAnswered()
    await Promise.all(earlier.map((one) => one.close()))
  }

  get pending(): Job[] {
    return this.jobs.filter((job) => isOwed(job) && !isDone(job))
  }

  /** @throws if a process has exited without being told to. */
  assertRunning(): void {
    for (const one of this.#processes.values()) one.assertRunning()
  }

  stopCalling(): void {
    this.#stopping.abort()
  }

  startRelay(name: string): void {
    const flags = [
      `--postgres-url=${this.#options.postgresUrl}`,
      '--connection-file=app/connection.toml',
    ]
    const host = this.#onlyHost
    if (host !== undefined)
      flags.push(
        `--nsqd-tcp-address=${host}:${PORTS.tcp}`,
        `--nsqd-http-address=https://${host}:${PORTS.https}`,
      )
    const tsq = this.#isUpgraded ? [this.#options.tsq] : tsqOf(this.#options.older)
    this.#start(name, [...tsq, 'outbox', 'relay', ...flags])
  }

  startWorker(name: string): void {
    const library = libraryOf(this.#isUpgraded ? repositoryFolder : this.#options.older)
    const runs = new Map<string, Run>()
    const command = [process.execPath, join(import.meta.dirname, 'queue-worker.js'), library]
    if (this.#onlyHost !== undefined) command.push(this.#onlyHost)
    const { child } = this.#start(name, command, ([event, number = '', id = '', attempt]) => {
      if (event === 'lost') {
        // It may have been told the outcome a moment too late.
        Object.assign(runs.get(number)!, { endMs: performance.now(), outcome: 'lost' })
        return
      }
      const [job, run] = this.#begin(id, name, Number(attempt))
      runs.set(number, run)
      setTimeout(() => {
        const outcome = this.#fails(job) ? 'failed' : 'done'
        if (end(run, outcome)) child.stdin!.write(`${number} ${outcome}\n`)
      }, this.#lengthsMs.get(job))
    })
  }

  #startMail(): void {
    this.#start('haproxy', prepareHaproxy(this.#options.haproxyConfig))
    for (const name of HTTP_WORKERS) this.startHttpWorker(name)
    // The drivers have no database in which to see the outbox, so they ask only for each other's jobs.
    const acknowledged: Job[] = []
    for (const language of CALLERS) {
      const command = this.#driverCommand(language)
      const library = drivenLibrary(language, new Caller(command), new Caller(command))
      void this.#keepAddingMail(library, acknowledged)
      this.#startAsking(library, acknowledged)
    }
  }

  startHttpWorker(name: (typeof HTTP_WORKERS)[number]): void {
    let run: Run
    const config = { concurrency: 1, names: [MAIL_NAME] }
    const command =
      name === 'processes'
        ? this.#driverCommand('python', { ...config, processes: true })
        : this.#driverCommand(name, config)
    this.#start(name, command, (words) => {
      const [event = '', , id = '', ...json] = words
      if (!['begin', 'end', 'lost'].includes(event)) return logTo(name, words.join(' '))
      // The lines of several workers may be read in another order than they were written.
      const details = JSON.parse(json.join(' ')) as { atMs: number; attempts: number }
      const atMs = details.atMs - performance.timeOrigin
      if (event === 'begin') run = this.#begin(id, name, details.attempts, atMs)[1]
      else end(run, event === 'end' ? 'done' : 'lost', atMs)
    })
  }

  startConsumer(language: Language, { name, deliveries }: FilteredChannel): void {
    const command = this.#driverCommand(language, { topic: TOPIC, channel: name })
    this.#start(name, command, ([, , hex = '', ...json]) => {
      const body = JSON.parse(Buffer.from(hex, 'hex').toString()) as {
        id: string
        customer: string
      }
      const { id: messageId } = JSON.parse(json.join(' ')) as { id: string }
      // The history of the publishes has this clock.
      const atMs = Date.now() - performance.timeOrigin
      deliveries.push({ id: body.id, key: body.customer, messageId, atMs })
    })
  }

  /** Resolves with the exit code, once all of its output is read. */
  async stop(name: string, signal: NodeJS.Signals): Promise<number | null> {
    const stopped = this.#processes.get(name)!
    stopped.assertRunning()
    this.#processes.delete(name)
    stopped.child.kill(signal)
    await once(stopped.child, 'close', { signal: AbortSignal.timeout(2 * LONG_MS[1]) })
    for (const { runs } of this.jobs)
      for (const run of runs) if (run.worker === name) end(run, 'lost')
    return stopped.child.exitCode
  }

  #open(name: string): Queue {
    const log = (text: unknown): void => logTo('application', `${name}: ${String(text)}`)
    const options = { ...queueOptions(this.#onlyHost), outbox: { db: this.#db } }
    const QueueClass = this.#isUpgraded ? Queue : this.#OlderQueue
    return new QueueClass(name, options).on('error', log).on('warning', log)
  }

  #drawMs(random: Random, range: readonly [number, number]): number {
    const [minMs, maxMs] = this.#options.isShort ? SHORTENED_MS : range
    return random.between(minMs, maxMs)
  }

  #start(
    name: string,
    command: readonly string[],
    onLine?: (words: string[]) => void,
  ): LoggedProcess {
    const started = new LoggedProcess(command, `${name}.log`)
    this.#processes.set(name, started)
    // A process that has crashed is reported by `assertRunning`.
    started.child.stdin!.on('error', () => {})
    createInterface({ input: started.child.stdout! }).on('line', (line) =>
      onLine?.(line.split(' ')),
    )
    return started
  }

  #driverCommand(language: Language, more?: DriverConfig): string[] {
    const login = { secret: readFileSync('app/secret', 'utf8'), ca: 'app/ca.pem' }
    const config = { urls: [BALANCER_URL], topic: 'mail', orderBy: 'key', ...login, ...more }
    return [...this.#options.drivers[language], JSON.stringify(config)]
  }

  #startAsking(library: Library, jobs: readonly Job[]): void {
    const random = this.#options.randomFor(`calls of ${library.name}`)
    void this.calls.keepAsking(library, jobs, random, this.#stopping.signal)
  }

  #create(kind: Kind, key: string, delayMs = 0): Job {
    const id = `${kind}-${this.jobs.length}@${key}`
    const dueMs = performance.now() + delayMs
    const job = { id, key, kind, dueMs, committedMs: Infinity, isCancelled: false, runs: [] }
    this.jobs.push(job)
    this.#byId.set(id, job)
    return job
  }

  #begin(id: string, worker: string, attempt: number, startMs = performance.now()): [Job, Run] {
    const job = this.#byId.get(id)
    if (job === undefined) throw new Error(`${worker} has got ${id}, which was never added`)
    const run = { worker, attempt, startMs, endMs: Infinity }
    job.runs.push(run)
    return [job, run]
  }

  /** A return of the dead letters stands for a fix of the handler, for the jobs that exist then. */
  #fails({ kind, runs, committedMs }: Job): boolean {
    if (kind === 'doomed') return !this.returnsMs.some((atMs) => atMs > committedMs)
    return kind === 'flaky' && runs.length === 1
  }

  /** A transaction depends only on PostgreSQL, so any error here ends the run. */
  async #keepAdding(): Promise<void> {
    const random = this.#options.randomFor('jobs')
    const transaction = new Client({ connectionString: this.#options.postgresUrl })
    await transaction.connect()
    while (!this.#stopping.signal.aborted) {
      const added: Job[] = []
      const add = async (queue: Queue, kind: Kind, key: string, ms = SHORT_MS): Promise<void> => {
        const delay = kind === 'delayed' ? this.#drawMs(random, DELAY_MS) : undefined
        const job = this.#create(kind, key, delay)
        const { id } = job
        added.push(job)
        this.#lengthsMs.set(job, ms)
        const name = queue.name === 'mail' ? MAIL_NAME : undefined
        await queue.add({ to: id, ms }, { id, key, name, delay, transaction })
      }
      await transaction.query('BEGIN')
      const kind = random.weighted(KINDS)
      // A delayed job is outside its key's order.
      await add(
        this.#queue,
        kind,
        kind === 'delayed' ? `own-${this.jobs.length}` : `key-${random.below(KEYS)}`,
      )
      const slow = `slow-${random.below(LONG_KEYS)}`
      if (!this.pending.some(({ key }) => key === slow)) {
        await add(this.#queue, 'long', slow, this.#drawMs(random, LONG_MS))
        await add(this.#queue, 'short', slow)
      }
      if (this.#isUpgraded) {
        const isLong = random.chance(0.02) || this.addsOnlyLongMail
        await add(
          this.#mail,
          isLong ? 'long' : 'short',
          `mail-${random.below(KEYS)}`,
          isLong ? LONG_MAIL_MS : SHORT_MS,
        )
      }
      const commits = random.chance(0.9)
      await transaction.query(commits ? 'COMMIT' : 'ROLLBACK')
      if (commits) for (const job of added) job.committedMs = performance.now()
      this.known.push(...added)
      await sleep(TRANSACTION_INTERVAL_MS)
    }
  }

  /** An add is repeated until it is acknowledged, and that time counts towards its key's pause. */
  async #keepAddingMail(library: Library, acknowledged: Job[]): Promise<void> {
    const random = this.#options.randomFor(`mail of ${library.name}`)
    for (; !this.#stopping.signal.aborted; await sleep(ADD_INTERVAL_MS)) {
      const job = random.chance(0.3)
        ? this.#create('delayed', `mail-own-${this.jobs.length}`, this.#drawMs(random, DELAY_MS))
        : this.#create('short', `mail-${library.name}-${random.below(KEYS)}`)
      job.committedMs = performance.now()
      await this.calls.ask(library, 'add', job)
      for (const list of [acknowledged, this.known]) list.push(job)
      // It must be a duplicate. A delayed job may have been cancelled, which frees its id.
      const earlier = random.pick(acknowledged.slice(-REPEATABLE))
      if (earlier.kind === 'short' && random.chance(0.3))
        await this.calls.ask(library, 'add', earlier)
    }
  }
}

function libraryOf(checkout: string): string {
  return join(checkout, 'packages/tsq/dist/src/index.js')
}

function tsqOf(checkout: string): [string, string] {
  return [process.execPath, join(checkout, 'packages/tsq/bin/tsq.js')]
}

/** Returns whether the run was still going. */
function end(run: Run, outcome: Run['outcome'], endMs = performance.now()): boolean {
  if (run.outcome !== undefined) return false
  Object.assign(run, { endMs, outcome })
  return true
}
