// `tsq replay` for NSQ traffic.

import path from 'node:path'

import { PublishInput } from './input.ts'
import { dropAfterMsOf, LIVE_DELAY_MS, type ReplayValues, scheduleOptionsOf } from '../options.ts'
import { newReplayTag, type ReplayIds } from './replay-ids.ts'
import { Replayer } from './replayer.ts'
import { forecast, progress, report, WOULD_FAIL } from '../report.ts'
import { topicSelector } from './selection.ts'
import { ReplayRun } from '../run.ts'
import { Source } from '../source/source.ts'
import { StateFile } from './state-file.ts'
import { Guard } from '../target/guard.ts'
import { type ClientOptions, nsqdsOf, reach } from '../target/reach.ts'
import { parseTarget, type Target } from '../target/targets.ts'
import { loadTransform, untilFailure } from './transform.ts'

/** Stands for the target in a dry run that has none. */
const ANY_TARGET: Target = { address: '', from: undefined }

/** Returns false if the command must fail. A dry run takes the same steps, but connects to no target. */
export async function replayPublishes(
  values: ReplayValues,
  files: readonly string[],
  client: ClientOptions,
  warn: (text: string) => void,
): Promise<boolean> {
  const { lookupdHttpAddresses: lookupds, isLive, isDryRun } = values
  const warnIfDryRun = (error: unknown): undefined => {
    if (!isDryRun) throw error
    warn(`${WOULD_FAIL}${(error as Error).message}`)
    return undefined
  }
  const topicFor = topicSelector(values)
  const found =
    lookupds.length > 0 ? await nsqdsOf(lookupds, client).catch(warnIfDryRun) : undefined
  const targets = [...(found?.keys() ?? values.targets)].map(parseTarget)
  const apis = new Map(
    [...(found?.values() ?? values.targetApis)].map((address, i) => [
      targets[i]!.address,
      { address, isDiscovered: found !== undefined },
    ]),
  )
  if (!isDryRun) await Promise.all(targets.map(({ address }) => reach(address, client)))
  const guard = values.isSameCluster ? undefined : new Guard(targets.map(({ address }) => address))
  await using input = new PublishInput(values, files, guard, warn)
  const transform =
    values.transform === '' ? undefined : await loadTransform(values.transform).catch(warnIfDryRun)
  using state =
    values.state === '' ? undefined : await openState(values, files, targets).catch(warnIfDryRun)
  if (state !== undefined) state.warn = warn
  if (state?.isOld === true) input.useOldNumbering()
  await using run = new ReplayRun(values, input, warn)
  const replayer = new Replayer({
    ...scheduleOptionsOf(values),
    targets: targets.length > 0 ? targets : [ANY_TARGET],
    apis,
    isDryRun,
    client,
    // Each publish goes to only one nsqd of a cluster.
    isMirrored: values.targetMode === 'mirror' && lookupds.length === 0,
    maxConnections: values.maxConnections,
    giveUpAfterMs: values.giveUpAfterMs,
    delayDivisor: { keep: 1, scale: values.speed, now: Infinity }[values.deferred],
    dropAfterMs: dropAfterMsOf(values),
    rounds: values.rounds,
    ids: idsOf(values, state),
    transform: isDryRun && transform ? untilFailure(transform, warnIfDryRun) : transform,
    sampler: input.sampler,
    topicFor,
    liveDelayMs: isLive ? LIVE_DELAY_MS : undefined,
    sleeper: run.sleeper,
    state,
    onFatal: run.onFatal,
  })
  const { account } = replayer
  const isTimed = values.speed !== Infinity
  await run.play({
    replayer,
    run: () => replayer.run(() => input.open()),
    progress: () => progress(account, isTimed),
    report(hasFailed) {
      if (hasFailed && account.total.due === 0) return ''
      return isDryRun ? forecast(account, values.speed) : report(account, isTimed)
    },
  })
  const { due, acked, dropped, messages } = account.total
  const isInputGood = await input.report(account.recorded, messages + dropped)
  const isExact = dropped + account.malformed === 0
  return isInputGood && (isDryRun || due === acked) && (isExact || !values.isStrict)
}

/** Live traffic is never sent twice, and a resumed replay must repeat the ids that it has begun with. */
function idsOf({ keepsIds, isLive }: ReplayValues, state: StateFile | undefined): ReplayIds {
  if (keepsIds) return {}
  if (isLive) return { namesTopics: true }
  const tag = state === undefined ? newReplayTag() : state.tag
  return { tag, namesTopics: tag !== undefined }
}

/** The file is tied to everything that decides what a replay publishes, and where. */
async function openState(
  values: ReplayValues,
  files: readonly string[],
  targets: readonly Target[],
): Promise<StateFile> {
  const { targetMode, topics, excluded, renamed, renamedBy, sample, filter } = values
  const { included, transform, skipMs, lengthMs, sampleKey } = values
  const { ports, decapsulate, tlsKeyLog, verifiesChecksums, clocksAhead } = values
  const names = [topics, excluded, renamed, renamedBy]
  const identity = {
    files: files.map((file) => path.resolve(file)),
    targets,
    choice: [targetMode, ...names, sample, filter, included, transform, skipMs, lengthMs],
    sampleKey: sampleKey || undefined,
    keepsIds: values.keepsIds || undefined,
  }
  const plain = JSON.stringify(identity)
  if (!(await Source.hasCapture(files)))
    return new StateFile(values.state, plain, undefined, values.isDryRun)
  // The publishes in a capture are numbered as they are decoded. A file whose identity lacks `decoding` has the old
  // numbering, which allows no decoding flag but --port.
  const decoding = [ports, decapsulate, tlsKeyLog, verifiesChecksums, clocksAhead]
  const hasNewFlags = decapsulate || tlsKeyLog !== '' || verifiesChecksums || clocksAhead.length > 0
  const current = JSON.stringify({ ...identity, decoding })
  return new StateFile(values.state, current, hasNewFlags ? undefined : plain, values.isDryRun)
}
