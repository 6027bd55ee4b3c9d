// Decides what the result of each request means: equal, different, noise or not replayable, and what might help.

import { headerOf, hostOf } from '../../http/exchange.ts'
import type { Answer, BaselineComparison } from '../baseline/comparison.ts'
import { failureOf, SHARED } from '../baseline/failure.ts'
import type { Difference } from '../compare/difference.ts'
import { isOwn, type Site } from '../compare/origins.ts'
import type { EarlierSession } from '../correlate/binding.ts'
import type { Pairing } from '../correlate/correlator.ts'
import { isRefusal } from '../correlate/credentials.ts'
import type { Job, Result } from '../send/sender.ts'
import { maskingAdvice } from './masking-advice.ts'
import type { Plan } from './planner.ts'
import type { Results } from './results.ts'
import type { SuppliedLogins } from './supplied-logins.ts'

const CREATED = ' for what the recording created'

export class Verdicts {
  readonly #results: Results
  readonly #logins: SuppliedLogins
  readonly #baselines: readonly string[]
  readonly #comparison: BaselineComparison | undefined
  readonly #speed: number
  /** The requests that a baseline or a target has yet to finish. */
  readonly #waiting = new Map<Plan, Answer[]>()

  /** @param baselines their addresses */
  constructor(
    results: Results,
    logins: SuppliedLogins,
    baselines: readonly string[],
    comparison: BaselineComparison | undefined,
    speed: number,
  ) {
    this.#speed = speed
    this.#results = results
    this.#logins = logins
    this.#baselines = baselines
    this.#comparison = comparison
  }

  add(job: Job, result: Result, site: Site, pair: (() => Pairing) | undefined): void {
    const { plan } = job
    const answer = { job, result, site }
    if (this.#comparison === undefined) {
      this.#decideByRecording(answer, pair)
      return
    }
    const all = [...(this.#waiting.get(plan) ?? []), answer]
    this.#waiting.set(plan, all)
    if (all.length < plan.targets.length + this.#baselines.length) return
    this.#waiting.delete(plan)
    const baselines = this.#baselines.map((address) =>
      all.find((one) => one.job.target === address)!,
    )
    const targets = all.filter((one) => !baselines.includes(one))
    for (const one of baselines)
      if (one.result.kind !== 'answered') this.#results.addBaselineFailure(one.result)
    const found = this.#comparison.compare(plan, baselines, targets)
    for (const [i, one] of targets.entries()) this.#decideByBaseline(one, baselines[0]!, found[i])
    this.#compareWithRecording(baselines[0]!)
  }

  /** A baseline that fails outright is reported as such, so this looks only at one that seems to succeed. */
  #compareWithRecording(baseline: Answer): void {
    const { job, result, site } = baseline
    const { concealer } = this.#results.comparer!
    if (result.kind !== 'answered' || result.reply.status >= 400) return
    if (failureOf(job.plan.exchange, result.reply, site, concealer) !== undefined) return
    this.#results.divergence!.add(job.plan, result.reply, () => {
      const advice = [...maskingAdvice(job), ...adviceFor(baseline)]
      if (advice.length > 0) return advice
      if (!job.plan.isWriting && this.#speed > 1)
        return ['--speed=1, since the baseline may need as much time as the recorded server']
      if (job.step === undefined)
        return ['--correlate, since the baseline may generate other values than the recorded ones']
      return [
        '--link for a value that the requests repeat, a newer snapshot, or --ignore for what the baseline lacks',
      ]
    })
  }

  #decideByRecording(answer: Answer, pair: (() => Pairing) | undefined): void {
    const results = this.#results
    const { job, result, site } = answer
    const { exchange, route } = job.plan
    let left = results.comparer?.compare(exchange, route, result, site, pair)
    const status = statusOf(result)
    const isWrong = left === undefined ? status !== exchange.response?.status : left.length > 0
    const earlier = this.#earlierSessionOf(job)
    if (earlier !== undefined && isRefusal(status, job.plan)) {
      // A credential that was sent may be a valid key, which only the new version refuses.
      results.addNotReplayable(earlier.label, earlier.isMasked)
      results.advise(maskingAdviceFor(job, earlier))
      left = []
    } else if (isRefusedAsExpected(answer)) {
      // The reason for the refusal is not the recorded one.
      left = []
    }
    results.add(
      job,
      result,
      left,
      isWrong ? [...maskingAdviceFor(job, earlier), ...adviceFor(answer)] : [],
    )
  }

  /** A request that fails on both servers has not tested the new version, so it is never equal. */
  #decideByBaseline(
    answer: Answer,
    baseline: Answer,
    found: readonly Difference[] | undefined,
  ): void {
    const results = this.#results
    const { job, result } = answer
    const { exchange, route } = job.plan
    const { ignored, omissions, concealer } = results.comparer!
    if (found === undefined) {
      results.unstableCount += 1
      omissions.note(`not replayable, because the status differs between the baselines: ${route}`)
      results.add(job, result, [])
      return
    }
    const [own, shared] = [answer, baseline].map((one) =>
      one.result.kind === 'answered' && !isRefusedAsExpected(one)
        ? failureOf(exchange, one.result.reply, one.site, concealer)
        : undefined,
    )
    if (own === undefined || own.difference.group !== shared?.difference.group) {
      if (hasSucceeded(job.plan)) results.coverage.addTested(route)
      results.add(job, result, found)
      return
    }
    // Only a rule that would help the unchanged version too can be what the replay lacks.
    const confirmed = adviceFor(baseline)
    // A read of changed data gives other values on both servers, which a rule must not follow.
    const advice = adviceFor(answer).filter(
      (one) => confirmed.includes(one) && !(own.isMissing && one.startsWith("--link='GET ")),
    )
    const { acceptsUnreplayable } = results
    // A 400 is too often the answer to a value that was not followed.
    const status = statusOf(result)
    const lacksLogin = isRefusal(status, job.plan) && status !== 400 && advice.length === 0
    const earlier = this.#earlierSessionOf(job, acceptsUnreplayable && lacksLogin)
    const isCreated = own.isMissing && this.#comparison!.isForCreated(job.plan)
    // With --accept-unreplayable, it is a difference with a place of its own, which a rule for missing rows does not cover.
    // Without that flag it has the exit code of a missing row, which existing command lines rely on.
    const isApart = isCreated && acceptsUnreplayable
    const isMissing = own.isMissing && !isApart
    const group = own.difference.group.replace(SHARED, isApart ? CREATED + SHARED : SHARED)
    if (isCreated && !isApart) results.unfollowedCount += 1
    const masking = maskingAdviceFor(job, earlier)
    results.advise(masking)
    // Many servers hide a private row behind 404.
    if (earlier !== undefined && (!isMissing || acceptsUnreplayable))
      results.addNotReplayable(earlier.label, true)
    else if (ignored.coversPlace(route, group)) {
      if (own.isMissing) results.coverage.addMissing(route, true)
      omissions.note(`ignored: ${route} ${group}`)
    } else if (isMissing && advice.length === 0) {
      results.coverage.addMissing(route, acceptsUnreplayable)
      results.missingCount += 1
      const reason = isCreated ? 'a generated name was not followed' : 'the snapshot lacks it'
      const cause = masking.length > 0 ? `the request is masked, or ${reason}` : reason
      const line = `not tested, because ${cause}: ${route} ${group}`
      if (acceptsUnreplayable) omissions.note(line)
      else omissions.add(line)
    } else {
      if (isCreated && job.step === undefined)
        advice.push('--correlate, since the servers generate other names than the recorded ones')
      results.add(job, result, [{ ...own.difference, group }, ...found], advice)
      return
    }
    results.add(job, result, found)
  }

  #earlierSessionOf({ plan, step }: Job, byAnyCookie = false): EarlierSession | undefined {
    const earlier =
      step?.credentials.earlier ?? (byAnyCookie ? step?.credentials.inherited : undefined)
    return earlier && !this.#logins.supplies(plan.exchange) ? earlier : undefined
  }
}

/** Whether it has refused the invalid credential that stands for one which the recorded server refused. */
function isRefusedAsExpected({ job, result }: Answer): boolean {
  return job.step?.credentials.isWithheld === true && /^4(?:01|03|19)$/.test(`${statusOf(result)}`)
}

function hasSucceeded({ exchange: { response } }: Plan): boolean {
  return response === undefined || response.status < 400
}

function statusOf(result: Result): number | undefined {
  return result.kind === 'answered' ? result.reply.status : undefined
}

/** No value of a field helps a request that lacks its session. */
function maskingAdviceFor(job: Job, earlier: EarlierSession | undefined): string[] {
  return /^(?:cookie|header) /.test(earlier?.label ?? '') ? [] : maskingAdvice(job)
}

function adviceFor({ job: { plan, step }, result, site }: Answer): string[] {
  const { request, response } = plan.exchange
  if (response === undefined || result.kind !== 'answered') return []
  const { reply } = result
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
