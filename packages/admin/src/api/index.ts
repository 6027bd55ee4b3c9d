// The public admin API, re-exported by the `tsq` package. Importing it loads no daemon code.

export { type Addresses, connectionProblems } from './addresses.ts'
export { Admin } from './admin.ts'
export { AdminError } from './error.ts'
export type { AdminErrorCode } from './error.ts'
export type {
  Declaration,
  Declared,
  JobReports,
  ListedMessage,
  ListMessagesOptions,
  MessageCounts,
  MessagePage,
  OnOneNode,
  Promotion,
  PublishId,
  Replaced,
  ReplaceOptions,
  Rerun,
} from './job-types.ts'
export type { GrowOptions, Growth } from './operations/grow.ts'
export type { Schedule, ScheduleChange, ScheduleDefinition } from './schedule-types.ts'
export type {
  AdminBroker,
  AdminOptions,
  AdminResult,
  Cancellation,
  ChannelStart,
  ChannelSummary,
  CopyOptions,
  CreateChannelOptions,
  DeadLetter,
  DeadLetterFilter,
  DeadLetterList,
  DeliveredCopy,
  DeliverStrandedOptions,
  Discarded,
  DiscardResult,
  Drained,
  DryRunOptions,
  EffectiveSettings,
  FilterPreview,
  FinishedRecord,
  KeyBacklog,
  ListDeadLettersOptions,
  MessageInChannel,
  MessageStatus,
  NodeFailure,
  PartitionChannel,
  PartitionSummary,
  Position,
  SeekOptions,
  SettingsChange,
  SettingsPreview,
  SettingsResult,
  SettledDeadLetters,
  SettleDeadLettersOptions,
  StrandedCopy,
  TopicSettingsOptions,
  ChannelSettingsOptions,
  QueueDiscards,
  TopicSummary,
  TotalResult,
} from './types.ts'

// For `Queue`, the commands, nsqadmin and the outbox relay. The `tsq` package does not export these.
export { type AnswerOfNode, jobResult } from './one-job/ask.ts'
export { callAboutSchedules, callJob, searchJob } from './one-job/call.ts'
export { cancelJob, type JobCancellation } from './one-job/cancel.ts'
export { type JobInChannel, type JobStatus, jobStatusOf } from './one-job/status.ts'
export { isTemporary } from './temporary.ts'
export { type KeyReading, type KeyRules, TopicKeys, valueInBody } from './topic-keys.ts'
export { asksToSkip } from './operations/positions.ts'
export { STORED_SCHEDULES } from './operations/holdings.ts'
export { describeQueueDiscards } from './operations/queue-holdings.ts'
export { describeFilterPreview } from './operations/filters.ts'
export { renewSchedules } from './operations/renew-schedules.ts'
