// Decides what the result of each request means: equal, different, noise or not replayable, and what might help.

import { headerOf, hostOf } from '../../http/exchange.ts'
import type { Difference } from '../compare/difference.ts'
import { isOwn, type Site } from '../compare/location.ts'
import type { Pairing } from '../correlate/correlator.ts'
import { isRefusal } from '../correlate/credentials.ts'
import type { Reply } from '../send/reply.ts'
import type { Job, Result } from '../send/sender.ts'
import type { Plan } from './planner.ts'
import type { Results } from './results.ts'

interface Compared {
  readonly job: Job
  readonly result: Result
  readonly differences: readonly Difference[] | undefined
  readonly advice: readonly string[]
}

export class Verdicts {
  readonly #results: Results
  readonly #baseline: string | undefined
  /** The requests that the baseline or a target has yet to finish. */
  readonly #waiting = new Map<Plan, Compared[]>()

  /** @param baseline its address */
  constructor(results: Results, baseline: string | undefined) {
    this.#results = results
    this.#baseline = baseline
  }

  add(job: Job, result: Result, site: Site, pair: (() => Pairing) | undefined): void {
    const { comparer, baseline } = this.#results
    const { plan, target } = job
    const isBaseline = target === this.#baseline
    const differences = (isBaseline ? baseline!.comparer : comparer)?.compare(
      plan.exchange,
      plan.route,
      result,
      site,
      pair,
    )
    const isWrong =
      differences === undefined
        ? statusOf(result) !== plan.exchange.response?.status
        : differences.length > 0
    const advice = isWrong && result.kind === 'answered' ? adviceFor(job, result.reply, site) : []
    const compared = { job, result, differences, advice }
    if (baseline === undefined) {
      this.#decide(compared)
      return
    }
    const all = [...(this.#waiting.get(plan) ?? []), compared]
    this.#waiting.set(plan, all)
    if (all.length <= plan.targets.length) return
    this.#waiting.delete(plan)
    const unchanged = all.find((one) => one.job.target === this.#baseline)!
    if (unchanged.result.kind === 'answered')
      baseline.noise.learn(plan.route, unchanged.differences!)
    else this.#results.addBaselineFailure(unchanged.result)
    for (const one of all) if (one !== unchanged) this.#decide(one, unchanged)
  }

  #decide({ job, result, differences, advice }: Compared, unchanged?: Compared): void {
    const results = this.#results
    const { plan, step } = job
    const status = statusOf(result)
    const earlier = step?.credentials.earlier
    let left = unchanged
      ? results.baseline!.noise.subtract(plan.route, differences!, unchanged.differences!)
      : differences
    const isRefused = isRefusal(status, plan)
    const isNotReplayable = unchanged
      ? left!.length > 0 && left!.every(({ isShared }) => isShared)
      : isRefused
    if (earlier !== undefined && isNotReplayable) {
      // A credential that was sent may be a valid key, which only the new version refuses.
      results.addNotReplayable(earlier.label, earlier.isMasked || unchanged !== undefined)
      left = []
    } else if (step?.credentials.isWithheld === true && /^4(?:01|03|19)$/.test(String(status))) {
      // The reason for the refusal is not the recorded one.
      left = []
    }
    results.add(job, result, left, advice)
  }
}

function statusOf(result: Result): number | undefined {
  return result.kind === 'answered' ? result.reply.status : undefined
}

function adviceFor({ plan, step }: Job, reply: Reply, site: Site): string[] {
  const { request, response } = plan.exchange
  if (response === undefined) return []
  const advice = [...(step?.suggestions ?? [])].map(
    (rule) => `--link='${rule}', since the target gave another value`,
  )
  const host = hostOf(request)
  if (host !== '' && !isOwn(host, site.hosts)) {
    const isSentHome = headerOf(reply.headers, 'location')?.includes(`//${host}/`) === true
    const isMisdirected =
      reply.status === 421 ||
      (reply.status === 400 && /\bhost\b/i.test(reply.body.toString('latin1', 0, 4_096)))
    if (step?.credentials.hasRenamedCookie === true)
      advice.push("--host=recorded, since the target's cookies have other names")
    else if (reply.status !== response.status && (isSentHome || isMisdirected))
      advice.push('--host=recorded, since the target does not serve its own name')
  }
  const hasCredentials =
    (headerOf(request.headers, 'cookie') ?? headerOf(request.headers, 'authorization')) !==
    undefined
  if (step === undefined && hasCredentials && isRefusal(reply.status, plan))
    advice.push('--correlate, since the target refuses the recorded sessions')
  return advice
}
