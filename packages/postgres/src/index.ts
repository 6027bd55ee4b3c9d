// Connections to PostgreSQL, for feeds and the outbox. Importing this does not load pg.

export { expectWritable } from './connection.ts'
export type { PostgresTransaction, Query, Queryable } from './connection.ts'
export { PostgresDatabase } from './database.ts'
export { INDEX_PLANS } from './pool.ts'
export type { PostgresPool } from './pool.ts'
export { policyEffect, unindexedPolicyEffect } from './row-security.ts'
export { failIfSkipped, skippedRowsOf } from './skipped-rows.ts'
export { postgresUrlProblem } from './url.ts'
