// `tsq replay`: republishes recorded traffic.

import path from 'node:path'

import { defineOptions, type Option } from '@tsq/daemon'
import { argument, defineVerb, repeated, UsageError, type Verb } from '@tsq/daemon/command'

import { ignoreOtherSources } from '../pipeline/options.ts'
import { safely, withSafeErrors } from '../show/safe-text.ts'
import { topicSelector } from './selection.ts'
import { ReplayInput } from './input.ts'
import { replayOptions, type ReplayValues } from './options.ts'
import { Replayer } from './replayer.ts'
import { forecast, progress, report } from './report.ts'
import { Source } from './source/source.ts'
import { StateFile } from './state-file.ts'
import { Guard } from './target/guard.ts'
import { type ClientOptions, nsqdsOf, reach } from './target/reach.ts'
import { parseTarget, type Target } from './target/targets.ts'
import type { ScheduleOptions } from './schedule.ts'
import { loadTransform } from './transform.ts'
import { ThreadSleeper, TimerSleeper } from './sleeper.ts'

const PROGRESS_EVERY_MS = 5_000
/** Packets arrive up to a second late, and publishes wait up to a second in a block. */
const LIVE_DELAY_MS = 3_000
const LIVE_DROP_AFTER_MS = 10_000

/** The parser of `--producer-opt`. It belongs to NSQ's tools, which this package does not import. */
export interface ClientFlags<Given> {
  readonly clientOptions: (spec: { readonly flag: string; readonly doc: string }) => Option<Given>
  readonly connectionOptionsOf: (given: Given) => ClientOptions
}

interface Replay {
  readonly values: ReplayValues
  readonly files: readonly string[]
  readonly client: ClientOptions
  readonly input: ReplayInput
  readonly warn: (text: string) => void
}

export function defineReplay<Given>(flags: ClientFlags<Given>): Verb {
  const producerOpt = flags.clientOptions({
    flag: 'producer-opt',
    doc: 'client option for the targets as key,value, such as tls_v1 or auth_secret,SECRET',
  })
  return defineVerb({
    options: defineOptions({ ...replayOptions, producerOpt }),
    args: {
      file: repeated(argument('recordings or captures, merged by time; - for standard input'), 0),
    },
    examples: [
      'monday.tsqrec --to=staging:4150 --speed=10',
      '--live --to=staging:4150 --sample=10% --sample-key=body.json.user',
      `monday.tsqrec --to=staging:4150 --middleware='python3 scrub.py'`,
    ],
    notes: [
      'Each publish is scheduled relative to the start of the replay, so delays do not accumulate. While a target is down, publishes are retried; those that may have arrived before count as `maybe twice`. The exit code is 0 only if every publish was acknowledged and, with `--strict`, the [input is complete](../../guides/traffic/capturing.md).',
      'With `--state`, repeating the command resumes it. After a kill, the last second may be published twice.',
      '`--live` mirrors publishes to the local nsqd with a delay of three seconds. Publishes more than ten seconds late are dropped and counted, and publishes to the target itself are skipped.',
      'Publishing to an nsqd that the recording came from requires `--same-cluster`. To redeliver messages that a topic still has, use `tsq channel seek` instead.',
      "`--producer-opt` takes the same options as in NSQ's tools, except that `client_id` is ignored.",
      'SIGINT waits for outstanding responses; a second SIGINT gives up on them after one second.',
    ],
    run({ options: values, args: { file: files }, ignore, warn }) {
      const problem = problemOf(values, files)
      if (problem !== undefined) throw new UsageError(problem)
      ignoreOtherSources(files, values.proxy, ignore)
      const client = flags.connectionOptionsOf(values.producerOpt)
      return withSafeErrors(async () => {
        await using input = new ReplayInput(values, files, safely(warn))
        const replay = { values, files, client, input, warn: safely(warn) }
        return await (values.isDryRun ? dryRun(replay) : play(replay))
      })
    },
  })
}

function problemOf(values: ReplayValues, words: readonly string[]): string | undefined {
  const { isLive, isDryRun, targets, lookupdHttpAddresses, state, rounds, speed } = values
  if (isLive && words.length > 0) return `--live takes no recording, but got ${words[0]}`
  if (!isLive && words.length === 0) {
    return 'give a recording or --live; to redeliver messages that a topic still has, use "tsq channel seek"'
  }
  if (isLive && (isDryRun || state !== '' || rounds > 1 || speed !== 1)) {
    return '--dry-run, --state, --loop and --speed cannot be used with --live'
  }
  if (rounds > 1 && words.includes('-')) return '--loop cannot be used with standard input'
  if (values.sampleKey !== '' && values.sample === 1)
    return '--sample-key needs a --sample below 100%'
  if (values.middleware !== '' && state !== '') {
    return '--state cannot be used with --middleware, whose output may differ between runs'
  }
  const targetKinds = Number(targets.length > 0) + Number(lookupdHttpAddresses.length > 0)
  if (targetKinds === 0 && !isDryRun) {
    return 'missing target: give --to=host:port, or --lookupd-http-address=host:port'
  }
  return targetKinds > 1 ? 'give --to or --lookupd-http-address, not both' : undefined
}

async function dryRun({ values, input }: Replay): Promise<boolean> {
  // Without a handler, Ctrl-C would leave the middleware running.
  using _ = onSignals(() => input.abort())
  const result = await forecast(
    input.open(),
    topicSelector(values),
    scheduleOptionsOf(values),
    input.sampler,
  )
  process.stdout.write(result.text)
  return input.report(result.recorded, result.messages)
}

async function play({ values, files, client, input, warn }: Replay): Promise<boolean> {
  const { lookupdHttpAddresses: lookupds, isLive } = values
  const texts = lookupds.length > 0 ? await nsqdsOf(lookupds) : values.targets
  const targets = texts.map(parseTarget)
  await Promise.all(targets.map(({ address }) => reach(address, client)))
  const guard = values.isSameCluster ? undefined : new Guard(targets.map(({ address }) => address))
  const transform = values.transform === '' ? undefined : await loadTransform(values.transform)
  using state = values.state === '' ? undefined : await openState(values, files, targets)
  if (state?.isOld === true) input.useOldNumbering()
  const sleeper = values.isPrecise ? new ThreadSleeper() : new TimerSleeper()
  let fatal: string | undefined
  const replayer = new Replayer({
    ...scheduleOptionsOf(values),
    targets,
    client,
    // Each publish goes to only one nsqd of a cluster.
    isMirrored: values.dealt === 'mirror' && lookupds.length === 0,
    maxConnections: values.maxConnections,
    giveUpAfterMs: values.giveUpAfterMs,
    delayDivisor: { keep: 1, scale: values.speed, now: Infinity }[values.deferred],
    dropAfterMs: values.dropAfterMs ?? (isLive ? LIVE_DROP_AFTER_MS : Infinity),
    rounds: values.rounds,
    transform,
    sampler: input.sampler,
    topicFor: topicSelector(values),
    liveDelayMs: isLive ? LIVE_DELAY_MS : undefined,
    sleeper,
    state,
    onFatal: (reason) => {
      fatal ??= reason
      input.abort()
    },
  })
  using _ = onSignals((count) => {
    if (count === 1 && isLive) {
      warn('stopping the capture and publishing the rest; press Ctrl-C again to quit')
      input.stop()
      return
    }
    if (count === 1) warn('waiting for outstanding responses; press Ctrl-C again to quit')
    if (count === 1) replayer.stop()
    else replayer.giveUp()
    input.abort()
  })
  const { account } = replayer
  const isTimed = values.speed !== Infinity
  const timer = setInterval(() => warn(progress(account, isTimed)), PROGRESS_EVERY_MS)
  try {
    await replayer.run(() => input.open(guard))
  } catch (error) {
    // The user must know what the targets have already.
    if (account.total.due > 0) process.stdout.write(report(account, isTimed))
    throw error
  } finally {
    clearInterval(timer)
    await sleeper.close()
  }
  process.stdout.write(report(account, isTimed))
  if (fatal !== undefined) throw new Error(fatal)
  const { due, acked, dropped, messages } = account.total
  const isInputGood = await input.report(account.recorded, messages + dropped)
  const isExact = dropped + account.malformed === 0
  return isInputGood && due === acked && (isExact || !values.isStrict)
}

/** @param handler gets the number of SIGINT and SIGTERM signals so far */
function onSignals(handler: (count: number) => void): Disposable {
  let count = 0
  const onSignal = (): void => handler(++count)
  const signals = ['SIGINT', 'SIGTERM'] as const
  for (const signal of signals) process.on(signal, onSignal)
  return {
    [Symbol.dispose]: () => {
      for (const signal of signals) process.removeListener(signal, onSignal)
    },
  }
}

function scheduleOptionsOf({ speed, maxGapMs, rate }: ReplayValues): ScheduleOptions {
  return {
    speed,
    maxGapMs: maxGapMs === 0 ? Infinity : maxGapMs,
    maxPublishes: rate.publishes,
    maxBytes: rate.bytes,
  }
}

/** The file is tied to everything that decides what a replay publishes, and where. */
async function openState(
  values: ReplayValues,
  files: readonly string[],
  targets: readonly Target[],
): Promise<StateFile> {
  const { dealt, topics, excluded, renamed, renamedBy, sample, filter } = values
  const { included, transform, skipMs, lengthMs, sampleKey } = values
  const { ports, decapsulate, tlsKeyLog, checksSums, clocksAhead } = values
  const names = [topics, excluded, renamed, renamedBy]
  const identity = {
    files: files.map((file) => path.resolve(file)),
    targets,
    choice: [dealt, ...names, sample, filter, included, transform, skipMs, lengthMs],
    sampleKey: sampleKey || undefined,
  }
  const plain = JSON.stringify(identity)
  if (!(await Source.hasCapture(files))) return new StateFile(values.state, plain)
  // The publishes in a capture are numbered as they are decoded. Earlier versions had no decoding flag but --port.
  const decoding = [ports, decapsulate, tlsKeyLog, checksSums, clocksAhead]
  const hasNewFlags = decapsulate || tlsKeyLog !== '' || checksSums || clocksAhead.length > 0
  const current = JSON.stringify({ ...identity, decoding })
  return new StateFile(values.state, current, hasNewFlags ? undefined : plain)
}
