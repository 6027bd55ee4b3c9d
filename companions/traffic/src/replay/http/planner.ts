// Decides which requests are sent, where and when. A dry run and a real one differ only in what they do with its plans.

import { filterFrom } from '../../command/request.ts'
import { compileExchangeFilter, type ExchangeFilter } from '../../filter/exchange-filter.ts'
import type { Field } from '../../fields/field.ts'
import { detached } from '../../fields/recent-map.ts'
import { MASK } from '../../fields/redaction.ts'
import { type Exchange, type HttpRequest, isWriting } from '../../http/exchange.ts'
import { type RouteOf, routesWith } from '../../http/route.ts'
import { ExchangeClock, isInWindow } from '../clock.ts'
import { type ReplayValues, scheduleOptionsOf } from '../options.ts'
import { isKeySampled, shareOf } from '../sampling.ts'
import { Schedule } from '../schedule.ts'
import { targetsFor } from '../target/targets.ts'
import { isFailedLogin } from './failed-login.ts'
import { hasMaskedBody, maskedFieldsIn } from './masked-fields.ts'
import { isRefusedWrite, Rewriter, type Rewritten, UNSENDABLE } from './rewriter.ts'
import { type RequestKey, requestKeyFor } from './sample-key.ts'
import { SuppliedFields } from './supplied-fields.ts'
import type { HttpTarget } from './targets.ts'

const MAX_UNFILLED_NAMES = 20

export interface Plan {
  readonly exchange: Exchange
  readonly request: Rewritten
  readonly route: string
  readonly isWriting: boolean
  /** The `address` of each; none in a dry run without targets. */
  readonly targets: readonly string[]
  /** Since the start of the round. */
  readonly dueMs: number
  /** When the recorded request began and its response ended, in microseconds of the round's clock. */
  readonly beganUs: number
  readonly endedUs: number
}

/** What the plans so far add up to. A request counts once for each of its targets. */
export class PlanCounts {
  recorded = 0
  leftOut = 0
  requests = 0
  /** Those that have a recorded response. */
  answered = 0
  /** By method. */
  readonly writing = new Map<string, number>()
  /** Among those left out, by the end of the sentence "left out because". */
  readonly reasons = new Map<string, number>()
  unsendable = 0
  withoutCredentials = 0
  withMaskedBody = 0
  withMaskedFields = 0
  /** The names of those fields. */
  readonly unfilled = new Set<string>()
  withoutTrailers = 0
  withoutSupplied = 0
  failedLogins = 0
  asNewerVersion = 0
  outOfOrder = 0
}

export class Planner {
  readonly counts = new PlanCounts()
  clock = new ExchangeClock()
  readonly supplied: SuppliedFields
  readonly #values: ReplayValues
  readonly #targets: readonly HttpTarget[]
  readonly #routeOf: RouteOf
  readonly #filter: ExchangeFilter | undefined
  readonly #keyOf: RequestKey | undefined
  readonly #rewriter: Rewriter
  readonly #needsRoutes: boolean
  #schedule: Schedule
  #index = 0

  /**
   * @param onlyCounts leaves out the routes of the plans, unless a flag needs them
   * @throws {UsageError} if the filter is invalid
   */
  constructor(values: ReplayValues, targets: readonly HttpTarget[], { onlyCounts = false } = {}) {
    this.#needsRoutes = !onlyCounts || values.setFields.length > 0
    // Property access on the options object is too slow to repeat for every request.
    this.#values = { ...values }
    this.#targets = targets
    this.#routeOf = routesWith(values.routes)
    this.#filter = filterFrom(values.filter?.text, (text) =>
      compileExchangeFilter(text, this.#routeOf),
    )
    this.#keyOf = requestKeyFor(values.sampleKey)
    this.#rewriter = new Rewriter(values)
    this.supplied = new SuppliedFields(values.setFields, values.credentialsFile)
    this.#schedule = new Schedule(scheduleOptionsOf(values), 0)
  }

  /** One sentence for each flag that had no effect. */
  get unused(): string[] {
    return [...this.#rewriter.unused, ...this.supplied.unused]
  }

  /** Whether a flag decides what is sent for a field of a request. */
  readonly supplies = (field: Field, route: string): boolean => {
    const { kind, name } = field
    if (kind !== 'header' && kind !== 'cookie') return this.supplied.supplies(field, route)
    return this.#rewriter.overrides(kind === 'cookie' ? kind : name)
  }

  /** @param correlated the exchange's request with a target's values */
  rewrite(
    exchange: Exchange,
    route: string,
    correlated?: HttpRequest,
  ): ReturnType<Rewriter['apply']> {
    const { supplied } = this
    const request = correlated ?? exchange.request
    return this.#rewriter.apply(
      exchange,
      supplied.isEmpty ? request : supplied.apply(exchange, route, request),
    )
  }

  /** Counts what a request lacks as it is sent. */
  countMasked(exchange: Exchange, request: Rewritten, copies = 1): void {
    const { counts } = this
    if (request.lacksCredentials) counts.withoutCredentials += copies
    if (hasMaskedBody(exchange, request)) {
      counts.withMaskedBody += copies
      return
    }
    const fields = maskedFieldsIn(exchange, request)
    if (fields === undefined) return
    counts.withMaskedFields += copies
    const { unfilled } = counts
    for (const field of fields) {
      const name = field.name.slice(0, 100) || 'one without a name'
      if (unfilled.has(name)) continue
      unfilled.add(unfilled.size < MAX_UNFILLED_NAMES ? detached(name) : 'and others')
    }
  }

  /** Begins a round of `--loop`. */
  restart(): void {
    this.clock = new ExchangeClock()
    this.#schedule = new Schedule(scheduleOptionsOf(this.#values), 0)
    this.#index = 0
  }

  /** Returns undefined for a request that is left out. */
  plan(exchange: Exchange): Plan | undefined {
    const { connection, request: recorded, response } = exchange
    const { isLive, targetMode } = this.#values
    const { endedAt } = response ?? recorded
    const beganUs = this.clock.beganUs(exchange)
    const endedUs = beganUs + Math.max(0, endedAt - recorded.beganAt)
    this.counts.recorded += 1
    if (!this.#selects(exchange, beganUs)) return this.#leaveOut()
    const route = this.#needsRoutes ? this.#routeOf(recorded) : ''
    const request = this.rewrite(exchange, route)
    if (typeof request === 'string') {
      this.counts.unsendable += 1
      return this.#leaveOut(UNSENDABLE[request])
    }
    const { number, client, server, aliases, hosts } = connection
    const from = {
      number,
      client,
      nsqd: server,
      clientId: '',
      server: { isHttp: false, aliases, hosts },
    }
    const targets = targetsFor(this.#targets, targetMode === 'mirror', from)
    if (targets.length === 0 && this.#targets.length > 0)
      return this.#leaveOut('no --to maps their server')
    // Live exchanges arrive as they end.
    const dueMs = this.#schedule.dueMs(isLive ? endedUs : beganUs, request.body.length)
    const plan = {
      exchange,
      request,
      route,
      isWriting: isWriting(request.method),
      targets,
      dueMs,
      beganUs,
      endedUs,
    }
    this.#count(plan)
    return plan
  }

  #selects(exchange: Exchange, elapsedUs: number): boolean {
    const { skipMs, lengthMs, sample } = this.#values
    this.#index += 1
    if (!isInWindow(elapsedUs, skipMs, lengthMs)) return false
    if (this.#filter?.accepts(exchange) === false) return false
    if (this.#keyOf === undefined) return sample === 1 || shareOf(this.#index) < sample
    const key = this.#keyOf(exchange) ?? MASK
    if (key !== MASK) return isKeySampled(key, sample)
    increase(this.counts.reasons, 'their --sample-key is missing or masked', 1)
    return false
  }

  #leaveOut(reason?: string): undefined {
    this.counts.leftOut += 1
    if (reason !== undefined) increase(this.counts.reasons, reason, 1)
    return undefined
  }

  #count(plan: Plan): void {
    const { counts } = this
    const { trailers, method, version } = plan.exchange.request
    const copies = Math.max(1, plan.targets.length)
    counts.requests += copies
    if (plan.isWriting) increase(counts.writing, methodGroupOf(method), copies)
    if (plan.exchange.response !== undefined) counts.answered += copies
    // With correlation, that is known only when it is sent.
    if (!this.#values.isCorrelated) this.countMasked(plan.exchange, plan.request, copies)
    if (
      isRefusedWrite(plan.exchange) &&
      (!this.supplied.isEmpty || this.#values.setHeaders.length > 0)
    )
      counts.withoutSupplied += copies
    if (!this.supplied.isEmpty && isFailedLogin(plan.exchange)) counts.failedLogins += copies
    if (trailers.length > 0) counts.withoutTrailers += copies
    if (version !== '1.1') counts.asNewerVersion += copies
    if (this.#schedule.isOutOfOrder && !this.#values.isLive) counts.outOfOrder += 1
  }
}

function methodGroupOf(method: string): string {
  return /^(?:POST|PUT|PATCH|DELETE)$/.test(method) ? method : 'other'
}

export function increase<K>(counts: Map<K, number>, key: K, by: number): void {
  counts.set(key, (counts.get(key) ?? 0) + by)
}
