// A topic that stays unpartitioned must still behave alike on the nodes that have joined its first one.
// So its channels, settings and pauses go into the catalog, as if they had been set for the whole cluster.

import type { ChannelName, TopicName } from '@tsq/protocol'

import { applyChange, beginChange, type Change, type LocalScope } from '../catalog/changes.ts'
import { channelIn, type TopicEntry } from '../catalog/entry.ts'
import { retryForQuorum } from '../deadline.ts'
import { ChangeRefused, ResizeFailed } from '../errors.ts'
import type { OperationsContext } from '../operations-context.ts'
import { agreementAmong, askToAgree } from './agreement.ts'
import { type Growth, surveyNow } from './growth.ts'
import type { Member } from './messages.ts'

/** @throws {ResizeFailed}, or another error if NATS does not respond. */
export async function shareTopic(
  context: OperationsContext,
  name: TopicName,
  isDryRun: boolean,
): Promise<Growth> {
  const { catalog, clock } = context
  const { members, absent } = await surveyNow(context, name)
  const partitions = catalog.get(name)?.layout?.partitions.length ?? 0
  const facts = { partitions, sources: [], freeBytes: undefined, problems: [], warnings: [] }
  const having = members.filter(({ report }) => report.topic !== undefined)
  if (having.length + absent.length === 0) return { ...facts, state: 'missing' }
  const used = having.filter(({ report }) => report.isUsed || report.sources.length > 0)
  const voters = used.length > 0 ? used : having
  const changesTo = (entry: TopicEntry | undefined): Change[] =>
    missingIn(context, name, entry, voters)
  if (absent.length + changesTo(catalog.get(name)).length === 0) return { ...facts, state: 'done' }
  const differences = used.length > 0 ? agreementAmong(used, {}).differences : []
  const problems = [...absent, ...differences.map(askToAgree)]
  if (isDryRun) return { ...facts, state: 'needed', problems }
  if (problems.length > 0) throw new ResizeFailed(problems.join('; '))
  const share = (entry: TopicEntry): boolean => {
    const changes = changesTo(entry)
    beginChange(entry, clock.wallMs())
    for (const change of changes) applyChange(entry, change)
    return changes.length > 0
  }
  await retryForQuorum(
    context,
    () => catalog.update(name, share),
    (error) => error instanceof ChangeRefused,
  )
  return { ...facts, state: 'done' }
}

/** What the nodes have, and on which the catalog says nothing. */
function missingIn(
  { broker }: OperationsContext,
  name: TopicName,
  entry: TopicEntry | undefined,
  voters: readonly Member[],
): Change[] {
  const { topic } = agreementAmong(voters, {})
  const reportedAt = Math.min(...voters.map(({ report }) => report.version))
  if (topic === undefined || entry?.layout || (entry?.deleted ?? 0) > reportedAt) return []
  const changesOf = (local: LocalScope, channel?: ChannelName): Change[] => {
    const scope = channel === undefined ? entry : channelIn(entry, channel)
    // A value from the configuration file must keep following that file.
    const isConfigured = (setting: string): boolean =>
      channel === undefined &&
      broker.settingsOf(name).configured(setting) === local.settings[setting]
    const values = Object.entries(local.settings).filter(
      ([setting]) => scope?.settings[setting] === undefined && !isConfigured(setting),
    )
    const changes: Change[] = []
    if (scope?.created === undefined || values.length > 0)
      changes.push({ kind: 'set', channel, values: Object.fromEntries(values) })
    if (local.isPaused && scope?.paused === undefined)
      changes.push({ kind: 'pause', channel, paused: true })
    return changes
  }
  // A channel that some of the nodes lack is not meant for all.
  const isForAll = (channel: ChannelName): boolean =>
    voters.every(({ report }) => report.topic!.channels.some((one) => one.name === channel)) &&
    (entry?.channels.find((one) => one.name === channel)?.deleted ?? 0) <= reportedAt
  const channels = topic.channels.filter((one) => isForAll(one.name))
  return [...changesOf(topic), ...channels.flatMap((one) => changesOf(one, one.name))]
}
