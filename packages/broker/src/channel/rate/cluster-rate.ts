// A rate limit for all nodes together, for `rate_scope=cluster`. One node, the keeper, applies the
// limit. Every node, including the keeper, asks it for permits before it delivers.
// See docs/dev/jobs.md#a-rate-for-the-whole-cluster.

import type { QuotaUsage } from '../../storage/stored-state.ts'
import type { Alarms, AlarmTarget } from '../../time/alarms.ts'
import type { Clock } from '../../time/clock.ts'
import { Quota, type Rate, type RateLimit } from './rate.ts'

/** The keeper answers a request after this long at the latest, with no permits if it has none. */
export const MAX_PERMIT_WAIT_MS = 1_000
/** A permit that is not used by then is lost. A late use would count in the wrong period. */
const PERMIT_LIFE_MS = 1_000
/** The pause after a request has failed. */
const RETRY_MS = 200

export interface PermitRequest {
  readonly topic: string
  readonly channel: string
  /** 0 returns one permit. */
  readonly count: number
  /** How long the node has been asking in vain. The one that has waited longest is served first. */
  readonly waitedMs: number
  /** What the node has read of a quota's use from a log. The keeper may have started without that. */
  readonly usage?: QuotaUsage | undefined
}

export interface Permits {
  readonly count: number
  /** What the keeper has used of a quota. Each node stores it, since it may be the next keeper. */
  readonly usage?: QuotaUsage | undefined
}

/** How a node reaches the keeper. */
export interface PermitSource {
  /** Whether the topic is shared with other nodes. */
  covers(topic: string): boolean
  request(request: PermitRequest): Promise<Permits>
}

interface ClusterRateContext {
  readonly clock: Clock
  readonly alarms: Alarms
  readonly limits: { readonly permits?: PermitSource | undefined }
}

interface Waiter {
  readonly count: number
  readonly sinceMs: number
  readonly untilMs: number
  resolve(permits: Permits): void
}

export class ClusterRate implements RateLimit, AlarmTarget {
  alarmAt = Infinity
  alarmSlot = -1
  /** Whether the keeper has been told what this node knows of the quota's use. */
  hasReported = false
  readonly #names: Pick<PermitRequest, 'topic' | 'channel'>
  /** The limit itself. Only the keeper uses it, or a node that is not in a cluster. */
  readonly #limit: Rate | Quota
  readonly #context: ClusterRateContext
  readonly #onMore: () => void
  /** On the keeper: the requests that wait for permits. A node has at most one. */
  #waiters: Waiter[] = []
  #permits = 0
  #expiresAtMs = 0
  /** When this node last got permits, or else began to ask. */
  #servedAtMs: number | undefined
  #isAsking = false
  #isStopped = false

  constructor(
    names: Pick<PermitRequest, 'topic' | 'channel'>,
    limit: Rate | Quota,
    context: ClusterRateContext,
    onMore: () => void,
  ) {
    this.#names = names
    this.#limit = limit
    this.#context = context
    this.#onMore = onMore
  }

  get #source(): PermitSource | undefined {
    const source = this.#context.limits.permits
    return source?.covers(this.#names.topic) === true ? source : undefined
  }

  room(wanted: number): number {
    const source = this.#source
    if (source === undefined) return this.#limit.room()
    if (this.#permits > 0 && this.#context.clock.now() < this.#expiresAtMs) return this.#permits
    if (this.#isAsking) return 0
    // An estimate asks for nothing, since no consumer may have room. It lets a consumer on another
    // node fetch, and that fetch asks.
    if (wanted === 0) return 1
    void this.#ask(source, wanted)
    return 0
  }

  take(count: number): void {
    if (this.#source === undefined) this.#limit.take(count)
    else this.#permits -= count
  }

  refund(): void {
    const source = this.#source
    if (source === undefined) this.#limit.refund()
    // If the request fails, the permit is lost like any other that is not used.
    else source.request({ ...this.#names, count: 0, waitedMs: 0 }).catch(() => {})
  }

  async #ask(source: PermitSource, wanted: number): Promise<void> {
    const { clock } = this.#context
    this.#isAsking = true
    const waitedMs = clock.now() - (this.#servedAtMs ??= clock.now())
    try {
      const known = !this.hasReported &&
        this.#limit instanceof Quota && { usage: this.#limit.usage }
      const { count, usage } = await source.request({
        ...this.#names,
        count: wanted,
        waitedMs,
        ...known,
      })
      this.hasReported = true
      this.#permits = count
      this.#expiresAtMs = clock.now() + PERMIT_LIFE_MS
      if (count > 0) this.#servedAtMs = clock.now()
      if (usage !== undefined && this.#limit instanceof Quota) {
        this.#limit.restore(usage)
        this.#limit.isUnsaved = true
      }
    } catch {
      // Without the keeper nothing is delivered, until it answers or another node has its role.
      await new Promise<void>((resolve) => clock.after(RETRY_MS, resolve))
    }
    this.#isAsking = false
    if (!this.#isStopped) this.#onMore()
  }

  // ---- The keeper -----------------------------------------------------------------------------------------------

  grant({ count, waitedMs, usage }: PermitRequest): Promise<Permits> {
    if (usage !== undefined && this.#limit instanceof Quota) this.#limit.raiseTo(usage)
    if (count === 0) {
      this.#limit.refund()
      return Promise.resolve({ count })
    }
    const now = this.#context.clock.now()
    return new Promise((resolve) => {
      const untilMs = now + MAX_PERMIT_WAIT_MS
      this.#waiters.push({ count, sinceMs: now - waitedMs, untilMs, resolve })
      this.#waiters.sort((a, b) => a.sinceMs - b.sinceMs)
      this.#context.alarms.set(this, untilMs)
      this.serve()
    })
  }

  /** Shares the room of the limit among the waiting nodes. Call it when there is room again. */
  serve(): void {
    const limit = this.#limit
    while (this.#waiters.length > 0) {
      const share = Math.ceil(limit.room() / this.#waiters.length)
      if (share <= 0) return
      const waiter = this.#waiters.shift()!
      const count = Math.min(waiter.count, share)
      limit.take(count)
      waiter.resolve(this.#permitsOf(count))
    }
  }

  #permitsOf(count: number): Permits {
    return { count, usage: this.#limit instanceof Quota ? this.#limit.usage : undefined }
  }

  wake(now: number): number {
    for (const waiter of this.#waiters)
      if (waiter.untilMs <= now) waiter.resolve(this.#permitsOf(0))
    this.#waiters = this.#waiters.filter(({ untilMs }) => untilMs > now)
    return Math.min(...this.#waiters.map(({ untilMs }) => untilMs))
  }

  stop(): void {
    this.#isStopped = true
    this.wake(Infinity)
    this.#context.alarms.drop(this)
  }
}
