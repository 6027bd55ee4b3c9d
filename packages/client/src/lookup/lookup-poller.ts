// Polls several nsqlookupd in parallel.

import { asError } from '@tsq/protocol'

import { WrongLookupdError } from '../connection/wrong-port.ts'
import { Outage } from '../outage.ts'
import { type LookupTarget, UnknownTopicError } from './lookup.ts'
import { LookupNames, type Resolve } from './lookup-names.ts'

/** The waits between the polls that follow the loss of a node. They cover about a minute. */
const AFTER_LOSS_MS = [1_000, 2_000, 4_000, 8_000, 8_000, 8_000, 8_000, 8_000, 8_000, 8_000]
/** While nothing is found, the waits grow no further than this step. */
const SEARCHING_STEP = 2
/** How long new nodes wait for the other nsqlookupds of a poll, whose machine may be off. */
const LATE_MS = 500

export interface PollerSettings {
  readonly intervalMs: number
  readonly jitter: number
  readonly filter: ((addresses: string[]) => string[]) | undefined
  /** Queries one nsqlookupd. */
  lookUp(lookupd: LookupTarget, signal: AbortSignal): Promise<string[]>
  /** Called with the addresses that any of them lists, without duplicates. */
  onNodes(addresses: string[]): void
  /** Called for a failure, unless it is an unknown topic or has lasted since the previous poll. */
  onError(error: Error): void
  /** Resolves nsqlookupd host names; the system resolver by default. */
  readonly resolve?: Resolve
}

export class LookupPoller {
  /** Set if, in the last poll, every address was that of another port of tsq. */
  wrongPort: Error | undefined
  readonly #settings: PollerSettings
  /**
   * The last response of each nsqlookupd, by URL and then by IP address. Kept while it is
   * unreachable.
   */
  readonly #responses = new Map<string, Map<string, string[]>>()
  /** Of the nsqlookupds that have failed in the last poll, by URL and then by IP address. */
  readonly #outages = new Map<string, Map<string, Outage>>()
  readonly #names: LookupNames
  readonly #lookupds = new Map<string, URL>()
  readonly #aborter = new AbortController()
  #timer: NodeJS.Timeout | undefined
  #afterLossTimer: NodeJS.Timeout | undefined
  /** The index of the last wait in `AFTER_LOSS_MS`. */
  #step = 0
  /** The nodes that were last reported, before the filter. */
  #listed: readonly string[] = []
  #polling: Promise<void> | undefined

  constructor(lookupds: readonly URL[], settings: PollerSettings) {
    this.#settings = settings
    this.#names = new LookupNames(settings.resolve)
    for (const lookupd of lookupds) this.#lookupds.set(lookupd.href, lookupd)
  }

  /**
   * Polls now, and then at every interval. The first interval is extended by jitter, to spread out
   * clients.
   */
  start(): void {
    void this.poll()
    const { intervalMs, jitter } = this.#settings
    this.#timer = setTimeout(
      () => {
        this.#timer = setInterval(() => void this.poll(), intervalMs)
      },
      Math.random() * jitter * intervalMs,
    )
  }

  stop(): void {
    // This clears an interval too.
    clearTimeout(this.#timer)
    clearTimeout(this.#afterLossTimer)
    this.#aborter.abort()
  }

  get addresses(): string[] {
    return [...this.#lookupds.keys()]
  }

  /** Every nsqlookupd behind the addresses, for a query besides the polls. */
  async targets(signal: AbortSignal): Promise<LookupTarget[]> {
    const all = [...this.#lookupds.values()].map((url) => this.#names.targetsOf(url, signal))
    return (await Promise.all(all)).flat()
  }

  add(lookupd: URL): void {
    this.#lookupds.set(lookupd.href, lookupd)
  }

  /** @returns whether it was there. */
  remove(lookupd: URL): boolean {
    this.#responses.delete(lookupd.href)
    this.#outages.delete(lookupd.href)
    return this.#lookupds.delete(lookupd.href)
  }

  /** Polls all of them now, or waits for the poll in progress. */
  poll(): Promise<void> {
    this.#polling ??= this.#round().finally(() => {
      this.#polling = undefined
    })
    return this.#polling
  }

  /**
   * Polls now, and often for the next minute. A restarting node is unlisted for some seconds, and a
   * rolling restart can reach every node within one interval.
   */
  pollAfterLoss(): void {
    this.#pollAndRepeat(0)
  }

  /**
   * Call it after a poll that found no node. A new topic then appears on one node after another, so
   * polls stay frequent for a while.
   */
  pollSoon(): void {
    this.#pollLater(Math.min(this.#step, SEARCHING_STEP))
  }

  #pollAndRepeat(step: number): void {
    void this.poll()
    this.#pollLater(step)
  }

  #pollLater(step: number): void {
    clearTimeout(this.#afterLossTimer)
    if (this.#aborter.signal.aborted) return
    this.#step = step
    const { intervalMs, jitter } = this.#settings
    const delayMs = AFTER_LOSS_MS[step]
    if (delayMs === undefined || delayMs >= intervalMs) return
    // All consumers of a node lose it at the same moment.
    const spreadMs = delayMs * (1 + Math.random() * jitter)
    this.#afterLossTimer = setTimeout(() => this.#pollAndRepeat(step + 1), spreadMs)
  }

  async #round(): Promise<void> {
    if (this.#aborter.signal.aborted) return
    const queries = [...this.#lookupds.values()].map((lookupd) => this.#queryAll(lookupd))
    const early = setInterval(() => this.#listNewNodes(), LATE_MS)
    const outcomes = (await Promise.all(queries).finally(() => clearInterval(early))).flat()
    if (this.#aborter.signal.aborted) return
    this.wrongPort = outcomes.every((one) => one instanceof WrongLookupdError)
      ? outcomes[0]
      : undefined
    this.#list(this.#found)
  }

  get #found(): string[] {
    const responses = [...this.#responses.values()].flatMap((byAddress) => [...byAddress.values()])
    return [...new Set(responses.flat())]
  }

  /** Only adds, because a poll that has not ended cannot tell that a node is gone. */
  #listNewNodes(): void {
    const all = [...new Set([...this.#listed, ...this.#found])]
    if (all.length > this.#listed.length && !this.#aborter.signal.aborted) this.#list(all)
  }

  #list(found: string[]): void {
    this.#listed = [...found]
    try {
      this.#settings.onNodes(this.#settings.filter?.(found) ?? found)
    } catch (error) {
      this.#settings.onError(asError(error))
    }
  }

  /**
   * Queries every address of a name. The response from an address that is no longer in DNS is kept
   * until one of the new addresses responds, so a failed lookup loses no nodes.
   */
  async #queryAll(lookupd: URL): Promise<(Error | undefined)[]> {
    const targets = await this.#names.targetsOf(lookupd, this.#aborter.signal)
    if (this.#aborter.signal.aborted || !this.#lookupds.has(lookupd.href)) return []
    const before = this.#responses.get(lookupd.href)
    const responses = new Map<string, string[]>()
    this.#responses.set(lookupd.href, responses)
    for (const { ip = '' } of targets) {
      const known = before?.get(ip)
      if (known !== undefined) responses.set(ip, known)
    }
    const failures = await Promise.all(targets.map((target) => this.#queryOne(target, responses)))
    this.#report(lookupd, targets, failures)
    if (before === undefined || responses.size > 0 || failures.includes(undefined)) return failures
    if (this.#responses.get(lookupd.href) === responses) this.#responses.set(lookupd.href, before)
    return failures
  }

  #report(
    lookupd: URL,
    targets: readonly LookupTarget[],
    failures: readonly (Error | undefined)[],
  ): void {
    if (this.#aborter.signal.aborted) return
    const before = this.#outages.get(lookupd.href)
    const outages = new Map<string, Outage>()
    if (this.#lookupds.has(lookupd.href)) this.#outages.set(lookupd.href, outages)
    for (const [i, { ip = '' }] of targets.entries()) {
      const error = failures[i]
      if (error === undefined) continue
      const outage = before?.get(ip) ?? new Outage()
      outages.set(ip, outage)
      if (!outage.repeats(error)) this.#settings.onError(error)
    }
  }

  /** @returns why it has failed; undefined if it responded, even that it does not know the topic. */
  async #queryOne(
    target: LookupTarget,
    responses: Map<string, string[]>,
  ): Promise<Error | undefined> {
    const { ip = '' } = target
    try {
      responses.set(ip, await this.#settings.lookUp(target, this.#aborter.signal))
      return undefined
    } catch (thrown) {
      const error = asError(thrown)
      if (!this.#aborter.signal.aborted && error instanceof UnknownTopicError) {
        responses.delete(ip)
        return undefined
      }
      return error
    }
  }
}
