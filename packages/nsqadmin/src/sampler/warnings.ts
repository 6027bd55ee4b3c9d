// The findings of the last sample, as the web UI shows them. `tsq status` prints the same ones.

import { deadTopicName, KEPT } from '@tsq/broker'
import {
  bySeverity,
  clusterFindings,
  finding,
  type Finding,
  loggedBy,
  loggedFindings,
  withCommonAdvice,
  type NodeReport,
  queueFindings,
} from '@tsq/admin'

import type { Warning } from '../api.ts'
import type { Sampler } from './sampler.ts'

const MAX_WARNINGS = 50
/** Samples with timeouts and no finished message before a warning. One could be a single slow message. */
const STALLED_SAMPLES = 2

/** Within their level these come first, because work is not getting done. */
const URGENT: readonly Finding['code'][] = [
  'DELIVERY_STALLED',
  'CONSUMERS_STALLED',
  'FALLING_BEHIND',
  'ORDER_BOTTLENECK',
  'PUBLISHES_REFUSED',
  'MESSAGES_DISCARDED',
  'DEAD_LETTERS',
]

export function warnings(sampler: Pick<Sampler, 'nodes' | 'problems' | 'state'>): Warning[] {
  const reports = nodeReports(sampler)
  const queues = queuesOf(
    sampler,
    reports.length > 0 && reports.every(({ flow }) => flow !== undefined),
  )
  const findings = [
    ...clusterFindings(reports, sampler.problems, queues),
    ...versionFindings(sampler),
    ...queueFindings(queues, { topicOf: deadTopicName, channel: KEPT }, reports),
  ]
  // nsqadmin asks with its own secret, which may allow more than its users may read. Without its
  // text, a notice would tell nothing, unless it says that something keeps failing.
  const lines = loggedBy(reports).map((line) => ({ ...line, text: undefined }))
  const logged = loggedFindings(lines, findings).filter(
    ({ level, isOngoing }) => level !== 'notice' || isOngoing === true,
  )
  return warningsOf([...findings, ...logged])
}

function rankOf({ code }: Finding): number {
  return URGENT.includes(code) ? URGENT.indexOf(code) : URGENT.length
}

export function warningsOf(findings: readonly Finding[]): Warning[] {
  const sorted = bySeverity(findings.toSorted((a, b) => rankOf(a) - rankOf(b)))
  const shown = sorted.slice(0, MAX_WARNINGS)
  const left = sorted[MAX_WARNINGS]
  if (left !== undefined) {
    const cause = `${sorted.length - MAX_WARNINGS} more findings are not shown`
    shown.push(withCommonAdvice({ code: left.code, level: left.level, cause }, { advice: 'more' }))
  }
  return shown.map(({ level, cause, next, link }) => ({
    level: level === 'notice' ? 'warning' : level,
    ...(level === 'notice' && { notice: true }),
    text: cause,
    ...(next !== '' && { next }),
    ...(link !== undefined && { link }),
  }))
}

/** The reports of the nodes that responded to the last sample. */
export function nodeReports({
  nodes,
  problems,
}: Pick<Sampler, 'nodes' | 'problems'>): NodeReport[] {
  const silent = new Set(problems.map(({ node }) => node))
  return nodes.flatMap(({ address, topics }) => (silent.has(address) ? [] : (topics.report ?? [])))
}

export function versionFindings({ nodes }: Pick<Sampler, 'nodes'>): Finding[] {
  return nodes
    .filter(({ info }) => info.out_of_date)
    .map(({ info, address }) =>
      finding('OLDER_VERSION', {
        cause: `nsqd ${address} runs ${info.version}, which is older than on other nodes`,
        advice: 'upgrade',
        link: `/nodes/${encodeURIComponent(address)}`,
      }),
    )
}

/** @param hasHistory whether all nodes report their stalls. Otherwise the samples stand in for that. */
function queuesOf(
  { state }: Pick<Sampler, 'state'>,
  hasHistory: boolean,
): Parameters<typeof queueFindings>[0] {
  return Array.from(state.topics.values(), (topic) => ({
    name: topic.name,
    paused: topic.shown.isPaused,
    channels: Array.from(topic.channels.values(), ({ name, shown, stalledSamples, growingMs }) => ({
      name,
      paused: shown.isPaused,
      depth: shown.depth,
      consumers: shown.clients,
      ...(!hasHistory && {
        isStalled: stalledSamples >= STALLED_SAMPLES,
        growingMs,
      }),
    })),
  }))
}
