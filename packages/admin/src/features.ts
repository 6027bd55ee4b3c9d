// Features that tsq's nsqd has and NSQ's lacks.

import type { ClusterInfo } from './cluster-info.ts'
import type { PartialResult } from './http/gather.ts'
import { httpAddressOf } from './node-info.ts'
import { readAs } from './responses/fields.ts'
import { INFO } from './responses/nodes.ts'
import type { Json } from './shapes.ts'

export type Feature =
  | 'settings'
  | 'headers'
  | 'replay'
  | 'dead'
  | 'fair_by'
  | 'find_message'
  | 'manage_jobs'
  | 'watching'

export interface NodeFeatures {
  /** `host:port` of the nsqd. */
  readonly node: string
  /** Empty for NSQ's own nsqd. */
  readonly features: readonly Feature[]
}

const FEATURES: readonly Feature[] = [
  'settings',
  'headers',
  'replay',
  'dead',
  'fair_by',
  'find_message',
  'manage_jobs',
  'watching',
]

/** The nodes that have a topic, each with its features. @throws {UpstreamError} */
export async function featuresOf(
  cluster: ClusterInfo,
  topic: string,
): Promise<PartialResult<NodeFeatures[]>> {
  const { value: nodes, warnings } = await cluster.topicNodes(topic)
  if (nodes.length === 0) return { value: [], warnings }
  const survey = cluster.survey()
  const answers = await survey.ask('nsqd', nodes.map(httpAddressOf), (address) =>
    cluster.api.get(address, '/info', {}, featuresIn),
  )
  const found = survey.result(
    'nsqd',
    answers.map(({ source, value }) => ({ node: source, features: value })),
  )
  return { value: found.value, warnings: [...warnings, ...found.warnings] }
}

function featuresIn(info: Json): Feature[] {
  const listed = readAs(INFO, info).features
  return FEATURES.filter((feature) => listed.includes(feature))
}
