// One caller's watches, and the latest update of each until that caller takes it.

import type { Clock } from '@tsq/broker'
import type { JobRefusal, JobUpdate, JobWatch, WatchResponse } from '@tsq/protocol'

import { CallError } from '../call-error.ts'
import { refused, unknown } from '../node-call.ts'

/** The most watches on a node, including those that it passes on to other nodes. */
export const MAX_WATCHES = 100_000
/** The size of the results and the progress that wait on a node for their callers. */
export const MAX_UNSENT_BYTES = 64 * 1024 * 1024
const MAX_RESPONSE_BYTES = 4 * 1024 * 1024
/** About the size of an update without a result or a progress. */
const UPDATE_BYTES = 400
/** How long a watcher lasts without a request. */
export const LINGER_MS = 30_000

const TOO_MANY = refused(409, 'TOO_MANY_WATCHES', `this nsqd has ${MAX_WATCHES} watches already`)
const TOO_LARGE = unknown('INCOMPLETE', 'too many results wait for their callers', false)

/** A job that another node has found here. */
export interface NodeWatch extends Pick<JobWatch, 'topic' | 'channel' | 'for'> {
  readonly message_id: string
}

/** A watch whose fields and permission are checked. */
export type CheckedWatch = { readonly key: number } & (
  | JobWatch
  | NodeWatch
  | { readonly refusal: JobRefusal }
)

export type Tell = (update: JobUpdate) => void
/** Begins a watch, and returns the function that ends it. Never throws. */
export type StartWatch = (watch: CheckedWatch, tell: Tell) => () => void

/** What the watchers of a node share. */
export interface Usage {
  watches: number
  unsentBytes: number
}

export class Watcher {
  readonly #name: string
  readonly #clock: Clock
  readonly #usage: Usage
  readonly #onClosed: () => void
  /** The function that ends each watch, by its key. */
  readonly #watches = new Map<number, () => void>()
  readonly #updates = new Map<number, JobUpdate>()
  /** Counts the responses with updates, so that a lost one is noticed. */
  #responses = 0
  #waiting: { resolve(response: WatchResponse): void; reject(error: Error): void } | undefined
  #isResponseDue = false
  #cancelTimer: () => void

  constructor(name: string, clock: Clock, usage: Usage, onClosed: () => void) {
    this.#name = name
    this.#clock = clock
    this.#usage = usage
    this.#onClosed = onClosed
    this.#cancelTimer = clock.after(LINGER_MS, () => this.close())
  }

  /** What the next waiting request must name. */
  get id(): string {
    return `${this.#name}.${this.#responses}`
  }

  get isWaiting(): boolean {
    return this.#waiting !== undefined
  }

  get isEmpty(): boolean {
    return this.#watches.size === 0 && this.#updates.size === 0
  }

  /** A watch replaces an earlier one with its key, so that a request may be repeated. */
  add(watch: CheckedWatch, start: StartWatch): void {
    const { key } = watch
    this.#remove(key)
    if (++this.#usage.watches > MAX_WATCHES) return this.#keep(key, TOO_MANY)
    let isActive = true
    let stop: (() => void) | undefined
    this.#watches.set(key, () => {
      isActive = false
      stop?.()
    })
    stop = start(watch, (update) => isActive && this.#keep(key, update))
  }

  forget(key: number): void {
    this.#remove(key)
    if (this.isEmpty) this.#respondSoon()
  }

  /** Resolves once there are updates or no watches, or after `waitMs`. */
  wait(waitMs: number): Promise<WatchResponse> {
    this.#cancelTimer()
    this.#cancelTimer = this.#clock.after(waitMs, () => this.#respond())
    const response = new Promise<WatchResponse>((resolve, reject) => {
      this.#waiting = { resolve, reject }
    })
    if (waitMs === 0 || this.#updates.size > 0 || this.isEmpty) this.#respondSoon()
    return response
  }

  close(error = watcherNotFound()): void {
    this.#cancelTimer()
    this.#waiting?.reject(error)
    this.#waiting = undefined
    for (const key of this.#watches.keys()) this.#remove(key)
    for (const key of this.#updates.keys()) this.#remove(key)
    this.#onClosed()
  }

  /** A watch counts as used until its last update is taken. */
  #remove(key: number): void {
    if (this.#watches.has(key) || this.#updates.has(key)) this.#usage.watches -= 1
    this.#end(key)
    this.#dropUpdate(key)
  }

  #end(key: number): void {
    this.#watches.get(key)?.()
    this.#watches.delete(key)
  }

  #dropUpdate(key: number): void {
    this.#usage.unsentBytes -= reportBytesOf(this.#updates.get(key))
    this.#updates.delete(key)
  }

  #keep(key: number, given: JobUpdate): void {
    this.#dropUpdate(key)
    const fits = this.#usage.unsentBytes + reportBytesOf(given) <= MAX_UNSENT_BYTES
    const update = fits ? given : TOO_LARGE
    this.#usage.unsentBytes += reportBytesOf(update)
    this.#updates.set(key, update)
    if (update.outcome !== 'changed') this.#end(key)
    this.#respondSoon()
  }

  /** Waits for the end of this turn, so that the jobs that end in it share a response. */
  #respondSoon(): void {
    if (this.#waiting === undefined || this.#isResponseDue) return
    this.#isResponseDue = true
    this.#clock.soon(() => {
      this.#isResponseDue = false
      this.#respond()
    })
  }

  #respond(): void {
    const waiting = this.#waiting
    if (waiting === undefined) return
    const updates: WatchResponse['updates'][number][] = []
    let bytes = 0
    for (const [key, update] of this.#updates) {
      if (bytes >= MAX_RESPONSE_BYTES) break
      bytes += UPDATE_BYTES + reportBytesOf(update)
      updates.push({ key, ...update })
      if (update.outcome === 'changed') this.#dropUpdate(key)
      else this.#remove(key)
    }
    if (updates.length > 0) this.#responses += 1
    this.#waiting = undefined
    this.#cancelTimer()
    this.#cancelTimer = this.#clock.after(LINGER_MS, () => this.close())
    waiting.resolve({ watcher: this.id, updates })
  }
}

export function watcherNotFound(): CallError {
  return new CallError(404, 'WATCHER_NOT_FOUND', 'send all watches again, without watcher')
}

function reportBytesOf(update: JobUpdate | undefined): number {
  const job = update !== undefined && 'job' in update ? update.job : undefined
  return (job?.result_json ?? job?.progress_json ?? '').length
}
