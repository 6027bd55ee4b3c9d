// An application that adds jobs to two queues in PostgreSQL transactions. Two processes with a
// `Queue` run those of `jobs`, and workers in Python and Go run those of `mail`, through HAProxy.
// Programs in those languages add mail too, and all libraries find and cancel jobs.

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'

import { type Random, scriptOf } from '@tsq/testing'
import { Client, Pool } from 'pg'
import { Queue } from 'tsq'

import { repositoryFolder } from '../../folders.ts'
import { LoggedProcess } from '../../partitions/clients/logged-process.ts'
import { run as runProgram } from '../../partitions/limping/site/run.ts'
import { Caller, type DriverConfig, type Language, LANGUAGES } from '../../libraries/driver.ts'
import { ROUTER } from '../../partitions/limping/site/network.ts'
import { logTo } from '../log.ts'
import { Calls, drivenLibrary, type Library, nodeLibrary } from './calls.ts'
import { QUEUE_OPTIONS } from './queue-options.ts'
import { isDone, isOwed, type Job, type Kind, type Run } from '../verdict/record.ts'

const TRANSACTION_INTERVAL_MS = 2_000
const ADD_INTERVAL_MS = 3_000
/** HAProxy's listener for programs that both publish and consume. */
const BALANCER_URL = `https://${ROUTER}:4252`
/** This many of the latest adds are well within the hour for which a queue remembers ids. */
const REPEATABLE = 300
const KEYS = 8
const LONG_KEYS = 3
/** Some are longer than a lease's period, so that they need its renewal. */
const LONG_MS = [20_000, 80_000] as const
const DELAY_MS = [5_000, 60_000] as const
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
export const CALLERS = ['python', 'go'] as const
export const RELAYS = ['relay-1', 'relay-2'] as const

/** By language, the command of its driver. */
export type Drivers = Readonly<Record<Language, readonly string[]>>

export class Application {
  readonly jobs: Job[] = []
  readonly returnsMs: number[] = []
  /** The jobs that were acknowledged or rolled back. */
  readonly known: Job[] = []
  readonly calls = new Calls()
  readonly node = nodeLibrary(({ key }) => (key.startsWith('mail') ? this.#mail : this.#queue))
  readonly #queue: Queue
  readonly #mail: Queue
  readonly #postgresUrl: string
  readonly #randomFor: (purpose: string) => Random
  readonly #byId = new Map<string, Job>()
  readonly #lengthsMs = new Map<Job, number>()
  /** The processes that must be running, by name. */
  readonly #processes = new Map<string, LoggedProcess>()
  readonly #stopping = new AbortController()
  #drivers: Drivers | undefined

  /** @param older the checkout whose library the first worker uses until it is restarted. */
  static async start(
    postgresUrl: string,
    older: string,
    randomFor: (purpose: string) => Random,
  ): Promise<Application> {
    await runProgram(
      process.execPath,
      scriptOf('tsq'),
      'outbox',
      'create',
      `--postgres-url=${postgresUrl}`,
    )
    const application = new Application(postgresUrl, randomFor)
    await Promise.all([application.#queue.ready(), application.#mail.ready()])
    for (const name of RELAYS) application.startRelay(name)
    application.startWorker(WORKERS[0], older)
    application.startWorker(WORKERS[1])
    void application.#keepAdding()
    application.#startAsking(application.node, application.known)
    return application
  }

  private constructor(postgresUrl: string, randomFor: (purpose: string) => Random) {
    this.#postgresUrl = postgresUrl
    this.#randomFor = randomFor
    const outbox = { db: new Pool({ connectionString: postgresUrl, max: 2 }) }
    const open = (name: string): Queue => {
      const log = (text: unknown): void => logTo('application', `${name}: ${String(text)}`)
      return new Queue(name, { ...QUEUE_OPTIONS, outbox }).on('error', log).on('warning', log)
    }
    this.#queue = open('jobs')
    this.#mail = open('mail')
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
    const flags = [`--postgres-url=${this.#postgresUrl}`, '--connection-file=app/connection.toml']
    this.#start(name, [process.execPath, scriptOf('tsq'), 'outbox', 'relay', ...flags])
  }

  startWorker(name: string, checkout = repositoryFolder): void {
    const library = join(checkout, 'packages/tsq/dist/src/index.js')
    const runs = new Map<string, Run>()
    const command = [process.execPath, join(import.meta.dirname, 'queue-worker.js'), library]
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

  /** Mail is added from now on, because its libraries need this release on every node. */
  startMail(drivers: Drivers, haproxyConfig: string): void {
    this.#drivers = drivers
    this.#start('haproxy', ['haproxy', '-db', '-n', '400', '-f', haproxyConfig])
    for (const language of LANGUAGES) this.startHttpWorker(language)
    // These libraries cannot see the outbox, so they ask only for each other's jobs.
    const acknowledged: Job[] = []
    for (const language of CALLERS) {
      const command = this.#driverCommand(language)
      const library = drivenLibrary(language, new Caller(command), new Caller(command))
      void this.#keepAddingMail(library, acknowledged)
      this.#startAsking(library, acknowledged)
    }
  }

  /** Its process is named after the language. */
  startHttpWorker(language: Language): void {
    let run: Run
    const command = this.#driverCommand(language, { concurrency: 1 })
    this.#start(language, ['sh', '-c', 'exec "$@" 2>&1', 'sh', ...command], (words) => {
      const [event = '', , id = '', ...json] = words
      if (!['begin', 'end', 'lost'].includes(event)) return logTo(language, words.join(' '))
      // The lines of several workers may be read in another order than they were written.
      const details = JSON.parse(json.join(' ')) as { atMs: number; attempts: number }
      const atMs = details.atMs - performance.timeOrigin
      if (event === 'begin') run = this.#begin(id, language, details.attempts, atMs)[1]
      else end(run, event === 'end' ? 'done' : 'lost', atMs)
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
    return [...this.#drivers![language], JSON.stringify(config)]
  }

  #startAsking(library: Library, jobs: readonly Job[]): void {
    const random = this.#randomFor(`calls of ${library.name}`)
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
    const random = this.#randomFor('jobs')
    const transaction = new Client({ connectionString: this.#postgresUrl })
    await transaction.connect()
    while (!this.#stopping.signal.aborted) {
      const added: Job[] = []
      const add = async (queue: Queue, kind: Kind, key: string, ms = SHORT_MS): Promise<void> => {
        const delay = kind === 'delayed' ? random.between(...DELAY_MS) : undefined
        const job = this.#create(kind, key, delay)
        const { id } = job
        added.push(job)
        this.#lengthsMs.set(job, ms)
        await queue.add({ to: id, ms }, { id, key, delay, transaction })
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
        await add(this.#queue, 'long', slow, random.between(...LONG_MS))
        await add(this.#queue, 'short', slow)
      }
      if (this.#drivers !== undefined) {
        const isLong = random.chance(0.02)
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
    const random = this.#randomFor(`mail of ${library.name}`)
    for (; !this.#stopping.signal.aborted; await sleep(ADD_INTERVAL_MS)) {
      const job = random.chance(0.3)
        ? this.#create('delayed', `mail-own-${this.jobs.length}`, random.between(...DELAY_MS))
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

/** Returns whether the run was still going. */
function end(run: Run, outcome: Run['outcome'], endMs = performance.now()): boolean {
  if (run.outcome !== undefined) return false
  Object.assign(run, { endMs, outcome })
  return true
}
