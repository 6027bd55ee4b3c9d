// Node runs two lookups at a time, and cannot cancel one. The name of a stopped container may take seconds to fail, so repeated
// attempts to reach it would pile up in front of the lookups of every other name.

import { lookup, type LookupAddress, type LookupAllOptions, type LookupOptions } from 'node:dns'
import type { LookupFunction } from 'node:net'

import { CappedMap } from '../capped.ts'

/** A lookup that takes longer is answered with the outcome of the previous one. */
const SLOW_LOOKUP_MS = 250
const MAX_NAMES = 1_000

type Outcome = LookupAddress[] | NodeJS.ErrnoException
type Resolve = (
  host: string,
  options: LookupAllOptions,
  done: (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void,
) => void

interface Timers {
  /** Returns the function that cancels it. */
  after(ms: number, run: () => void): () => void
}

const TIMERS: Timers = {
  after: (ms, run) => {
    const timer = setTimeout(run, ms)
    return () => clearTimeout(timer)
  },
}

/** Looks each name up once at a time, and the names that failed last time one after the other. */
export class HostLookups {
  readonly #resolve: Resolve
  readonly #timers: Timers
  readonly #last = new CappedMap<string, Outcome>(MAX_NAMES)
  readonly #running = new Map<string, Promise<Outcome>>()
  /** Settles when the last queued lookup of a failing name has ended. */
  #failing: Promise<unknown> = Promise.resolve()

  constructor(resolve: Resolve = lookup, timers = TIMERS) {
    this.#timers = timers
    this.#resolve = resolve
  }

  /** For the `lookup` option of a connection. */
  readonly lookUp: LookupFunction = (...args) => void this.#lookUp(...args)

  async #lookUp(...[host, options, done]: Parameters<LookupFunction>): Promise<void> {
    const outcome = await this.#outcomeOf(host, options)
    if (!Array.isArray(outcome)) done(outcome, '')
    else if (options.all === true) done(null, outcome)
    else done(null, outcome[0]!.address, outcome[0]!.family)
  }

  /** Waits for the resolver however slow it is, in order to test it. Returns the first address, or the error. */
  async test(host: string): Promise<string | NodeJS.ErrnoException> {
    const key = `${host} 0 0`
    const outcome = await (this.#running.get(key) ?? this.#start(key, host, { all: true }))
    return Array.isArray(outcome) ? outcome[0]!.address : outcome
  }

  #outcomeOf(host: string, { family = 0, hints = 0 }: LookupOptions): Promise<Outcome> {
    const key = `${host} ${family} ${hints}`
    const last = this.#last.get(key)
    const running = this.#running.get(key) ?? this.#start(key, host, { family, hints, all: true })
    if (last === undefined) return running
    return new Promise((resolve) => {
      const cancel = this.#timers.after(SLOW_LOOKUP_MS, () => resolve(last))
      void running.then(resolve).finally(cancel)
    })
  }

  #start(key: string, host: string, options: LookupAllOptions): Promise<Outcome> {
    const run = (): Promise<Outcome> =>
      new Promise<Outcome>((resolve) =>
        this.#resolve(host, options, (error, addresses) => resolve(error ?? addresses)),
      ).catch((error: unknown) => error as Error)
    const hasFailed = this.#last.get(key) instanceof Error
    const running = (hasFailed ? this.#failing.then(run) : run()).then((outcome) => {
      this.#running.delete(key)
      this.#last.set(key, outcome)
      return outcome
    })
    if (hasFailed) this.#failing = running
    this.#running.set(key, running)
    return running
  }
}

/** Shared by the whole process, as Node's resolver threads are. */
export const hostLookups = new HostLookups()

/** For names that are looked up again and again. */
export const lookUpHost: LookupFunction = hostLookups.lookUp
