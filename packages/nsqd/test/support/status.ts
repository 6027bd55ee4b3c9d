// `tsq status` for nodes without ports.

import { type Broker, deadTopicName, doAll, KEPT } from '@tsq/broker'
import type { Replication } from '@tsq/cluster'
import {
  clusterFindings,
  type Finding,
  queueFindings,
  reportOf,
  statsIn,
  type StatsSnapshot,
  summaryOf,
  totalsOf,
} from '@tsq/admin'

import type { FlowMonitor } from '../../src/flow/monitor.ts'
import type { OpenSchedules } from '../../src/schedules/open.ts'
import type { QueueSchedules } from '../../src/schedules/queue/queue-schedules.ts'
import { Lags } from '../../src/stats/lag.ts'
import { jsonInSteps } from '../../src/stats/long-text.ts'
import { findRemovedFiles, statsSnapshot } from '../../src/stats/snapshot.ts'

const FILTER = { topic: undefined, channel: undefined, includeClients: false, includeMemory: false }

export interface StatusNode {
  readonly name: string
  readonly broker: Broker
  readonly flow: FlowMonitor
  readonly replication?: Replication | undefined
  readonly schedules?: OpenSchedules | undefined
  readonly queueSchedules?: QueueSchedules | undefined
  /** The readings of its volume. Without them, it reports nothing about the node itself. */
  readonly volume?: {
    free: number
    size: number
    freeInodes?: number
    fullInMs?: number
    nsqBytes?: number
  }
}

export function statsOf({
  broker,
  flow,
  replication,
  schedules,
  queueSchedules,
  volume,
}: StatusNode) {
  const failure = broker.failure()
  const source = {
    version: '',
    startTime: 0,
    health: failure === undefined ? 'OK' : `NOK - ${failure.message}`,
    broker,
    flow,
    topics: broker.list(),
    percentiles: [],
    upMs: 0,
    disk: { ...volume, fullInMs: () => volume?.fullInMs },
    nsqFileBytes: () => volume?.nsqBytes,
    lags: new Lags(broker.clock),
    replication,
    schedules: { current: schedules?.schedules, failingQueues: queueSchedules?.failing ?? [] },
  }
  const filter = { ...FILTER, includeMemory: volume !== undefined }
  const removed = filter.includeMemory ? doAll(findRemovedFiles(source as never)) : []
  return statsIn(
    JSON.parse(doAll(jsonInSteps(statsSnapshot(source as never, filter, removed))).toString()),
  )
}

/** @param edit adds what the test's doubles cannot report. */
export function findingsOf(
  nodes: readonly StatusNode[],
  edit = (stats: StatsSnapshot) => stats,
): Finding[] {
  const all = nodes.map((node) => edit(statsOf(node)))
  const reports = all.map((stats, i) =>
    reportOf(nodes[i]!.name, stats, { sentMs: 0, receivedMs: 0 }),
  )
  const queues = totalsOf(all.flatMap(({ topics }) => topics!.map(summaryOf)))
  return [
    ...clusterFindings(reports, [], queues),
    ...queueFindings(queues, { topicOf: deadTopicName, channel: KEPT }, reports),
  ]
}

/** Whether it names the topic itself, and not only one whose name contains it. */
export function namesTopic({ cause }: Finding, topic: string): boolean {
  return cause.split(/[ ,:]/).includes(topic)
}
