// Runs the programs in drivers/, which make the libraries of clients/ look alike to a test.
//
// A driver's last argument is a `DriverConfig`. With `concurrency` it runs jobs, and with `channel`
// it consumes messages; it then prints lines of the form `<event> <language> <subject> <JSON>`.
// Otherwise it reads one call from each line of its input, and prints the result as JSON.

import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'

import { until } from '@tsq/testing'

import { buildGoDriver, buildPythonForLibrary } from '../build.ts'
import { interopFolder, repositoryFolder } from '../folders.ts'

/** `asyncio` stands for Python's asynchronous classes, with a coroutine as the handler. */
export const LANGUAGES = ['python', 'asyncio', 'go'] as const
export type Language = (typeof LANGUAGES)[number]

export const PATIENT = { timeoutMs: 60_000, everyMs: 50 }

export interface DriverConfig {
  readonly urls?: readonly string[]
  readonly topic?: string
  readonly channel?: string
  readonly concurrency?: number
  readonly secret?: string
  readonly ca?: string
  readonly cert?: string
  readonly key?: string
  readonly leaseMs?: number
  readonly timeoutMs?: number
  readonly attempts?: number
  readonly retry?: string
  readonly orderBy?: string
  readonly keepResults?: boolean
  readonly settings?: object
  readonly schedules?: object
  readonly outboxTable?: string
  /** The job names that it has handlers for. By default it runs every job. */
  readonly names?: readonly string[]
  readonly shutdownMs?: number
  /** Only for Python's driver: runs handlers in child processes. */
  readonly processes?: boolean
  /** Only for Node's driver. */
  readonly tcpAddress?: string
}

/** Tells a driver's handler what to do. */
export interface TestJob {
  readonly to: string
  /** How long it blocks its thread. */
  readonly blockMs?: number
  /** Whether it then kills its process. */
  readonly crash?: boolean
  /** How long it then works, unless its lease is lost. */
  readonly ms?: number
  /** What it reports before it works. */
  readonly progress?: unknown
  /** What it returns: this value, or else a text of that many bytes. */
  readonly result?: unknown
  readonly resultBytes?: number
  /** What it returns if it is stopped, as a handler does that merely leaves its loop. */
  readonly partial?: string
  readonly error?: string
  readonly reject?: string
  readonly panic?: string
  readonly postponeMs?: number
  /** Whether a process postpones it only the first time. */
  readonly postponeOnce?: boolean
  /** Whether the postponement also holds the queue. */
  readonly holdsQueue?: boolean
}

export type Fields = Readonly<Record<string, unknown>>

export interface Added {
  readonly id: string
  readonly duplicate: boolean
  /** Only with `replace` or `reuseId`. */
  readonly status?: string
}

export interface WorkerEvent extends Fields {
  readonly event: 'begin' | 'end' | 'lost' | 'stopping' | 'message'
  readonly language: Language
  /** A job's `to`, or a message's body in hexadecimal. */
  readonly subject: string
  readonly atMs: number
}

/** The command that runs a script of drivers/ with the library's source. */
export async function pythonCommand(script: string): Promise<string[]> {
  const path = `PYTHONPATH=${join(repositoryFolder, 'clients/python/src')}`
  return [
    'env',
    path,
    await buildPythonForLibrary(),
    join(interopFolder, 'libraries/drivers', script),
  ]
}

export async function buildDriver(language: Language): Promise<string[]> {
  return language === 'go'
    ? [await buildGoDriver()]
    : [...(await pythonCommand('driver.py')), language]
}

export class WorkerProcess implements Disposable {
  readonly #child: ChildProcess
  readonly #file: string

  /** @param file takes its output. Workers that share one have their lines in the true order. */
  constructor([program, ...args]: readonly string[], file: string) {
    const output = openSync(file, 'a')
    this.#child = spawn(program!, args, { stdio: ['ignore', output, output] })
    closeSync(output)
    this.#file = file
  }

  get output(): string {
    return readFileSync(this.#file, 'utf8')
  }

  events(only?: WorkerEvent['event']): WorkerEvent[] {
    return [...this.output.matchAll(/^(begin|end|lost|stopping|message) (\w+) (\S+) (\{.*\})\n/gm)]
      .map(
        ([, event, language, subject, json]) =>
          Object.assign(JSON.parse(json!), { event, language, subject }) as WorkerEvent,
      )
      .filter(({ event }) => event === (only ?? event))
  }

  /** Waits for a number of events, and returns all of that kind. */
  async seen(event: WorkerEvent['event'], count = 1): Promise<WorkerEvent[]> {
    await this.#until(`${count} of "${event}"`, () => this.events(event).length >= count)
    return this.events(event)
  }

  logged(text: string): Promise<void> {
    return this.#until(`"${text}"`, () => this.output.includes(text))
  }

  get isRunning(): boolean {
    return (this.#child.exitCode ?? this.#child.signalCode) === null
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  async exitCode(): Promise<number | null> {
    await this.#until('its exit', () => !this.isRunning)
    return this.#child.exitCode
  }

  /** Sends SIGTERM, and checks that it exits cleanly. */
  async stop(): Promise<void> {
    this.#child.kill()
    assert.equal(await this.exitCode(), 0, this.output.slice(-2_000))
    assert.doesNotMatch(this.output, /Unclosed|never (awaited|retrieved)|Exception (in|ignored)/)
  }

  async #until(what: string, holds: () => boolean): Promise<void> {
    await until(what, holds, PATIENT).catch((cause: unknown) => {
      throw new Error(`the worker has printed: ${this.output.slice(-2_000)}`, { cause })
    })
  }

  [Symbol.dispose](): void {
    this.#child.kill('SIGKILL')
  }
}

/**
 * Besides the methods of {@link Caller}, a driver has these calls. A field without a value may be
 * absent, null, empty or 0.
 *
 * - `promote`, `retry`, `rerun` and `drop` take an `id`, and return the word that Node returns.
 * - `update` also takes `data`, `delayMs`, `priority`, `attempts`, `retry` and `maxRunTimeMs`.
 * - `counts`, `list`, `pause`, `resume` and `isPaused` are as in Node. Jobs are as from `find`.
 * - `recordsSince` returns Unix ms, or null.
 * - `hold` takes `delayMs` or `atMs`. Without either, it ends the hold.
 * - `result` takes an `id` and `waitMs`, and returns `{ result }` or `{ reason }`. `results` waits for all `ids` at once.
 * - `watch` returns all that it has seen. With `cancels`, it calls `cancelRunning` after the first.
 * - `add` takes `children`, each with `data` and options. `children` takes an `id`, and returns jobs as from `find`.
 * - `schedule` takes an `id`, `cron` and `data`, and `unschedule` an `id`. `listSchedules` returns the ids.
 * - As `data`, the text `NaN` stands for that number, which JSON cannot carry to the driver.
 * - `measure` makes a series of calls for bench/calls, which describes it.
 */
export interface Calls {
  call<Result>(call: string, fields?: Fields): Promise<Result>
}

/** A driver that makes calls, in the order given. */
export class Caller implements Calls, Disposable {
  readonly #child: ChildProcess
  readonly #replies: AsyncIterator<string, undefined>
  readonly #closed: Promise<unknown>
  #log = ''

  constructor([program, ...args]: readonly string[]) {
    const child = (this.#child = spawn(program!, args))
    this.#closed = once(child, 'close')
    this.#replies = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
    child.stderr.setEncoding('utf8').on('data', (text: string) => (this.#log += text))
  }

  add(data: TestJob, options: Fields = {}): Promise<Added> {
    return this.call('add', { data, ...options })
  }

  /** Each job has `data` and the options of an add. */
  addBulk(jobs: readonly Fields[]): Promise<Added[]> {
    return this.call('addBulk', { jobs })
  }

  /** Returns the statements that the library has given to its transaction, for `pg` to run. */
  async addInTransaction(job: Fields): Promise<{ text: string; values: unknown[] }[]> {
    const statements = await this.call<{ text: string; values: unknown[] }[]>(
      'addInTransaction',
      job,
    )
    return statements.map(({ text, values }) => {
      let count = 0
      return { text: text.replaceAll('%s', () => `$${++count}`), values }
    })
  }

  find(id: string): Promise<Fields | null> {
    return this.call('find', { id })
  }

  cancel(id: string): Promise<boolean> {
    return this.call('cancel', { id })
  }

  declare(channel: string, settings?: Fields): Promise<null> {
    return this.call('declare', { channel, settings })
  }

  publish(hex: string, options: Fields = {}): Promise<null> {
    return this.call('publish', { hex, ...options })
  }

  /** Rejects with an error that has the library's `code`, and `isUnavailable`. */
  async call<Result>(call: string, fields: Fields = {}): Promise<Result> {
    this.#child.stdin!.write(`${JSON.stringify({ call, ...fields })}\n`)
    const { value: line } = await this.#replies.next()
    if (line === undefined) {
      await this.#closed
      throw new Error(`the driver has exited: ${this.#log}`)
    }
    const reply = JSON.parse(line) as { value?: Result; message?: string }
    if (reply.message !== undefined) throw Object.assign(new Error(reply.message), reply)
    return reply.value!
  }

  [Symbol.dispose](): void {
    this.#child.kill('SIGKILL')
  }
}
