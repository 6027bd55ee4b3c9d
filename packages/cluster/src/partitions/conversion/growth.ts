// An operator's request to bring all of a topic into partitions, and its dry run.

import type { TopicName } from '@tsq/protocol'

import { Deadline } from '../deadline.ts'
import { ChangeRefused, ResizeFailed } from '../errors.ts'
import type { OperationsContext } from '../operations-context.ts'
import { agreementOf, askToAgree } from './agreement.ts'
import { agreedTopic } from './conversion.ts'
import { obstaclesTo, type Source, sourcesOf, survey } from './survey.ts'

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
}

/** Changes nothing. @throws if NATS does not respond. */
export async function growthOf(context: OperationsContext, topic: TopicName): Promise<Growth> {
  const { catalog, clock, replicaStreams, signal } = context
  const deadline = new Deadline(clock, SURVEY_MS, signal)
  const { members, absent } = await deadline.retry(() => survey(context, topic))
  await deadline.retry(() => catalog.refresh())
  const partitions = catalog.get(topic)?.layout?.partitions.length ?? 0
  const sources = sourcesOf(members)
  const facts = { partitions, sources, freeBytes: replicaStreams.space?.freeBytes }
  if (members.some(({ report }) => report.conversion !== undefined))
    return { ...facts, state: 'copying', problems: [] }
  const problems = [...absent, ...obstaclesTo(context, topic, members)]
  if (partitions > 0)
    return { ...facts, state: sources.length + absent.length === 0 ? 'done' : 'needed', problems }
  const { topic: found, differences } = agreementOf(members, {})
  if (found === undefined)
    return { ...facts, state: absent.length === 0 ? 'missing' : 'needed', problems }
  try {
    agreedTopic(members, {}, true)
  } catch (error) {
    if (!(error instanceof ChangeRefused || error instanceof ResizeFailed)) throw error
    problems.push(...(differences.length > 0 ? differences.map(askToAgree) : [error.message]))
  }
  return { ...facts, state: 'needed', problems }
}
