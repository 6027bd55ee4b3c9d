// An application that adds jobs to two queues in PostgreSQL transactions. Two processes with a
// `Queue` run those of `jobs`, and a worker on the Go library runs those of `mail`.

import { once } from 'node:events'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'

import { type Random, scriptOf } from '@tsq/testing'
import { Client, Pool } from 'pg'
import { Queue } from 'tsq'

import { repositoryFolder } from '../folders.ts'
import { LoggedProcess } from '../partitions/clients/logged-process.ts'
import { run as runProgram } from '../partitions/limping/site/run.ts'
import { QUEUE_OPTIONS } from './queue-options.ts'
import { isDone, isOwed, type Job, type Kind, type Run } from './verdict/record.ts'

const TRANSACTION_INTERVAL_MS = 2_000
const KEYS = 8
const LONG_KEYS = 3
/** Some are longer than a lease's period, so that they need its renewal. */
const LONG_MS = [20_000, 80_000] as const
const DELAY_MS = [5_000, 60_000] as const
const SHORT_MS = 50
/** The HTTP worker extends its lease after 3 s. */
const LONG_MAIL_MS = 4_000
const KINDS: readonly [number, Kind][] = [
  [20, 'short'],
  [4, 'delayed'],
  [2, 'flaky'],
  [1, 'doomed'],
]

export const WORKERS = ['worker-1', 'worker-2'] as const
export const HTTP_WORKER = 'http-worker'
export const RELAYS = ['relay-1', 'relay-2'] as const

export class Application {
  readonly jobs: Job[] = []
  readonly returnsMs: number[] = []
  readonly queue: Queue
  readonly #mail: Queue
  readonly #postgresUrl: string
  readonly #random: Random
  readonly #byId = new Map<string, Job>()
  readonly #lengthsMs = new Map<Job, number>()
  /** The processes that must be running, by name. */
  readonly #processes = new Map<string, LoggedProcess>()
  #httpWorker: readonly string[] | undefined
  #isAdding = true

  /** @param older the checkout whose library the first worker uses until it is restarted. */
  static async start(postgresUrl: string, older: string, random: Random): Promise<Application> {
    await runProgram(
      process.execPath,
      scriptOf('tsq'),
      'outbox',
      'create',
      `--postgres-url=${postgresUrl}`,
    )
    const application = new Application(postgresUrl, random)
    await Promise.all([application.queue.ready(), application.#mail.ready()])
    for (const name of RELAYS) application.startRelay(name)
    application.startWorker(WORKERS[0], older)
    application.startWorker(WORKERS[1])
    void application.#keepAdding()
    return application
  }

  private constructor(postgresUrl: string, random: Random) {
    this.#postgresUrl = postgresUrl
    this.#random = random
    const outbox = { db: new Pool({ connectionString: postgresUrl, max: 2 }) }
    const open = (name: string): Queue => {
      const log = (text: unknown): void => logTo('application', `${name}: ${String(text)}`)
      return new Queue(name, { ...QUEUE_OPTIONS, outbox }).on('error', log).on('warning', log)
    }
    this.queue = open('jobs')
    this.#mail = open('mail')
  }

  get pending(): Job[] {
    return this.jobs.filter((job) => isOwed(job) && !isDone(job))
  }

  /** @throws if a process has exited without being told to. */
  assertRunning(): void {
    for (const one of this.#processes.values()) one.assertRunning()
  }

  stopAdding(): void {
    this.#isAdding = false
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

  /** Mail is added from its first start on, because an earlier release may lack HTTP consumers. */
  startHttpWorker(command = this.#httpWorker!): void {
    this.#httpWorker = command
    let run: Run | undefined
    this.#start(HTTP_WORKER, ['sh', '-c', 'exec "$@" 2>&1', 'sh', ...command], (words) => {
      const [event, , id = ''] = words
      if (event === 'begin') run = this.#begin(id, HTTP_WORKER, 1)[1]
      else if (event === 'end') end(run!, 'done')
      else logTo(HTTP_WORKER, words.join(' '))
      if (event === 'lost') end(run!, 'lost')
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

  #begin(id: string, worker: string, attempt: number): [Job, Run] {
    const job = this.#byId.get(id)
    if (job === undefined) throw new Error(`${worker} has got ${id}, which was never added`)
    const run = { worker, attempt, startMs: performance.now(), endMs: Infinity }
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
    const random = this.#random
    const transaction = new Client({ connectionString: this.#postgresUrl })
    await transaction.connect()
    while (this.#isAdding) {
      const added: Job[] = []
      const add = async (queue: Queue, kind: Kind, key: string, ms = SHORT_MS): Promise<void> => {
        const id = `${kind}-${this.jobs.length}@${key}`
        const delay = kind === 'delayed' ? random.between(...DELAY_MS) : undefined
        const dueMs = performance.now() + (delay ?? 0)
        const job = { id, key, kind, dueMs, committedMs: Infinity, isCancelled: false, runs: [] }
        for (const list of [this.jobs, added]) list.push(job)
        this.#byId.set(id, job)
        this.#lengthsMs.set(job, ms)
        await queue.add({ to: id, ms }, { id, key, delay, transaction })
      }
      await transaction.query('BEGIN')
      const kind = random.weighted(KINDS)
      // A delayed job is outside its key's order.
      await add(
        this.queue,
        kind,
        kind === 'delayed' ? `own-${this.jobs.length}` : `key-${random.below(KEYS)}`,
      )
      const slow = `slow-${random.below(LONG_KEYS)}`
      if (!this.pending.some(({ key }) => key === slow)) {
        await add(this.queue, 'long', slow, random.between(...LONG_MS))
        await add(this.queue, 'short', slow)
      }
      if (this.#httpWorker !== undefined) {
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
      await sleep(TRANSACTION_INTERVAL_MS)
    }
  }
}

/** Returns whether the run was still going. */
function end(run: Run, outcome: Run['outcome']): boolean {
  if (run.outcome !== undefined) return false
  Object.assign(run, { endMs: performance.now(), outcome })
  return true
}

/** Appends a line with the time to `<name>.log`. */
export function logTo(name: string, text: string): void {
  appendFileSync(`${name}.log`, `${new Date().toISOString()} ${text}\n`)
}
