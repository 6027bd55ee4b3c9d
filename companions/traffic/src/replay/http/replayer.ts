// Hot with --speed=max: hands the planned requests to the senders when they are due.

import { setImmediate as nextTurn } from 'node:timers/promises'

import { CappedSet } from '@tsq/daemon'

import { type Exchange, weightOf } from '../../http/exchange.ts'
import { BaselineComparison } from '../baseline/comparison.ts'
import type { CompareOptions } from '../compare/comparer.ts'
import type { Site } from '../compare/origins.ts'
import { Correlator } from '../correlate/correlator.ts'
import { CorrelationTally } from '../correlate/tally.ts'
import {
  type Job,
  type Result,
  Sender,
  type SenderOptions,
  type StreamHandlers,
} from '../send/sender.ts'
import { StreamEnd } from '../send/stream-end.ts'
import type { Sleeper } from '../sleeper.ts'
import type { Exchanges } from '../source/exchange-order.ts'
import type { Plan, Planner } from './planner.ts'
import type { Results } from './results.ts'
import { hostAt, isForwardedTls, type Rewritten } from './rewriter.ts'
import type { HttpTarget } from './targets.ts'
import { Verdicts } from './verdicts.ts'

/** Limits on requests that are due and unfinished. Reading waits beyond them. */
const MAX_OPEN = 10_000
const MAX_OPEN_BYTES = 64 << 20
/** Requests handed over before yielding to the event loop, so that responses are read. */
const BURST = 256
/** How long a request waits for one that overlapped it in the recording, which may be a long poll that waits for it. */
const MAX_OVERLAP_WAIT_MS = 10_000
const MAX_POLLING_ROUTES = 1_000

export interface HttpReplayOptions extends Omit<
  SenderOptions,
  'streams' | 'delays' | 'prepare' | 'onSent' | 'onResult'
> {
  readonly targets: readonly HttpTarget[]
  /** None, one or two. Each gets every request that a target gets. */
  readonly baselines: readonly HttpTarget[]
  readonly comparison: CompareOptions
  readonly planner: Planner
  readonly results: Results
  readonly sleeper: Sleeper
  readonly rounds: number
  /** Whether a request waits for those of other connections that it may depend on. */
  readonly isCausal: boolean
  /** Whether it waits for all earlier ones, so that all servers get one order. Reads can have side effects too. */
  readonly isSerial: boolean
  /** The delay of a live replay. Undefined for a recording, which is timed from the start of the replay. */
  readonly liveDelayMs: number | undefined
  /** Called for each result, and without a target for a request that is left out. */
  readonly feedBack: ((exchange: Exchange, target?: string, result?: Result) => void) | undefined
  /** Called when every request of a round has its result. */
  readonly afterRound: () => Promise<void> | undefined
}

export class HttpReplayer {
  readonly #options: HttpReplayOptions
  readonly #senders = new Map<string, Sender>()
  readonly #targets = new Map<string, HttpTarget>()
  /** By target, with `--correlate`. */
  readonly #correlators = new Map<string, Correlator>()
  readonly #stop = new AbortController()
  readonly #reads = new Set<Job>()
  readonly #writes = new Set<Job>()
  /** The routes that have exceeded the wait for an overlapping request. Nothing waits for them again. */
  readonly #pollingRoutes = new CappedSet<string>(MAX_POLLING_ROUTES)
  /** Undefined for a plain replay. */
  readonly #verdicts: Verdicts | undefined
  readonly #comparison: BaselineComparison | undefined
  readonly #baselines: readonly string[]
  /** The streams whose head has arrived. */
  readonly #streams = new WeakSet<Job>()
  /** When the request that is being handed over began in the recording; infinite after the last one. */
  #reachedUs = Infinity
  #openBytes = 0
  #wake: (() => void) | undefined

  constructor(options: HttpReplayOptions) {
    this.#options = options
    const { results, baselines, comparison, planner } = options
    this.#baselines = baselines.map(({ address }) => address)
    if (baselines.length > 0) this.#comparison = new BaselineComparison(results, comparison)
    if (results.comparer ?? results.correlation)
      this.#verdicts = new Verdicts(
        results,
        planner.supplied.logins,
        this.#baselines,
        this.#comparison,
        options.speed,
      )
    const streams: StreamHandlers = {
      onProgress: (job, reply) => {
        this.#streams.add(job)
        this.#correlators.get(job.target)?.progress(job.step!, reply)
        this.#wake?.()
      },
      isNeeded: (job) => this.#needsStream(job),
      onOverdue: ({ target, step }) => this.#correlators.get(target)!.release(step!),
    }
    const handlers = {
      streams,
      delays: ({ target, step }: Job, wake: () => void): boolean =>
        this.#correlators.get(target)!.delays(step!, wake),
      prepare: (job: Job): Rewritten | string => this.#prepare(job),
      onSent: (lateMs: number): void => results.sent(lateMs * 1_000),
      onResult: (job: Job, result: Result): void => this.#end(job, result),
      onFatal: (reason: string): void => {
        this.stop()
        options.onFatal(reason)
      },
    }
    for (const target of options.targets.concat(baselines)) {
      if (this.#senders.has(target.address)) continue
      this.#targets.set(target.address, target)
      this.#senders.set(target.address, new Sender(target, { ...options, ...handlers }))
    }
  }

  /** Requests that are due and unfinished. */
  get open(): number {
    return this.#reads.size + this.#writes.size
  }

  get isStopped(): boolean {
    return this.#stop.signal.aborted
  }

  /** Stops sending, and waits for outstanding responses. */
  stop(): void {
    this.#stop.abort()
    for (const sender of this.#senders.values()) sender.stop()
  }

  /** Stops sending, and abandons outstanding responses. */
  giveUp(): void {
    this.stop()
    this.#close()
  }

  /** Resolves when every request is accounted for. @param open restarts the input for each round */
  async run(open: () => Exchanges): Promise<void> {
    const { rounds, planner, results } = this.#options
    const beganMs = performance.now()
    try {
      for (let round = 0; round < rounds && !this.isStopped; round++) {
        planner.restart()
        this.#comparison?.restart()
        const { correlation } = results
        if (correlation !== undefined)
          for (const address of this.#targets.keys())
            this.#correlators.set(
              address,
              new Correlator(
                this.#isBaseline(address)
                  ? new CorrelationTally(correlation.links.map(({ text }) => text))
                  : correlation,
                planner.supplies,
                this.#baselines.length > 0,
              ),
            )
        await this.#play(open()).finally(() => (this.#reachedUs = Infinity))
        while (this.open > 0) await this.#nextResult()
        await this.#options.afterRound()
      }
    } finally {
      while (this.open > 0) await this.#nextResult()
      results.settle()
      results.divergence?.settle()
      results.tookMs = performance.now() - beganMs
      this.#close()
    }
  }

  async #play(exchanges: Exchanges): Promise<void> {
    const { planner, sleeper, isSerial } = this.#options
    const baselines = this.#baselines
    let startMs: number | undefined
    let burst = 0
    for await (const batch of exchanges) {
      for (const exchange of batch) {
        if (this.isStopped) return
        const plan = planner.plan(exchange)
        if (plan === undefined) {
          this.#options.feedBack?.(exchange)
          continue
        }
        this.#reachedUs = plan.beganUs
        startMs ??= this.#startOf(plan)
        const dueMs = startMs + plan.dueMs
        if (dueMs - performance.now() > sleeper.minMs) await sleeper.until(dueMs, this.#stop.signal)
        else if (++burst % BURST === 0) await nextTurn()
        for (let job; (job = this.#obstacleOf(plan)) !== undefined;) {
          while (this.#reads.has(job) || this.#writes.has(job)) await this.#nextResult()
        }
        if (isSerial) await this.#awaitEarlier(plan)
        while (this.#isFull()) await this.#nextResult()
        for (const target of baselines.length > 0
          ? [...plan.targets, ...baselines]
          : plan.targets) {
          const step = this.#correlators.get(target)?.plan(plan)
          this.#send({ plan, target, step, dueMs, next: undefined })
        }
      }
    }
  }

  #isFull(): boolean {
    return this.open >= MAX_OPEN || this.#openBytes >= MAX_OPEN_BYTES
  }

  #needsStream({ plan: { endedUs }, step }: Job): boolean {
    if (step === undefined || this.isStopped) return false
    // In these cases the next request may not come before the stream has ended.
    const { liveDelayMs, feedBack } = this.#options
    const mayStall = this.#isFull() || liveDelayMs !== undefined || feedBack !== undefined
    if (!mayStall && this.#reachedUs < endedUs) return true
    for (const jobs of [this.#writes, this.#reads])
      for (const job of jobs) if (!this.#streams.has(job) && job.plan.beganUs < endedUs) return true
    return false
  }

  #startOf({ exchange: { request, response } }: Plan): number {
    const { liveDelayMs } = this.#options
    if (liveDelayMs === undefined) return performance.now()
    return (response ?? request).endedAt / 1_000 - performance.timeOrigin + liveDelayMs
  }

  /** An unfinished request that had ended before this one began. Two reads cannot affect each other. */
  #obstacleOf({ beganUs, isWriting }: Plan): Job | undefined {
    if (!this.#options.isCausal) return undefined
    for (const job of this.#writes) if (job.plan.endedUs <= beganUs) return job
    if (isWriting) for (const job of this.#reads) if (job.plan.endedUs <= beganUs) return job
    return undefined
  }

  async #awaitEarlier({ beganUs }: Plan): Promise<void> {
    const polling = this.#pollingRoutes
    for (const job of [...this.#writes, ...this.#reads]) {
      const { exchange, route, endedUs } = job.plan
      if (polling.has(route) || this.#streams.has(job)) continue
      // A stream is awaited until its head, so that all servers have it open when the next write causes an event.
      if (StreamEnd.of(exchange, 1) !== undefined) {
        const headUs = job.plan.beganUs + exchange.response!.beganAt - exchange.request.beganAt
        if (headUs > beganUs) continue
      }
      const timer = setTimeout(() => {
        if (endedUs <= beganUs && exchange.response !== undefined) return
        polling.add(route)
        this.#wake?.()
      }, MAX_OVERLAP_WAIT_MS)
      while (this.#setOf(job).has(job) && !this.#streams.has(job) && !polling.has(route))
        await this.#nextResult()
      clearTimeout(timer)
    }
  }

  #isBaseline(address: string): boolean {
    return this.#baselines.includes(address)
  }

  #send(job: Job): void {
    this.#setOf(job).add(job)
    this.#openBytes += bytesOf(job)
    this.#senders.get(job.target)!.send(job)
  }

  #prepare(job: Job): Rewritten | string {
    const { plan, target, step } = job
    const { planner } = this.#options
    const { exchange, route } = plan
    const correlated = this.#correlators
      .get(target)!
      .request(step!, planner.supplied.logins.supplies(exchange))
    if (target === this.#baselines[0]) this.#comparison!.noteRequest(plan, correlated)
    const request = planner.rewrite(exchange, route, correlated)
    if (typeof request === 'string') return 'a value of the target is not valid in a header'
    if (!this.#isBaseline(target)) planner.countMasked(exchange, request)
    job.correlated = request
    return request
  }

  #end(job: Job, result: Result): void {
    this.#setOf(job).delete(job)
    this.#openBytes -= bytesOf(job)
    const { results, feedBack } = this.#options
    const { plan, step, target } = job
    const pair =
      step &&
      this.#correlators
        .get(target)!
        .finish(step, result.kind === 'answered' ? result.reply : undefined)
    if (this.#verdicts === undefined) results.add(job, result)
    else this.#verdicts.add(job, result, this.#siteOf(job), pair)
    if (!this.#isBaseline(target)) feedBack?.(plan.exchange, target, result)
    this.#wake?.()
    this.#wake = undefined
  }

  #siteOf({ plan, target: address }: Job): Site {
    const target = this.#targets.get(address)!
    const [scheme] = target.origin.split(':', 1)
    const isBehindTls = scheme === 'http' && isForwardedTls(plan.request)
    return { hosts: [hostAt(plan.request, target)], prefix: target.prefix, scheme, isBehindTls }
  }

  #setOf({ plan }: Job): Set<Job> {
    return plan.isWriting ? this.#writes : this.#reads
  }

  #nextResult(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve))
  }

  #close(): void {
    for (const sender of this.#senders.values()) sender.close()
  }
}

function bytesOf({ plan: { exchange } }: Job): number {
  return weightOf(exchange.request) + (exchange.response?.body.length ?? 0)
}
