// `tsq replay` for HTTP traffic.

import { open, stat } from 'node:fs/promises'

import { loadClientTls } from '@tsq/daemon'
import { currentIo, painterFor, UsageError } from '@tsq/daemon/command'

import { onSignals } from '../../pipeline/signals.ts'
import { Comparer } from '../compare/comparer.ts'
import { dropAfterMsOf, LIVE_DELAY_MS, type ReplayValues } from '../options.ts'
import { PROGRESS_EVERY_MS, plannedTime } from '../report.ts'
import { ThreadSleeper, TimerSleeper } from '../sleeper.ts'
import { HttpInput, REPLAY_HEADER } from './input.ts'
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
  readonly planner: Planner
  readonly input: HttpInput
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
  const planner = new Planner(values, targets)
  await refuseOverwriting(values.html, files)
  const guard = values.isSameCluster ? undefined : await HttpGuard.of(targets)
  await using input = new HttpInput(values, files, guard, warn)
  const replay = { values, targets, planner, input, warn }
  return await (values.isDryRun ? dryRun(replay) : play(replay))
}

async function dryRun({ values, targets, planner, input }: Replay): Promise<boolean> {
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
      for (const plan of batch.flatMap((exchange) => planner.plan(exchange) ?? [])) {
        endMs = Math.max(endMs, plan.dueMs)
        for (const target of targets.length > 0 ? plan.targets : ['']) results.addPlan(plan, target)
      }
    }
    totalMs += endMs
    if (isInterrupted) break
  }
  currentIo().stdout.write(httpForecast(planner, results, plannedTime(values.speed, totalMs)))
  return (await input.report(planner.counts)) && !(values.isStrict && planner.counts.unsendable > 0)
}

/** Reads the files once before anything is sent, which also lets the guard see all of them. */
async function announce({ values, targets, input, warn }: Replay): Promise<void> {
  const to = [...new Set(targets.map(({ address }) => address))].join(', ')
  if (!input.canReread) {
    warn(`sending requests to ${to}, writing ones too; they cannot be counted in advance`)
    return
  }
  const planner = new Planner(values, targets)
  for await (const batch of input.openBeforeMiddleware())
    for (const exchange of batch) planner.plan(exchange)
  const { rounds, middleware } = values
  const caveat = middleware === '' ? '' : ', unless --middleware changes that'
  warn(`sending to ${to}: ${requestsLine(planner.counts, rounds)}${caveat}`)
  if (middleware === '') for (const line of changeLines(planner.counts, rounds)) warn(line)
}

async function play(replay: Replay): Promise<boolean> {
  const { values, targets, planner, input, warn } = replay
  const { isLive, isCompared, order, rootCaFile } = values
  const trust = loadClientTls({ rootCa: { flag: 'tls-root-ca-file', file: rootCaFile } })
  await announce(replay)
  await Promise.all(targets.map(reachHttp))
  // The report quotes recorded responses, so it is as private as a recording.
  await using html = values.html === '' ? undefined : await open(values.html, 'w', 0o600)
  const results = new Results(targets.length > 1, isCompared ? new Comparer(values) : undefined)
  const sleeper = values.isPrecise ? new ThreadSleeper() : new TimerSleeper()
  let fatal: string | undefined
  const replayer = new HttpReplayer({
    targets,
    planner,
    results,
    sleeper,
    rounds: values.rounds,
    isCausal: order === 'auto' ? isCompared : order === 'causal',
    liveDelayMs: isLive ? LIVE_DELAY_MS : undefined,
    maxConnections: values.maxConnections,
    timeoutMs: values.timeoutMs,
    giveUpAfterMs: values.giveUpAfterMs,
    dropAfterMs: dropAfterMsOf(values),
    keptBytes: isCompared ? values.maxBodyBytes : undefined,
    tls: { ...trust, rejectUnauthorized: !values.isInsecure },
    onFatal: (reason) => {
      fatal ??= reason
      input.abort()
    },
  })
  using _ = onSignals((count) => {
    if (count === 1 && isLive) {
      warn('stopping the capture and sending the rest; press Ctrl-C again to quit')
      input.stop()
      return
    }
    if (count === 1) warn('waiting for outstanding responses; press Ctrl-C again to quit')
    if (count === 1) replayer.stop()
    else replayer.giveUp()
    input.abort()
  })
  const outcome = { planner, results, isTimed: values.speed !== Infinity }
  const timer = setInterval(() => warn(httpProgress(outcome, replayer.open)), PROGRESS_EVERY_MS)
  try {
    await replayer.run(() => input.open())
  } finally {
    clearInterval(timer)
    await sleeper.close()
    // Also after an error: the user must know what the targets have already.
    if (planner.counts.recorded > 0) currentIo().stdout.write(httpReport(outcome, painterFor()))
    await html?.writeFile(httpReportHtml(outcome))
  }
  if (fatal !== undefined) throw new Error(fatal)
  const isInputGood = await input.report(planner.counts)
  const { total, counts, comparer } = results
  if (comparer?.compared === 0) throw new Error('--compare found no recorded response to compare')
  const isExact = counts.dropped + planner.counts.unsendable === 0
  const isDone = !replayer.isStopped && total.failed + total.differing === 0
  return isInputGood && isDone && (isExact || !values.isStrict)
}

/** `--html` is a switch in `tsq sniff`, so here it easily takes the next word. */
async function refuseOverwriting(html: string, files: readonly string[]): Promise<void> {
  if (html === '' || /\.html?$/i.test(html)) return
  const existing = await stat(html).catch(() => undefined)
  if (files.includes(html) || (existing?.isFile() === true && existing.size > 0))
    throw new UsageError(`--html would overwrite ${html}; give a name such as report.html`)
}
