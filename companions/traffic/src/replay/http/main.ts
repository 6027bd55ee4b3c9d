// `tsq replay` for HTTP traffic.

import { open, stat } from 'node:fs/promises'

import { loadClientTls } from '@tsq/daemon'
import { currentIo, painterFor, UsageError } from '@tsq/daemon/command'

import { onSignals } from '../../pipeline/signals.ts'
import { counted, whole } from '../../show/units.ts'
import { Noise } from '../baseline/noise.ts'
import { Comparer } from '../compare/comparer.ts'
import { Concealer } from '../compare/concealer.ts'
import { CorrelationTally } from '../correlate/tally.ts'
import { dropAfterMsOf, LIVE_DELAY_MS, type ReplayValues } from '../options.ts'
import { plannedTime, WOULD_FAIL } from '../report.ts'
import { ReplayRun } from '../run.ts'
import { HttpInput, REPLAY_HEADER } from './input.ts'
import { DEFAULT_TIMEOUT_MS } from './options.ts'
import { Planner } from './planner.ts'
import { HttpReplayer } from './replayer.ts'
import {
  changeLines,
  httpForecast,
  httpProgress,
  httpReport,
  httpReportHtml,
  requestsLine,
} from './report.ts'
import { Results } from './results.ts'
import { HttpGuard, type HttpTarget, parseHttpTarget, reachHttp } from './targets.ts'

interface Replay {
  readonly values: ReplayValues
  readonly targets: readonly HttpTarget[]
  readonly baselines: readonly HttpTarget[]
  readonly planner: Planner
  readonly input: HttpInput
  readonly files: readonly string[]
  readonly warn: (text: string) => void
}

/** Returns false if the command must fail. */
export async function replayHttp(
  given: ReplayValues,
  files: readonly string[],
  warn: (text: string) => void,
): Promise<boolean> {
  const mark = given.isLive ? [`${REPLAY_HEADER}: 1`] : []
  const values = { ...given, setHeaders: [...given.setHeaders, ...mark] }
  const targets = values.targets.map(parseHttpTarget)
  const baselines = [values.baseline, values.secondBaseline].filter(Boolean).map(parseHttpTarget)
  for (const [i, own] of baselines.entries()) {
    if (![...targets, ...baselines.slice(0, i)].some(({ address }) => address === own.address))
      continue
    const flags = i === 0 ? ['--baseline', '--to'] : ['--second-baseline', '--to and --baseline']
    throw new UsageError(
      `${flags[0]} must be another server than ${flags[1]}, which would get each request twice`,
    )
  }
  const planner = new Planner(values, targets)
  await refuseOverwriting(values.html, files)
  const guard = values.isSameCluster ? undefined : await HttpGuard.of(targets.concat(baselines))
  await using input = new HttpInput(values, files, guard, warn)
  const replay = { values, targets, baselines, planner, input, files, warn }
  return await (values.isDryRun ? dryRun(replay) : play(replay))
}

async function dryRun({ values, targets, planner, input, warn }: Replay): Promise<boolean> {
  let isInterrupted = false
  using _ = onSignals(() => {
    isInterrupted = true
    input.abort()
  })
  const results = new Results(targets.length > 1)
  let totalMs = 0
  for (let round = 0; round < values.rounds; round++) {
    let endMs = 0
    planner.restart()
    for await (const batch of input.open()) {
      for (const exchange of batch) {
        const plan = planner.plan(exchange)
        if (values.feedsResponses) input.feedBack(exchange)
        if (plan === undefined) continue
        endMs = Math.max(endMs, plan.dueMs)
        for (const target of targets.length > 0 ? plan.targets : ['']) results.addPlan(plan, target)
      }
    }
    await input.middleware?.endFeedback()
    totalMs += endMs
    if (isInterrupted) break
  }
  currentIo().stdout.write(httpForecast(planner, results, plannedTime(values.speed, totalMs)))
  const { recorded, requests, answered, unsendable } = planner.counts
  const refusal = answered === 0 && requests > 0 ? withoutResponses(values) : undefined
  if (refusal !== undefined) warn(WOULD_FAIL + refusal)
  const isRefused = values.isStrict && !values.acceptsUnreplayable && unsendable > 0
  return (await input.report(recorded, requests)) && !isRefused
}

/** Why traffic without responses cannot be replayed with these flags, if so. */
function withoutResponses({ isCompared, isCorrelated }: ReplayValues): string | undefined {
  const advice = 'goreplay records them only with --input-raw-track-response'
  if (isCompared) return `--compare found no recorded response to compare; ${advice}`
  return isCorrelated ? `--correlate found no recorded response to follow; ${advice}` : undefined
}

/** Reads the files once before anything is sent, so that every refusal comes before the first request. */
async function announce(replay: Replay, comparer: Comparer | undefined): Promise<void> {
  const { values, targets, input, warn } = replay
  const to = [...new Set(targets.concat(replay.baselines).map(({ address }) => address))].join(', ')
  if (!input.canReread) {
    warn(`sending requests to ${to}, writing ones too; they cannot be counted in advance`)
    return
  }
  const planner = new Planner(values, targets, { onlyCounts: true })
  for await (const batch of input.openBeforeMiddleware()) {
    for (const exchange of batch) {
      planner.plan(exchange)
      comparer?.concealer.learn(exchange)
      replay.planner.supplied.logins.learn(exchange)
    }
  }
  const { rounds, middleware } = values
  const { counts } = planner
  const refusal =
    counts.answered === 0 && counts.requests > 0 ? withoutResponses(values) : undefined
  if (refusal !== undefined && !(await middlewareAddsResponses(replay))) throw new Error(refusal)
  const caveat = middleware === '' ? '' : ', unless --middleware changes that'
  warn(`sending to ${to}: ${requestsLine(counts, rounds)}${caveat}`)
  if (middleware === '') for (const line of changeLines(counts, rounds)) warn(line)
}

async function middlewareAddsResponses({ values, files }: Replay): Promise<boolean> {
  if (values.middleware === '') return false
  await using input = new HttpInput(values, files, undefined, () => {})
  for await (const batch of input.open()) {
    if (batch.some(({ response }) => response !== undefined)) return true
    if (values.feedsResponses) for (const exchange of batch) input.feedBack(exchange)
  }
  return false
}

async function play(replay: Replay): Promise<boolean> {
  const { values, targets, baselines, planner, input, warn } = replay
  const { isLive, isCompared, isCorrelated, feedsResponses, order, rootCaFile } = values
  const trust = loadClientTls({ rootCa: { flag: 'tls-root-ca-file', file: rootCaFile } })
  const tls = { ...trust, rejectUnauthorized: !values.isInsecure }
  const concealer = new Concealer(planner.supplied.secrets)
  const comparer = isCompared ? new Comparer(values, concealer) : undefined
  await announce(replay, comparer)
  // With any other --host, the name on the certificate depends on the request.
  const hasOwnName = values.host === 'target' && values.headerRules.length === 0
  await Promise.all(
    targets.concat(baselines).map((target) => reachHttp(target, hasOwnName ? tls : undefined)),
  )
  // The report quotes recorded responses, so it is as private as a recording.
  await using html = values.html === '' ? undefined : await open(values.html, 'w', 0o600)
  const results = new Results(
    targets.length > 1,
    comparer,
    isCorrelated ? new CorrelationTally(values.links) : undefined,
    baselines.length > 0 ? new Noise(baselines.length > 1) : undefined,
    values.acceptsUnreplayable,
  )
  await using run = new ReplayRun(values, input, warn)
  const replayer = new HttpReplayer({
    targets,
    baselines,
    comparison: values,
    planner,
    results,
    sleeper: run.sleeper,
    rounds: values.rounds,
    speed: values.speed,
    isCausal: order === 'auto' ? isCompared : order === 'causal',
    isSerial: order === 'auto' && baselines.length > 0 && !isLive,
    liveDelayMs: isLive ? LIVE_DELAY_MS : undefined,
    maxConnections: values.maxConnections,
    timeoutMs: values.timeoutMs,
    extendsTimeout: values.timeoutMs === DEFAULT_TIMEOUT_MS,
    giveUpAfterMs: values.giveUpAfterMs,
    dropAfterMs: dropAfterMsOf(values),
    keptBytes: isCompared || isCorrelated || feedsResponses ? values.maxBodyBytes : undefined,
    tls,
    feedBack: feedsResponses ? input.feedBack : undefined,
    afterRound: () => input.middleware?.endFeedback(),
    onFatal: run.onFatal,
  })
  const outcome = { planner, results, isTimed: values.speed !== Infinity }
  try {
    await run.play({
      replayer,
      run: () => replayer.run(() => input.open()),
      progress: () => httpProgress(outcome, replayer.open),
      report: () => (planner.counts.recorded > 0 ? httpReport(outcome, painterFor()) : ''),
    })
  } finally {
    await html?.writeFile(httpReportHtml(outcome))
  }
  const isInputGood = await input.report(planner.counts.recorded, planner.counts.requests)
  const { total, counts } = results
  if (comparer?.compared === 0 && results.baselineFailures > 0) return false
  if (comparer?.compared === 0) throw new Error('--compare found no recorded response to compare')
  const skipped = isCompared ? results.notReplayableCount : 0
  if (comparer?.compared === skipped + results.missingCount)
    throw new Error(
      results.notReplayable.size > 0
        ? 'no request was replayable; record the logins too, or give a test login with --credentials or --set-header'
        : 'no request was replayable; check the URLs of the servers and their data',
    )
  const unverified = isCompared ? results.uncertainCount + results.baselineFailures : 0
  const omitted = comparer?.omissions.count ?? 0
  const { unsendable } = planner.counts
  const { acceptsUnreplayable } = values
  const uncompared = omitted + (acceptsUnreplayable ? 0 : skipped)
  const isExact = counts.dropped + uncompared + (acceptsUnreplayable ? 0 : unsendable) === 0
  if (values.isStrict && uncompared > 0) {
    warn('--strict: not everything was compared; see the summary')
    if (baselines.length > 0 && !acceptsUnreplayable && results.unreplayableCount > 0)
      warn(
        'try --accept-unreplayable, which passes a minority of requests that no version could answer',
      )
  }
  if (results.unfollowedCount > 0)
    warn(
      `${counted(results.unfollowedCount, 'request')} for what the recording created got no answer to compare, so a regression there would pass; follow the generated names with --correlate or --link, and add --accept-unreplayable to fail on such requests`,
    )
  const problem = results.coverage.problem ?? majorityProblem(results, unsendable)
  if (problem !== undefined) warn(problem)
  const isDone = !replayer.isStopped && total.failed + total.differing + unverified === 0
  return isInputGood && isDone && problem === undefined && (isExact || !values.isStrict)
}

/** Why a run with `--accept-unreplayable` has tested too little, if so. */
function majorityProblem(results: Results, unsendable: number): string | undefined {
  const [untested, all] = [
    results.unreplayableCount + unsendable,
    results.total.requests + unsendable,
  ]
  if (!results.acceptsUnreplayable || 2 * untested <= all) return undefined
  return `${whole(untested)} of ${whole(all)} requests were not replayable; record the logins too, use a newer snapshot, or leave requests out with --filter`
}

/** `--html` is a switch in `tsq sniff`, so here it easily takes the next word. */
async function refuseOverwriting(html: string, files: readonly string[]): Promise<void> {
  if (html === '' || /\.html?$/i.test(html)) return
  const existing = await stat(html).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return undefined
    throw error
  })
  if (files.includes(html) || (existing?.isFile() === true && existing.size > 0))
    throw new UsageError(`--html would overwrite ${html}; give a name such as report.html`)
}
