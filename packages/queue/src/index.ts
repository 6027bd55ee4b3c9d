export { Queue } from './queue.ts'
export type {
  AddOptions,
  AddResult,
  CancelOptions,
  CancelResult,
  FoundJob,
  Job,
  JobOptions,
  QueueConnection,
  QueueEvents,
  QueueOptions,
  QueueSchedule,
  QueueWorker,
  WorkOptions,
} from './types.ts'
export type { EmbeddedBroker } from './embedded-broker.ts'
