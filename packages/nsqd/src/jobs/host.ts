import type { Broker, TimeSlicer } from '@tsq/broker'
import type { Replication } from '@tsq/cluster'
import type { Logger } from '@tsq/daemon'

import type { FlowMonitor } from '../flow/monitor.ts'
import type { Lookupds } from '../lookup/lookupds.ts'
import type { NsqdOptions } from '../options/options.ts'
import type { ScheduleService } from '../schedules/service.ts'
import type { StatsSource } from '../stats/snapshot.ts'
import type { StaleCalls } from './stale-calls.ts'

/** What the operations need from their nsqd. The embedded broker has it too. */
export interface JobHost {
  readonly broker: Broker
  readonly slicer: TimeSlicer
  readonly options: NsqdOptions
  readonly schedules: Pick<ScheduleService, 'ofQueues'>
  readonly logger?: Logger
  readonly replication?: Replication | undefined
  readonly flow?: FlowMonitor
  /** Absent in an embedded broker, whose callers stall with it. */
  readonly staleCalls?: StaleCalls
  statsSource(): StatsSource
}

/** An nsqd with ports, which may be one of several. */
export interface NodeHost extends JobHost {
  readonly lookupds: Pick<Lookupds, 'hasDiscovery' | 'otherNodes'>
  readonly addresses: { readonly http: string }
  readonly broadcastTcpPort: number
  readonly isDraining: boolean
}

/** The name of the subscriber with this id. */
export function clientName(host: Pick<JobHost, 'statsSource'>, owner: number): string | undefined {
  if (owner === 0) return undefined
  for (const session of host.statsSource().sessions) {
    if (session.id === owner) return session.subscriber.name
  }
  return undefined
}
