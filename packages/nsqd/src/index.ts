export { importDataPath } from './offline/import/import-data-path.ts'
export type { ImportOptions } from './offline/import/import-data-path.ts'
export { describeReplaced, describeUnimported } from './offline/import/leftovers.ts'
export { removeOldFiles } from './offline/import/old-files.ts'
export { importState } from './offline/import/records.ts'
export type { ImportReport } from './offline/import/records.ts'
export { Nsqd } from './nsqd.ts'
export { main } from './main.ts'
export { hostChannel } from './lookup/host-channels.ts'
export { nsqdOptions, nsqdRules, restrictsAccess } from './options/options.ts'
export type { NsqdOptions } from './options/options.ts'
export { checkConfig } from './check-config.ts'
export { problemsOfSettings } from './options/topics.ts'
export {
  CHANNEL_SETTINGS,
  expectedWhere,
  parseFailure,
  parsePosition,
  parseWhere,
  POSITION_SYNTAX,
  SETTINGS,
  WHERE,
} from '@tsq/broker'
export { registerMetrics } from './stats/metrics/route.ts'
export { stayAlive, SystemClock } from './system/system-clock.ts'
export { NSQ_VERSION, VERSION_TEXT } from './version.ts'
export { backUp } from './offline/backup/backup.ts'
export { identifyBackup } from '@tsq/cluster'
export type { BackupReport } from './offline/backup/report.ts'
export { checkEmpty, restoreBackup, verifyBackup } from './offline/backup/restore.ts'
export { checkDataPath, checkDrained, describeDataPath } from './offline/check/data-path.ts'
export type { ChannelReport, DataPathReport, Finding, TopicReport } from './offline/check/report.ts'
export type { Progress } from '@tsq/cluster'
export { loadUsers } from './auth/access.ts'
