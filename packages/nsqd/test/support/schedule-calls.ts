import { type Broker, TimeSlicer } from '@tsq/broker'
import type { Replication } from '@tsq/cluster'

import { Cluster } from '../../src/jobs/cluster/nodes.ts'
import { askOwnSchedules } from '../../src/jobs/cluster/own-schedule-calls.ts'
import type { OpenContext } from '../../src/schedules/open.ts'
import type { QueueSchedules } from '../../src/schedules/queue/queue-schedules.ts'

interface CallingNode {
  readonly name: string
  readonly broker: Broker
  readonly replication: Replication | undefined
  readonly queueSchedules: QueueSchedules | undefined
}

/** How a simulated node reaches the records of declared schedules. */
export function ownScheduleCalls(node: CallingNode): OpenContext['ask'] {
  const { name, broker, replication } = node
  const schedules = { ofQueues: () => node.queueSchedules! }
  const host = { broker, replication, schedules, slicer: new TimeSlicer(broker.clock) }
  const cluster = new Cluster({ ...host, addresses: { http: name } } as never)
  return (call) => askOwnSchedules(host, cluster, call)
}

/** For a node whose test declares no queue. */
export const NO_SCHEDULE_CALLS: OpenContext['ask'] = ({ op }) =>
  Promise.reject(new Error(`unexpected call: ${op}`))
