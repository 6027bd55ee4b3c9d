// A separate entry point, so that nsqd does not load this code.

export { backUpCluster } from './backup.ts'
export {
  connectionProblems,
  maxBytesOption,
  natsAccessOf,
  natsConnectionOptions,
  withCluster,
} from './connection.ts'
export type { NatsConnectionOptions } from './connection.ts'
export type { ClusterContext } from './context.ts'
export { restoreCluster } from './restore.ts'
export { summarize, verifyClusterBackup } from './saved.ts'
export type { ClusterBackupReport } from './saved.ts'
