export { largestKeys } from './peek/largest-keys.ts'
export { Broker } from './broker.ts'
export { PrefixedLogger, SILENT_LOGGER } from './base/logger.ts'
export type { Logger } from './base/logger.ts'
export type { CatalogHooks, TopicWatcher } from './topic/observers.ts'
export { BROKER_DEFAULTS } from './settings/options.ts'
export type { BrokerOptions } from './settings/options.ts'
export type { Channel } from './channel/channel.ts'
export type { ChannelLog } from './channel/channel-log.ts'
export type { KeyAnswer, KeyClaim, OtherLogs } from './channel/order/across/other-logs.ts'
export { FINISH, TOUCH } from './channel/responses/verbs.ts'
export type { LeaseResponse } from './channel/responses/verbs.ts'
export type { ConsumerChannel } from './channel/consumers/consumer-channel.ts'
export { IN_FLIGHT } from './window/cells.ts'
export { ChannelFull } from './window/outcomes.ts'
export type { LeaseOutcome, ResponseOutcome, RequeueKind } from './window/outcomes.ts'
export { ConnectionLeases } from './channel/consumers/connection-leases.ts'
export { Confirmation, confirmedOutcome } from './channel/leases/confirmation.ts'
export type { HoldingSender, LeaseRoute, LeaseSender } from './channel/consumers/lease-route.ts'
export type { LeaseHolder } from './channel/consumers/subscriber.ts'
export type { Replicator, ReplicaEvents, TopicReplica } from './log/replicator.ts'
export type { ChannelStats } from './channel/stats/stats.ts'
export { ANYWHERE } from './channel/delivery/locality.ts'
export type { Locality } from './channel/delivery/locality.ts'
export {
  resolvePosition,
  type NamedMessage,
  parsePosition,
  POSITION_SYNTAX,
  previewSeek,
} from './history/positions.ts'
export type { BacklogUse } from './history/first-backlog.ts'
export type { Position, ResolvedPosition, SeekPreview } from './history/positions.ts'
export { cancelMessage } from './topic/cancelling.ts'
export { NotDurable } from './part/durability.ts'
export { promoteMessage } from './topic/promoting.ts'
export { hasApplied, repeatOf } from './topic/repeats.ts'
export type { CancelCall, Cancelled } from './topic/part/cancellation.ts'
export {
  deadTopicName,
  isDeadLetterTopic,
  isKeptTopic,
  KEPT,
  recordTopicName,
} from './base/dead-letter-names.ts'
export { discardOldestRecords } from './compaction/disk-pressure.ts'
export { coverageOf, listRecords, recordsOf } from './finished/records.ts'
export { rerunRecord } from './finished/rerun.ts'
export { findKept, hasLostChildren, type KeptId, showKept, showRecord } from './peek/kept.ts'
export { expectedWhere, idFormsOf, parseFailure, parseWhere, WHERE } from './peek/filter.ts'
export type { DeadLetterSelector, Where } from './peek/filter.ts'
export { countDead, DeadLetterQueue } from './dead/dead-letter-queue.ts'
export type { RunSteps, Taken } from './dead/dead-letter-queue.ts'
export type { Dropped, Retried } from './dead/one-dead-letter.ts'
export { countUnstored, returnFailed } from './dead/unstored.ts'
export { RestoredTopics } from './mounts/restored-topics.ts'
export { originOf } from './topic/dead-letter-source.ts'
export { type CopiedLog, ShardTopics } from './mounts/shard-topics.ts'
export { Switchover } from './topic/switchover.ts'
export {
  deadLetterIdPrefix,
  partitionIdPrefix,
  restoredIdPrefix,
  scheduleIdPrefix,
} from './storage/id-ranges.ts'
export { decodeChecked, encodeChecked } from './json/checked-json.ts'
export { Partitioner } from './publishing/partitioner.ts'
export type { Publisher, Receipt, TopicRouter } from './publishing/publisher.ts'
export { storedSequenceOf } from './publishing/publisher.ts'
export { TakenIds } from './publishing/taken-ids.ts'
export { groupLogs } from './mounts/log-groups.ts'
export type { Leadership } from './storage/leadership.ts'
export type { FullFilters } from './publishing/full-filters.ts'
export { checkRoomFrom, checkRoomToReturn, whyFull } from './publishing/max-depth.ts'
export { TopicFull } from './log/outcomes.ts'
export { sourceOfDeadLetters } from './topic/dead-letter-source.ts'
export { wantsReplica } from './part/level.ts'
export type { Level } from './settings/values/durability.ts'
export { DurabilityUnavailable, PublishFailure, UseAnotherNode } from './log/outcomes.ts'
export type { AckWaiter, PublishOutcome, TopicStats } from './log/outcomes.ts'
export type { StopReason } from './part/delivery-gate.ts'
export type { TopicPart } from './topic/part.ts'
export type { Topic } from './topic/topic.ts'

// Topic and channel settings.
export type { Setting, SettingLimits, RawValue } from './settings/values/kinds.ts'
export { type ChannelValues, expectsIds, MAX_PARTITIONS } from './settings/table.ts'
export { checkRule, TopicRules } from './settings/rules.ts'
export type { ChannelMigration, StoredChannel } from './settings/migration.ts'
export type { TopicRule } from './settings/rules.ts'
export {
  attemptsWarning,
  checkFilterable,
  checkProtectable,
  checkStorable,
  effectWarnings,
} from './settings/effects.ts'
export { maySkip, protectorOf } from './topic/protection.ts'
export {
  CHANNEL_SETTINGS,
  checkSettings,
  parseSettingsJson,
  SETTINGS,
  SettingsError,
  warningsOf,
} from './settings/overrides.ts'
export { adviceOnName } from './settings/advice.ts'
export { FORMER_SETTINGS_FILE } from './settings/former-settings.ts'
export {
  takesKeysIn,
  isValidSettingsFile,
  SETTINGS_FILE,
  TopicSettings,
} from './settings/topic-settings.ts'
export {
  compareCopies,
  type SettingsCopy,
  settingsCopyIn,
  type SharedPauses,
  sharedPausesIn,
} from './settings/copy.ts'
export type { SettingsView } from './settings/topic-settings.ts'

// The broker's injected dependencies.
export { type Clock, systemMsOf } from './time/clock.ts'
export { writeNanoseconds } from './time/nanoseconds.ts'
export type { LogFiles, OpenMode } from './log/files.ts'
export { unreadable, UnreadableFile } from './log/files.ts'
export type { Lender } from './log/memory/chunk.ts'
export type { Run } from './log/memory/tail.ts'
export {
  hasConnection,
  isIdle,
  POLLING_WORKER,
  totalInFlight,
} from './channel/consumers/subscriber.ts'
export type { Subscriber } from './channel/consumers/subscriber.ts'
export type { AlarmTarget } from './time/alarms.ts'
export { summarize } from './channel/sources/remote.ts'
export type { ConsumerSummary, RemoteConsumers, RemoteSource } from './channel/sources/remote.ts'
export { READ_SHARE_MS, Turn } from './time/turn.ts'
export type { Flusher, Dispatchable, Reader } from './time/turn.ts'
export { ManualClock } from './in-memory/manual-clock.ts'
export { MemoryFiles } from './in-memory/memory-files.ts'

// Inspection.
export { Histogram } from '@tsq/protocol'
export { PEEK_STATES } from './peek/listing.ts'
export type { PeekState } from './peek/listing.ts'
export type { ChannelView } from './channel/interfaces.ts'
export { peekChannel, peekTopic } from './peek/peek.ts'
export { listPages } from './peek/page.ts'
export type { FieldCounts } from './channel/filter/matcher.ts'
export { type ChangePreview, previewChange, type SettingsChange } from './topic/change-preview.ts'
export { type Tightening, tightenedOfChannel, tightenedOfTopic } from './settings/tightening.ts'
export { countUnmatched, type FilterPreview, previewFilter } from './history/unmatched.ts'
export {
  coversFilter,
  type Filter,
  filterOf,
  formatField,
  formatFilter,
  uniteFilters,
} from './settings/values/filter.ts'
export { keyFieldsOf, tryKeyFields } from './history/key-fields.ts'
export { samplePointer } from './peek/pointer-sample.ts'
export { isSameOrLater, locateMessage, precedesChannel, type Whereabouts } from './peek/locate.ts'
export type { Peeked, PeekLimits } from './peek/peek.ts'
export { NewerFormat } from './base/newer-format.ts'
export { doAll } from './base/steps.ts'
export type { Steps } from './base/steps.ts'

// On-disk formats, for programs that read or create a data path without a broker.
export { encodeWhole } from './checkpoint/chain.ts'
export { encodeForReplica } from './part/channel-writer.ts'
export { decodeCheckpoint, encodeCheckpoint } from './checkpoint/checkpoint.ts'
export { continuesCheckpoint, isCheckpoint, readCheckpoint } from './checkpoint/format/reading.ts'
export { FrameEncoder } from './checkpoint/format/frame.ts'
export { PlainEncoder } from './checkpoint/format/plain.ts'
export { SequenceSet } from './window/sequence-set.ts'
export type { SavedChannel } from './checkpoint/format/contents.ts'
export type { ChannelCheckpoint } from './checkpoint/checkpoint.ts'
export { UnsettledMessages } from './checkpoint/unsettled.ts'
export {
  BATCH_HEADER_BYTES,
  emptyBatchHeader,
  isBatchValid,
  readBatchHeader,
  writeBatchHeader,
} from './log/batch.ts'
export type { Batched, BatchHeader } from './log/batch.ts'
export type { DedupeSettings } from './dedupe/duplicates.ts'
export type { PreparedIds } from './dedupe/prepared-ids.ts'
export { RestoredLog } from './restored/restored-log.ts'
export { StoredLog } from './restored/stored-log.ts'
export type { StoredMessage } from './restored/stored-log.ts'
export { TimeSlicer } from './time/time-slicer.ts'
export { batchesBetween } from './log/cut-batches.ts'
export { draftContext, openDraftLog } from './log/draft-log.ts'
export { Holes } from './log/holes.ts'
export { BatchScanner } from './log/reading/scan.ts'
export type { Damage } from './log/reading/scan.ts'
export { findPadding, PADDING_BYTE } from './log/disk/padding.ts'
export { isRefusedRangeName, RefusedRanges } from './log/disk/refused-ranges.ts'
export { DRAFT_SUFFIX, parseIndexName, parseSegmentName, Segment } from './log/disk/segment.ts'
export { isCompacted, isCompactedAt, isSuperseded } from './log/disk/superseded.ts'
export { readMissing } from './log/removed/missing-segments.ts'
export { unfinishedIn } from './part/missing-messages.ts'
export type { TopicLog } from './log/topic-log.ts'
export {
  decodeName,
  encodeName,
  SCHEDULES_FOLDER,
  checkpointsIn,
  readCheckpointFile,
  readState,
  STATE_FILE,
  TopicFolder,
} from './storage/topic-folder.ts'
export {
  CREATING_PREFIX,
  DELETING_PREFIX,
  readEpochFile,
  TopicFolders,
} from './storage/topic-folders.ts'
export { decodeState, FRESH_STATE, SCHEDULES_FORMAT } from './storage/stored-state.ts'
export type { NamedState, TopicState } from './storage/stored-state.ts'
export type { ClosedTopic } from './topic/closed-topic.ts'
export { decodeRestored, encodeRestored, RESTORED_FILE } from './restored/restored-file.ts'
export type { RestoredVersions } from './restored/restored-file.ts'
export {
  allParts,
  type AwaitedLeases,
  finishHandlers,
  outlastHandlers,
  runningHandlers,
  waitOutGrace,
} from './mounts/running-handlers.ts'
export {
  ASSUMED_SCOPE,
  DECLARED,
  isOfQueue,
  type DeclaredValues,
  decodeDeclared,
  HOLD_UNTIL,
  holdEndOf,
  encodeDeclared,
  splitDeclared,
  withoutAssumedScope,
} from './settings/declared.ts'
export {
  DEFAULT_MAX_MSG_TIMEOUT_MS,
  DEFAULT_MAX_REQ_TIMEOUT_MS,
  maxDeferMs,
  maxInFlightMs,
  maxOwnRunMs,
  maxPostponeMs,
  maxRequeueMs,
  type TimeFlags,
} from './settings/values/time-limits.ts'
export { type Intent, IntentReader, withMovedFrom } from './dedupe/intent.ts'
export { type IdState, holdsId, idStateIn } from './peek/id-state.ts'
export { asFoundBy } from './json/value-finder.ts'
export { lastRetryOf, readContent, replacedRunOf, resolvePublishId } from './peek/publish-id.ts'
export { type Replacement, type ReplaceResult, whenStored } from './log/outcomes.ts'
export { directiveIn } from './dedupe/directives.ts'
export {
  MAX_PERMIT_WAIT_MS,
  type PermitRequest,
  type Permits,
  type PermitSource,
} from './channel/rate/cluster-rate.ts'
export { CANCELLATION_MARKER } from './dedupe/directives.ts'
export { type Stopping, stopRuns } from './topic/stopping.ts'
export type { Ending } from './channel/finished/format.ts'
export type { MessageListener } from './channel/runs/watches.ts'
export { WatchedMessage } from './topic/watching.ts'
export type { Repeat } from './topic/repeats.ts'
export { forEachNumbered, type NumberedBatch } from './dedupe/numbered-batch.ts'
export { delayOf } from './base/delay.ts'
export type { LogSchedules } from './schedules/log-schedules.ts'
export { RUN_HEADER, type StoredSchedule } from './schedules/records.ts'
export { storeReceipt } from './schedules/receipts.ts'
export { mayWrite } from './schedules/scheduled-part.ts'
export { callKeyOf } from './dedupe/call-keys.ts'
export { childCountOf } from './log/parents.ts'
export { isFamily } from './publishing/family.ts'
