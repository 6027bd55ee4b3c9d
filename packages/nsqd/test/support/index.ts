// Helpers for tests outside this package, such as those that inspect or claim replica streams. Never published.

export type { Transport, TransportEvents } from '../../src/session/transport.ts'
export { MemoryNsqd } from './memory-nsqd.ts'
export { ACTIONS as CLUSTER_ACTIONS } from '../cluster/simulation/actions/index.ts'
export { TOPIC as CLUSTER_TOPIC } from '../cluster/simulation/clients.ts'
export { SimulatedCluster } from '../cluster/simulation/cluster.ts'
export { SimulatedApi } from './simulated-api.ts'
export { SimulatedMachine } from './simulated-machine.ts'
export { ENDPOINTS } from '../../src/http/spec/endpoints.ts'
export { parseDefinition as parseSchedule } from '../../src/schedules/definition.ts'
export { ScheduleError } from '../../src/schedules/error.ts'
export {
  CONVERSION_STEPS,
  type ConversionStep,
  hasReached,
} from '../cluster/simulation/growing/steps.ts'
export { idsOf, publishTo, subscribe } from '../cluster/support.ts'
export { statsOf } from './status.ts'
