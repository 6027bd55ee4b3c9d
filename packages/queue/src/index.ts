export { type QueueSettings, SETTING_NAMES } from './arguments/settings.ts'
export { NamedQueue } from './named-queue.ts'
export type {
  FoundNamedJob,
  JobsOf,
  NamedData,
  NamedJob,
  NamedQueueOptions,
} from './named-queue.ts'
export { Queue } from './queue.ts'
export { JobResultError } from './result-types.ts'
export type {
  NoResultReason,
  ResultOptions,
  StopOptions,
  StopResult,
  WatchedJob,
  WatchOptions,
} from './result-types.ts'
export { createTestJob } from './test-job.ts'
export type {
  AddOptions,
  AddResult,
  CancelOptions,
  CancelResult,
  CheckedQueueOptions,
  ChildCounts,
  ChildOptions,
  EndedChild,
  FoundJob,
  Job,
  JobCounts,
  JobHandler,
  JobOptions,
  KeepDead,
  KeepFinished,
  RemovedState,
  QueueConnection,
  QueueEvents,
  QueueOptions,
  QueueSchedule,
  QueueWorker,
  WorkOptions,
} from './types.ts'
export type {
  DropResult,
  JobChanges,
  JobPage,
  ListOptions,
  PromoteResult,
  RerunResult,
  RetryResult,
  UpdateResult,
} from './support-types.ts'
export type { EmbeddedBroker } from './embedded-broker.ts'
export { EventBus } from './events/event-bus.ts'
export type {
  ConsumeBatchOptions,
  ConsumeOptions,
  EventBatchHandler,
  EventBusEvents,
  EventBusOptions,
  EventConsumer,
  EventHandler,
  EventOptions,
} from './events/types.ts'
export type {
  FoundSchedule,
  ListSchedulesOptions,
  SchedulePage,
  ScheduleResult,
  UnscheduleResult,
} from './schedule-types.ts'
