// What every nsqd needs: flags, errors, types, and functions that read the cluster's state. None of the code that runs a
// cluster is loaded from here.

export {
  BackupError,
  BackupReader,
  damaged,
  identifyBackup,
  NODE_VERSION,
  preambleOf,
} from './backup/envelope.ts'
export type { OnProgress, Progress } from './backup/progress.ts'
export { protectorIn } from './partitions/catalog/protection.ts'
export { coversAlone, gapsIn, heldThroughout, type Holdings } from './partitions/calls/coverage.ts'
export type { NoAnswer, RouteCall } from './partitions/calls/route-calls.ts'
export type { Change } from './partitions/catalog/changes.ts'
export type { Layout } from './partitions/catalog/entry.ts'
export {
  allPartitions,
  channelIn,
  countSince,
  fixedSettings,
  KEY_SETTINGS,
  hasApplied,
  impliedIn,
  PAUSE_MS,
  SCHEDULES_SHARD,
  joinedEpochs,
  settingsOf,
  type TopicEntry,
  undrainedPartitions,
  unfinishedRestore,
  widthOf,
} from './partitions/catalog/entry.ts'
export { seekOf } from './partitions/catalog/seek.ts'
export type { Coordinator } from './partitions/coordinator/coordinator.ts'
export type { Departure } from './partitions/departure.ts'
export { NODE_IDENTITY } from './partitions/direct/greeting.ts'
export {
  AmbiguousDeletion,
  ChangeOutdated,
  ChangeRefused,
  TopicProtected,
  ResizeFailed,
  StillCopying,
} from './partitions/errors.ts'
export type { CallOutcome } from './partitions/exchange/lease-formats.ts'
export { applyAction } from './partitions/leases/response.ts'
export type { LeaseAction } from './partitions/exchange/lease-formats.ts'
export { missingPartitions, warnOfMissingPartitions } from './partitions/missing-partitions.ts'
export type { KnownBacklog } from './partitions/peers/backlogs.ts'
export type { StandbyState } from './partitions/shards/standby/standbys.ts'
export type { StrandedCopies, StrandedCopy } from './partitions/shards/stranded/stranded-copies.ts'
export type { Replication } from './replication.ts'
export { explainMissingLibrary, natsOptionsOf } from './replication/connecting.ts'
export {
  listOf,
  replicationOptions,
  replicationRules,
  whySyncingIsUnknown,
} from './replication/options.ts'
export { replicationLines, replicationSnapshot } from './replication/stats.ts'
export type { ReplicationView } from './replication/stats.ts'
export { STRANDED_MARK } from './replication/stream/replica-streams.ts'
