// `tsq status` for nodes without ports.

import { type Broker, deadTopicName, doAll, KEPT } from '@tsq/broker'
import type { Replication } from '@tsq/cluster'
import {
  clusterFindings,
  type Finding,
  queueFindings,
  reportOf,
  statsIn,
  summaryOf,
  totalsOf,
} from '@tsq/admin'

import type { FlowMonitor } from '../../src/flow/monitor.ts'
import type { OpenSchedules } from '../../src/schedules/open.ts'
import { Lags } from '../../src/stats/lag.ts'
import { jsonInSteps } from '../../src/stats/long-text.ts'
import { statsSnapshot } from '../../src/stats/snapshot.ts'

const FILTER = { topic: undefined, channel: undefined, includeClients: false, includeMemory: false }

export interface StatusNode {
  readonly name: string
  readonly broker: Broker
  readonly flow: FlowMonitor
  readonly replication?: Replication | undefined
  readonly schedules?: OpenSchedules | undefined
}

export function statsOf({ broker, flow, replication, schedules }: StatusNode) {
  const failure = broker.failure()
  const source = {
    version: '',
    startTime: 0,
    health: failure === undefined ? 'OK' : `NOK - ${failure.message}`,
    broker,
    flow,
    topics: broker.list(),
    percentiles: [],
    lags: new Lags(broker.clock),
    replication,
    schedules: { current: schedules?.schedules },
  }
  return statsIn(JSON.parse(doAll(jsonInSteps(statsSnapshot(source as never, FILTER))).toString()))
}

export function findingsOf(nodes: readonly StatusNode[]): Finding[] {
  const all = nodes.map(statsOf)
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
