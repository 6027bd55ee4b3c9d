// Accounts for every request of an HTTP replay, by route.

import { detached } from '../../fields/recent-map.ts'
import { latencyOf, pathAndQueryOf, readable } from '../../http/exchange.ts'
import { Durations } from '../../measure/durations.ts'
import { Coverage } from '../baseline/coverage.ts'
import { Divergence } from '../baseline/divergence.ts'
import type { Noise } from '../baseline/noise.ts'
import type { Comparer } from '../compare/comparer.ts'
import type { Difference } from '../compare/difference.ts'
import type { CorrelationTally } from '../correlate/tally.ts'
import { increase, type Plan } from './planner.ts'
import type { Job, Result } from '../send/sender.ts'

/** Further ones are counted together. */
const MAX_ROUTES = 1_000
const MAX_FINDINGS = 100
const MAX_ERRORS = 20
const MAX_EXAMPLE_CHARS = 200
/** Differences that later requests may yet explain. Beyond this, the oldest are decided. */
const MAX_UNDECIDED = 50_000

type Example = Pick<Finding, 'request' | 'at'>

interface Undecided {
  readonly route: RouteResults
  readonly differences: readonly Difference[]
  readonly example: Example
  readonly advice: readonly string[]
}

/** The responses of a route that differ at the same path, with the first of them. */
export interface Finding extends Difference {
  count: number
  readonly request: string
  /** When that request was recorded, in microseconds since 1970. */
  readonly at: number
}

export class RouteResults {
  readonly route: string
  requests = 0
  writing = 0
  bytes = 0
  /** Without a response, sent or not. */
  failed = 0
  serverErrors = 0
  differing = 0
  /** The latencies of the answered requests. */
  readonly recorded = new Durations()
  readonly replayed = new Durations()
  readonly findings = new Map<string, Finding>()

  constructor(route: string) {
    this.route = route
  }
}

export class Results {
  readonly total = new RouteResults('all')
  readonly counts = { answered: 0, unanswered: 0, unsent: 0, dropped: 0 }
  /** Counts by what went wrong. */
  readonly errors = new Map<string, number>()
  readonly comparer: Comparer | undefined
  readonly correlation: CorrelationTally | undefined
  /** Set with `--baseline`. */
  readonly noise: Noise | undefined
  /** Set with `--baseline`. */
  readonly divergence: Divergence | undefined
  baselineFailures = 0
  /** Requests of sessions that began before the recording, by their credential. */
  readonly notReplayable = new Map<string, number>()
  notReplayableCount = 0
  /** Requests for something that both the baseline and the target lack. */
  missingCount = 0
  /** Requests that the two baselines answer with different statuses, with `--accept-unreplayable`. */
  unstableCount = 0
  /** Requests for something that the recording created, which no server found and which count as missing rows. */
  unfollowedCount = 0
  readonly acceptsUnreplayable: boolean
  readonly coverage = new Coverage()
  /** Those of the not replayable ones whose refusal may be a regression. */
  uncertainCount = 0
  /** Flags that may help, with the number of responses. */
  readonly advice = new Map<string, number>()
  /** How much later than planned requests were sent, in microseconds. */
  readonly lateness = new Durations()
  lateNow = 0
  tookMs = 0
  readonly #hasSeveralTargets: boolean
  readonly #routes = new Map<string, RouteResults>()
  readonly #undecided: Undecided[] = []
  #undecidedCount = 0

  constructor(
    hasSeveralTargets: boolean,
    comparer?: Comparer,
    correlation?: CorrelationTally,
    noise?: Noise,
    acceptsUnreplayable = false,
  ) {
    this.acceptsUnreplayable = acceptsUnreplayable
    this.noise = noise
    this.correlation = correlation
    this.#hasSeveralTargets = hasSeveralTargets
    this.comparer = comparer
    if (comparer !== undefined && noise !== undefined)
      this.divergence = new Divergence(comparer, (advice) => this.advise(advice))
  }

  /** Those with differences first, and then the busiest. */
  get routes(): RouteResults[] {
    return [...this.#routes.values()].toSorted(
      (one, other) => other.differing - one.differing || other.requests - one.requests,
    )
  }

  /** The requests that were sent, but could not have tested any version. */
  get unreplayableCount(): number {
    return this.notReplayableCount + this.missingCount + this.unstableCount
  }

  sent(lateUs: number): void {
    this.lateNow = lateUs
    this.lateness.recordUs(lateUs)
  }

  /** Counts a request without a result, as a dry run does. */
  addPlan(plan: Plan, target: string): RouteResults {
    const route = this.#routeOf(this.#hasSeveralTargets ? `${plan.route} at ${target}` : plan.route)
    for (const one of [route, this.total]) {
      one.requests += 1
      one.writing += Number(plan.isWriting)
      one.bytes += plan.request.body.length
    }
    return route
  }

  add(
    { plan, target }: Job,
    result: Result,
    differences?: readonly Difference[],
    advice?: readonly string[],
  ): void {
    this.counts[result.kind] += 1
    if (result.kind === 'dropped') return
    const route = this.addPlan(plan, target)
    for (const one of [route, this.total]) {
      if (result.kind !== 'answered') one.failed += 1
      else {
        if (result.reply.status >= 500) one.serverErrors += 1
        one.recorded.recordUs(latencyOf(plan.exchange))
        one.replayed.recordUs(result.reply.latencyUs)
      }
    }
    if (differences !== undefined && differences.length > 0)
      this.#addDifferences({ route, differences, example: exampleOf(plan), advice: advice ?? [] })
    if (differences === undefined && advice !== undefined) this.advise(advice)
    if (result.kind === 'answered') return
    const what = result.kind === 'unsent' ? 'not sent' : 'sent without a response, and not retried'
    this.#addError(what, result.error)
  }

  addBaselineFailure(result: Exclude<Result, { kind: 'answered' }>): void {
    this.baselineFailures += Number(result.kind !== 'dropped')
    this.#addError(
      'no response from --baseline',
      result.kind === 'dropped' ? 'too late' : result.error,
    )
  }

  addNotReplayable(credential: string, isCertain: boolean): void {
    const isListed = this.notReplayable.size < MAX_ERRORS || this.notReplayable.has(credential)
    increase(this.notReplayable, isListed ? detached(credential) : 'other credentials', 1)
    this.notReplayableCount += 1
    this.uncertainCount += Number(!isCertain)
  }

  advise(advice: readonly string[]): void {
    for (const one of advice)
      if (this.advice.size < MAX_ERRORS || this.advice.has(one)) increase(this.advice, one, 1)
  }

  #addError(what: string, error: string): void {
    const isListed = this.errors.size < MAX_ERRORS || this.errors.has(`${what} (${error})`)
    increase(this.errors, `${what} (${isListed ? error : 'other errors'})`, 1)
  }

  /** Decides the differences that depend on later requests, oldest first, until only this many are left. */
  settle(left = 0): void {
    let count = 0
    for (; this.#undecidedCount > left; count++) {
      this.#undecidedCount -= this.#undecided[count]!.differences.length
      this.#decide(this.#undecided[count]!)
    }
    this.#undecided.splice(0, count)
  }

  #addDifferences(one: Undecided): void {
    if (one.differences.every(({ holds, isUndecided }) => (holds ?? isUndecided) === undefined))
      this.#decide(one)
    else {
      this.#undecided.push(one)
      this.#undecidedCount += one.differences.length
      if (this.#undecidedCount > MAX_UNDECIDED) this.settle(0.9 * MAX_UNDECIDED)
    }
  }

  #decide({ route, differences, example, advice }: Undecided): void {
    const groups = new Map<string, Difference>()
    const undecided = new Set<string>()
    for (const one of differences) {
      if (one.holds?.() === false) continue
      if (one.isUndecided?.() === true) undecided.add(one.group)
      else if (!groups.has(keyOf(one))) groups.set(keyOf(one), one)
    }
    for (const group of undecided)
      this.comparer!.omissions.add(
        `not compared, because it may be noise or changed data (--second-baseline tells which): ${route.route} ${group}`,
      )
    if (groups.size === 0) return
    this.advise(advice)
    route.differing += 1
    this.total.differing += 1
    addFindings(route.findings, groups.values(), example)
  }

  #routeOf(given: string): RouteResults {
    const name =
      this.#routes.size < MAX_ROUTES || this.#routes.has(given) ? given : '(other routes)'
    let route = this.#routes.get(name)
    if (route === undefined) this.#routes.set(name, (route = new RouteResults(name)))
    return route
  }
}

function exampleOf({ exchange: { request } }: Plan): Example {
  const line = `${request.method} ${readable(pathAndQueryOf(request))}`
  return { request: detached(line.slice(0, MAX_EXAMPLE_CHARS)), at: request.beganAt }
}

function addFindings(
  findings: Map<string, Finding>,
  differences: Iterable<Difference>,
  example: Example,
): void {
  let hasOther = false
  for (const difference of differences) {
    const isListed = findings.size < MAX_FINDINGS || findings.has(keyOf(difference))
    if (!isListed && hasOther) continue
    hasOther ||= !isListed
    const group = isListed ? difference.group : '(other differences)'
    const key = isListed ? keyOf(difference) : group
    const known = findings.get(key)
    const cause = isListed ? difference.cause : undefined
    if (known !== undefined) known.count += 1
    else findings.set(key, { ...difference, group, cause, count: 1, ...example })
  }
}

function keyOf({ group, cause }: Difference): string {
  return cause === undefined ? group : `${group} ${cause}`
}
