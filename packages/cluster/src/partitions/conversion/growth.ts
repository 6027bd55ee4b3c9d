// An operator's request to bring all of a topic into partitions, and its dry run.

import type { TopicName } from '@tsq/protocol'

import type { LocalTopic } from '../catalog/changes.ts'
import { SCHEDULES_SHARD } from '../catalog/entry.ts'
import { Deadline } from '../deadline.ts'
import { ChangeRefused, ResizeFailed } from '../errors.ts'
import { isOrdered } from '../fixed-keys.ts'
import type { OperationsContext } from '../operations-context.ts'
import { agreementOf, askToAgree } from './agreement.ts'
import { agreedTopic, inPartitionOrder, laterRunsWarning, sharesKeys } from './conversion.ts'
import type { Member } from './messages.ts'
import { lackOfShards, obstaclesTo, type Source, sourcesOf, type Survey, survey } from './survey.ts'

const SURVEY_MS = 8_000

export interface Growth {
  readonly state: 'missing' | 'needed' | 'copying' | 'done'
  /** 0 while the topic is not partitioned. */
  readonly partitions: number
  /** The logs that are outside the partitions. */
  readonly sources: readonly Source[]
  /** In NATS, if known. */
  readonly freeBytes: number | undefined
  /** Why a conversion cannot start, or would be incomplete. */
  readonly problems: readonly string[]
  /** What will differ from one node once the topic is partitioned. */
  readonly warnings: readonly string[]
}

/** Also reads the catalog. @throws if NATS does not respond. */
async function surveyNow(context: OperationsContext, topic: TopicName): Promise<Survey> {
  const deadline = new Deadline(context.clock, SURVEY_MS, context.signal)
  const found = await deadline.retry(() => survey(context, topic))
  await deadline.retry(() => context.catalog.refresh())
  return found
}

/** Changes nothing. @throws {ChangeRefused} if waiting will not help, or another error if NATS does not respond. */
export async function growthOf(
  context: OperationsContext,
  topic: TopicName,
  count: number,
): Promise<Growth> {
  const { catalog, replicaStreams } = context
  const { members, absent } = await surveyNow(context, topic)
  const partitions = catalog.get(topic)?.layout?.partitions.length ?? 0
  const sources = sourcesOf(members)
  const facts = { partitions, sources, freeBytes: replicaStreams.space?.freeBytes, warnings: [] }
  if (members.some(({ report }) => report.conversion !== undefined))
    return { ...facts, state: 'copying', problems: [] }
  const lack = lackOfShards(context, topic, members)
  if (lack !== undefined) throw new ChangeRefused(`partitions: ${lack}`)
  const problems = [...absent, ...obstaclesTo(context, topic, members)]
  if (partitions > 0)
    return { ...facts, state: sources.length + absent.length === 0 ? 'done' : 'needed', problems }
  const { topic: found, differences } = agreementOf(members, {})
  if (found === undefined)
    return { ...facts, state: absent.length === 0 ? 'missing' : 'needed', problems }
  try {
    const agreed = agreedTopic(context, members, { partitions: count }, true)
    const warnings = [
      ...(isOrdered(agreed) && !sharesKeys(context) ? orderWarnings(members) : []),
      ...(count > 1 ? limitWarnings(agreed) : []),
    ]
    return { ...facts, state: 'needed', problems, warnings }
  } catch (error) {
    if (!(error instanceof ResizeFailed)) throw error
    problems.push(...(differences.length > 0 ? differences.map(askToAgree) : [error.message]))
  }
  return { ...facts, state: 'needed', problems }
}

/** Unless the nodes share keys, only one log keeps its order with new messages. */
function orderWarnings(members: readonly Member[]): string[] {
  const [, ...others] = inPartitionOrder(sourcesOf(members))
  const warnings = others.filter(({ mayRunLater }) => mayRunLater).map(laterRunsWarning)
  // The runs of an unpartitioned topic's schedules are in a log of their own.
  const hasRuns = members
    .flatMap(({ report }) => report.occupied)
    .some(({ shard, hasPending }) => shard === SCHEDULES_SHARD && hasPending)
  if (!hasRuns) return warnings
  return [
    ...warnings,
    'its schedules have published since replication began. Those messages are delivered, but not in order with others of their key',
  ]
}

function limitWarnings({ settings, channels }: LocalTopic): string[] {
  const scopes = [settings, ...channels.map((one) => ({ ...settings, ...one.settings }))]
  const isLimited = (name: string): boolean =>
    scopes.some((one) => !['0', 'off'].includes(String(one[name] ?? 0)))
  return Object.entries({ max_per_key: 'on each node', max_depth: 'in each partition' })
    .filter(([name]) => isLimited(name))
    .map(([name, where]) => `${name} will count ${where}; one partition would keep it exact`)
}
