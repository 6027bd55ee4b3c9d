// The catalog and its entries for schedules, which nsqd keeps on NATS or in files.

export { Catalog } from './catalog.ts'
export { advance, changed, SCHEDULES } from './schedule-entry.ts'
export type { Definition, Run, ScheduleEntry, Tenure } from './schedule-entry.ts'
export { Deadline } from '../deadline.ts'
export { pause, retryForever } from '../../replication/retry.ts'
export type { CatalogStore, StoredValue } from '../../replication/transport.ts'
export { fixedSettings, KEY_SETTINGS } from './entry.ts'
