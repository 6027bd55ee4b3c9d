// `tsq replay`: publishes again what was recorded.

import path from 'node:path'

import { argument, defineVerb, repeated, UsageError } from '@tsq/daemon/command'

import { publishPorts } from '../record/options.ts'
import { chooser } from './choice.ts'
import { guardAgainst } from './target/guard.ts'
import { BEHIND_MS, DROP_AFTER_MS, LiveSource } from './source/live.ts'
import { openSource } from './source/open-source.ts'
import { replayOptions, type ReplayValues } from './options.ts'
import { type Answered, inOrder, type Publishes, together } from './source/ordered.ts'
import { nsqdsOf, reach } from './target/reach.ts'
import { Replayer } from './replayer.ts'
import { forecast, progress, report } from './report.ts'
import { StateFile } from './state-file.ts'
import { parseTarget, type Target } from './target/targets.ts'
import { loadTransform } from './transform.ts'
import type { TimePlanOptions } from './time-plan.ts'
import { ThreadWaiting, TimerWaiting } from './waiting.ts'

const PROGRAM = 'tsq replay'
const TOLD_EVERY_MS = 5_000

export const replay = defineVerb({
  options: replayOptions,
  args: {
    file: repeated(argument('recordings or captures, merged by time; - for standard input'), 0),
  },
  examples: ['monday.tsqrec --to=staging:4150 --speed=10', '--live --to=staging:4150'],
  notes: [
    'Each publish is scheduled relative to the start of the replay, so delays do not accumulate. While a target is down, publishes are retried; those that may have arrived before count as `maybe twice`. The exit code is 0 only if every publish was acknowledged.',
    'With `--state`, repeating the command resumes it. After a kill, the last second may be published twice.',
    '`--live` mirrors publishes to the local nsqd with a delay of three seconds. Publishes more than ten seconds late are dropped and counted, and publishes to the target itself are skipped.',
    'Publishing to an nsqd that the recording came from requires `--same-cluster`. To redeliver messages that a topic still has, use `tsq channel seek` instead.',
    'SIGINT waits for outstanding responses; a second SIGINT gives up on them after one second.',
  ],
  async run({ options: values, args: { file: words }, ignore }) {
    const problem = problemOf(values, words)
    if (problem !== undefined) throw new UsageError(problem)
    if (!values.isLive) ignore(['interface', 'bpf'], 'without --live')
    const live = values.isLive ? new LiveSource(PROGRAM, values) : undefined
    const open = (): Publishes => live?.publishes() ?? together(words.map(opener(values)))
    if (!values.isDryRun) return play(open, values, words, live)
    process.stdout.write(await forecast(open(), chooser(values), timesOf(values)))
    return true
  },
})

function problemOf(values: ReplayValues, words: readonly string[]): string | undefined {
  const { isLive, isDryRun, targets, lookupdHttpAddresses, state, rounds, speed } = values
  if (isLive && words.length > 0) return `--live takes no recording, but got ${words[0]}`
  if (!isLive && words.length === 0) {
    return 'give a recording or --live; to redeliver messages that a topic still has, use "tsq channel seek"'
  }
  if (isLive && (isDryRun || state !== '' || rounds > 1 || speed !== 1)) {
    return '--dry-run, --state, --loop and --speed cannot be used with --live'
  }
  const places = Number(targets.length > 0) + Number(lookupdHttpAddresses.length > 0)
  if (places === 0 && !isDryRun) {
    return 'missing target: give --to=host:port, or --lookupd-http-address=host:port'
  }
  return places > 1 ? 'give --to or --lookupd-http-address, not both' : undefined
}

function opener(values: ReplayValues): (file: string, source: number) => Publishes {
  return (file, source) =>
    inOrder(openSource(file, publishPorts(values)), {
      source,
      onOther: (record) => {
        if (record.kind === 'damage') say(`${file}: left out ${record.bytes} damaged bytes`)
      },
    })
}

async function play(
  open: () => Publishes,
  values: ReplayValues,
  files: readonly string[],
  live: LiveSource | undefined,
): Promise<boolean> {
  const { lookupdHttpAddresses: lookupds } = values
  const texts = lookupds.length > 0 ? await nsqdsOf(lookupds) : values.targets
  const targets = texts.map(parseTarget)
  await Promise.all(targets.map(({ address }) => reach(address)))
  const choose = await guarded(chooser(values), targets, values)
  const transform = values.transform === '' ? undefined : await loadTransform(values.transform)
  using state =
    values.state === ''
      ? undefined
      : new StateFile(values.state, identityOf(values, files, targets))
  const waiting = values.isPrecise ? new ThreadWaiting() : new TimerWaiting()
  const replayer = new Replayer({
    ...timesOf(values),
    targets,
    // The nsqds of one cluster share what is published to it.
    isMirrored: values.dealt === 'mirror' && lookupds.length === 0,
    maxConnections: values.maxConnections,
    giveUpAfterMs: values.giveUpAfterMs,
    delayDivisor: { keep: 1, scale: values.speed, now: Infinity }[values.deferred],
    dropAfterMs: values.dropAfterMs ?? (live === undefined ? Infinity : DROP_AFTER_MS),
    rounds: values.rounds,
    transform,
    topicFor: choose,
    behindMs: live === undefined ? undefined : BEHIND_MS,
    waiting,
    state,
  })
  const release = onSignals(replayer, live)
  const isTimed = values.speed !== Infinity
  const timer = setInterval(() => say(progress(replayer.account, isTimed)), TOLD_EVERY_MS)
  try {
    await replayer.run(open)
  } finally {
    clearInterval(timer)
    release()
    await waiting.close()
  }
  process.stdout.write(report(replayer.account, isTimed))
  const { due, acked } = replayer.account.total
  return due === acked
}

/** The first signal ends it in order, the second one at once. Returns what takes that back. */
function onSignals(replayer: Replayer, live: LiveSource | undefined): () => void {
  let count = 0
  const onSignal = (): void => {
    count += 1
    if (count > 1) replayer.giveUp()
    else if (live === undefined) {
      say('waits for the answers to what was sent; once more ends it')
      replayer.stop()
    } else {
      say('captures no more, and publishes the rest; once more ends it')
      live.end()
    }
  }
  const signals = ['SIGINT', 'SIGTERM'] as const
  for (const signal of signals) process.on(signal, onSignal)
  return () => {
    for (const signal of signals) process.removeListener(signal, onSignal)
  }
}

type Choose = (answered: Answered) => string | undefined

/** Keeps a replay from publishing to an nsqd what that nsqd has already. */
async function guarded(
  choose: Choose,
  targets: readonly Target[],
  { isSameCluster, isLive }: ReplayValues,
): Promise<Choose> {
  if (isSameCluster) return choose
  const guard = await guardAgainst(targets.map(({ address }) => address))
  let isTold = false
  return (answered) => {
    const problem = guard(answered.publish.connection)
    if (problem === undefined) return choose(answered)
    if (!isLive) throw new Error(problem)
    // Others may publish to a target as well.
    if (!isTold) say(`leaves out what is published there: ${problem}`)
    isTold = true
    return undefined
  }
}

function timesOf({ speed, maxGapMs, rate }: ReplayValues): TimePlanOptions {
  return {
    speed,
    maxGapMs: maxGapMs === 0 ? Infinity : maxGapMs,
    maxPublishes: rate.publishes,
    maxBytes: rate.bytes,
  }
}

/** Everything by which one replay publishes other things than another, or elsewhere. */
function identityOf(
  values: ReplayValues,
  files: readonly string[],
  targets: readonly Target[],
): string {
  const { dealt, topics, excluded, renamed, renamedBy, sample, filter } = values
  const { included, transform, skipMs, lengthMs } = values
  const names = [topics, excluded, renamed, renamedBy]
  const choice = [dealt, ...names, sample, filter, included, transform, skipMs, lengthMs]
  return JSON.stringify({ files: files.map((file) => path.resolve(file)), targets, choice })
}

function say(text: string): void {
  process.stderr.write(`${PROGRAM}: ${text}\n`)
}
