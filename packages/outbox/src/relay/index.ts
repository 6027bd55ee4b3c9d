// The relay and its tables, for the `tsq outbox` commands.

export { DEFAULT_TABLE, isTableName, TABLE_RULE } from '../names.ts'
export { POOL_DEFAULTS, PRODUCER_DEFAULTS, Relay } from './relay.ts'
export { TopicCheck } from './topic-check.ts'
export { accessTo } from '../sql/access.ts'
export { FailedRows } from '../sql/failed-rows.ts'
export type { FailedRow } from '../sql/failed-rows.ts'
export { schemaSql } from '../sql/schema.ts'
export { OutboxSession } from '../sql/session.ts'
export { OutboxTable } from '../sql/table.ts'
