// `--baseline`: compares each target's response with the baseline's.
// companions/traffic/design.md#comparing-with-a-baseline has the rules.
//
// The baseline's exchange takes the place of the recorded one, both for the comparer and for a
// correlator that pairs the baseline's generated values with the target's. Another run of the
// unchanged version is compared with it in the same way, and shows what is noise. That run is the
// second baseline, or else the recording.

import { fieldsOf, type Message } from '../../fields/editor.ts'
import { MASK } from '../../fields/redaction.ts'
import { decodedBody } from '../../http/content.ts'
import {
  type Exchange,
  headerOf,
  hostOf,
  type HttpRequest,
  type HttpResponse,
  MASKED_BODY,
} from '../../http/exchange.ts'
import { type CompareOptions, Comparer } from '../compare/comparer.ts'
import type { Difference } from '../compare/difference.ts'
import type { Site } from '../compare/origins.ts'
import { Correlator, type Pairing } from '../correlate/correlator.ts'
import { CorrelationTally } from '../correlate/tally.ts'
import type { Plan } from '../http/planner.ts'
import type { Results } from '../http/results.ts'
import type { Reply } from '../send/reply.ts'
import type { Job, Result } from '../send/sender.ts'
import { Creations } from './creations.ts'
import { renewedSignatures, withSignatures } from './signatures.ts'
import { hasClaims, tokenDifferences, tokensIn } from './tokens.ts'

const RECORDING = 'recording'
const NOT_SHOWN = '(not shown, because the recorded body is masked)'
/** Added to what is measured, for a time that a server sets after its response. */
const MIN_SLACK_MS = 5_000

/** What one server has made of a request. */
export interface Answer {
  readonly job: Job
  readonly result: Result
  readonly site: Site
}

export class BaselineComparison {
  readonly #results: Results
  /** For the other run. It ignores nothing, and its omissions do not count. */
  readonly #comparer: Comparer
  /** By the server that is compared with the baseline. */
  readonly #correlators = new Map<string, Correlator>()
  readonly #requests = new WeakMap<Plan, HttpRequest>()
  readonly #creations = new Creations()
  /** The longest that the servers' answers to one request, or their clocks, have been apart. */
  #apartMs = 0
  readonly #comparesBodies: boolean

  constructor(results: Results, { comparedHeaders, comparedBodies, baseline }: CompareOptions) {
    this.#results = results
    this.#comparesBodies = comparedBodies !== 'none'
    this.#comparer = new Comparer(
      { comparedHeaders, comparedBodies, baseline, ignoredPaths: [] },
      results.comparer!.concealer,
    )
  }

  /** Begins a round of `--loop`. */
  restart(): void {
    this.#correlators.clear()
  }

  /** @param request with the baseline's values */
  noteRequest(plan: Plan, request: HttpRequest): void {
    this.#requests.set(plan, request)
  }

  /** Whether a request asks for something that an earlier one has created. */
  isForCreated(plan: Plan): boolean {
    const { request } = plan.exchange
    return this.#creations.isAskedFor(request, this.#requests.get(plan) ?? request)
  }

  /** Returns the differences of each target that are not noise, or undefined if the baselines leave nothing to compare with. */
  compare(
    plan: Plan,
    baselines: readonly Answer[],
    targets: readonly Answer[],
  ): (Difference[] | undefined)[] {
    const [comparer, noise] = [this.#results.comparer!, this.#results.noise!]
    const [first, second] = baselines as [Answer, Answer?]
    const { exchange, route } = plan
    const { response: recorded } = exchange
    comparer.concealer.learn(exchange)
    if (first.result.kind !== 'answered') return targets.map(() => [])
    const { reply } = first.result
    const request = this.#requests.get(plan) ?? exchange.request
    const own = { ...exchange, request, response: responseOf(reply) }
    const fields = fieldsOf(reply)
    const given = tokensIn(fields, this.#comparesBodies, comparer)
    // The recording's tokens may be masked, so only a second baseline shows which claims vary.
    const tokens = second === undefined ? [] : given
    if (second === undefined && given.some(hasClaims))
      comparer.omissions.note('claims of JSON Web Tokens not compared without --second-baseline')
    const compare = (
      by: Comparer,
      server: string,
      result: Result,
      site: Site,
      stable?: ReadonlyMap<string, string>,
      varying: readonly Difference[] = [],
    ): Difference[] => {
      const correlator = this.#correlatorOf(server)
      const step = correlator?.plan({ ...plan, exchange: own })
      const answer = replyIn(result)
      const renewed =
        stable && answer?.status === reply.status
          ? renewedSignatures(
              fields,
              answer,
              MIN_SLACK_MS + Math.max(this.#apartMs, apartMs(reply, answer)),
            )
          : new Map<string, string>()
      const fixed =
        renewed.size === 0 ? stable : new Map([...stable!].filter(([place]) => !renewed.has(place)))
      const correlated = step && correlator!.finish(step, answer, fixed)
      const pair =
        renewed.size === 0
          ? correlated
          : (): Pairing =>
              withSignatures(correlated?.() ?? { expected: own.response, doubts: [] }, renewed)
      const hosts = [...site.hosts, ...first.site.hosts]
      const both = { ...site, hosts, baseline: first.site }
      const found = by.compare(own, route, result, both, pair)
      if (result.kind !== 'answered' || result.reply.status !== reply.status) return found
      return [
        ...tokenDifferences(tokens, result.reply, { route, site: both, varying }, by),
        ...found,
      ]
    }
    const otherResult = second?.result ?? resultOf(recorded)
    const other = replyIn(otherResult)
    const otherSite = second?.site ?? { hosts: [hostOf(exchange.request)], prefix: '' }
    const otherRun = compare(
      this.#comparer,
      second?.job.target ?? RECORDING,
      otherResult,
      otherSite,
    )
    noise.learn(route, otherRun)
    if (plan.isWriting && recorded?.status === reply.status)
      this.#creations.learn(recorded, reply, second && other)
    const stable = second && other && stableValues(other, plan)
    const texts = {
      inBaseline: searchIn(reply),
      inOtherRun: searchIn(other),
      inRecording: searchIn(recorded),
    }
    return targets.map(({ job, result, site }) => {
      const found = compare(comparer, job.target, result, site, stable, otherRun)
      const status = replyIn(result)?.status
      if (this.#results.acceptsUnreplayable && second && other && other.status !== reply.status) {
        if (status === reply.status || status === other.status) return undefined
      }
      // The baseline's own failure says nothing about a target that agrees with the other run.
      const isFlaky = second !== undefined || reply.status >= 500 || reply.status === 429
      if (status !== undefined && status !== reply.status && status === other?.status && isFlaky) {
        if (found.length > 0)
          comparer.omissions.add(
            `not compared, because the baseline's status varies: ${route} ${found[0]!.group}`,
          )
        return []
      }
      for (const one of [replyIn(result), second && other])
        if (one) this.#apartMs = Math.max(this.#apartMs, apartMs(reply, one))
      const left = noise.subtract(route, found, otherRun, {
        ...texts,
        slackMs: MIN_SLACK_MS + this.#apartMs,
        nowMs: Date.parse(headerOf(reply.headers, 'date') ?? '') || Date.now(),
        ageMs: second ? 0 : Date.now() - exchange.request.beganAt / 1_000,
      })
      return isBodySecret(exchange) ? left.map(withoutBody) : left
    })
  }

  #correlatorOf(server: string): Correlator | undefined {
    const links = this.#results.correlation?.links.map(({ text }) => text)
    if (links !== undefined && !this.#correlators.has(server))
      this.#correlators.set(server, new Correlator(new CorrelationTally(links), undefined, true))
    return this.#correlators.get(server)
  }
}

/**
 * The second baseline's values by place. Both baselines give a new row the same sequential id, which the target need not,
 * so for a write the recording must agree too.
 */
function stableValues(second: Reply, { exchange, isWriting }: Plan): Map<string, string> {
  const values = new Map(fieldsOf(second).map(({ place, value }) => [place, value]))
  if (!isWriting) return values
  const recorded = exchange.response === undefined ? [] : fieldsOf(exchange.response)
  const agreed = recorded.filter(({ place, value }) => values.get(place) === value)
  return new Map(agreed.map(({ place, value }) => [place, value]))
}

function apartMs(one: Reply, other: Reply): number {
  const [date, otherDate] = [one, other].map(({ headers }) =>
    Date.parse(headerOf(headers, 'date') ?? ''),
  ) as [number, number]
  const slowestMs = Math.max(one.latencyUs, other.latencyUs) / 1_000
  return Math.max(slowestMs, Math.abs(date - otherDate) || 0)
}

function replyIn(result: Result): Reply | undefined {
  return result.kind === 'answered' ? result.reply : undefined
}

function responseOf({ status, headers, body, isWhole }: Reply): HttpResponse {
  const flaw = isWhole ? undefined : 'truncated'
  const rest = { version: '1.1', reason: '', beganAt: 0, endedAt: 0, trailers: [], masked: [] }
  return { ...rest, status, headers, body, bodyBytes: body.length, flaw }
}

function resultOf(response: HttpResponse | undefined): Result {
  if (response === undefined) return { kind: 'dropped' }
  const { status, headers, body, flaw } = response
  const reply = { status, headers, body, isWhole: flaw === undefined, latencyUs: 0 }
  return { kind: 'answered', reply }
}

/** Returns a function that tells whether the message has a text anywhere. */
function searchIn(message: Message | undefined): (text: string) => boolean {
  let all: string | undefined
  return (text) => {
    if (message === undefined) return false
    const headers = (): string[] =>
      message.headers.flatMap(([name, value]) => (/^date$/i.test(name) ? [] : [value]))
    all ??= `${headers().join('\n')}\n${decodedBody(message)?.toString() ?? ''}`
    return all.includes(text)
  }
}

/** Whether the recording masks something in the body whose place the report cannot find. */
function isBodySecret({ response }: Exchange): boolean {
  if (response?.masked.includes(MASKED_BODY) !== true) return false
  const type = headerOf(response.headers, 'content-type') ?? ''
  return response.body.toString('latin1', 0, 4) === MASK || !/json|html/i.test(type)
}

function withoutBody(one: Difference): Difference {
  if (/^(?:status|header|no response)\b/.test(one.group) && !one.group.includes(' > ')) return one
  return { ...one, recorded: NOT_SHOWN, replayed: NOT_SHOWN, cause: undefined }
}
