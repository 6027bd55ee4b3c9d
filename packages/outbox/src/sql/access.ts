// Finds what would make the outbox's statements skip rows without an error.

import { policyEffect, type Queryable, skippedRowsOf, unindexedPolicyEffect } from '@tsq/postgres'

import { quoted } from '../names.ts'
import { ineffective, type OutboxDatabaseError } from './database-error.ts'
import type { OutboxSession } from './session.ts'

const REMEDY = 'give this role a policy FOR ALL USING (true)'
/** Only so many visible rows are read to find a hidden one. */
const SAMPLE_ROWS = 1_000

export interface Access {
  /** Why the rows that can be read may not be all. */
  readonly hides: string | undefined
  /** Why no row can be deleted. */
  readonly keeps: string | undefined
}

export async function accessTo(session: OutboxSession, table: string): Promise<Access> {
  const name = quoted(table)
  const [row] = await session.read((database) =>
    database.query<{ hasPolicies: boolean; mayDelete: boolean }>({
      text: `SELECT row_security_active($1::text) AS "hasPolicies", has_table_privilege($1, 'DELETE') AS "mayDelete"`,
      values: [name],
    }),
  )
  let hides: string | undefined
  let keeps = row!.mayDelete ? undefined : `permission denied to DELETE from ${table}`
  if (!row!.hasPolicies) return { hides, keeps }
  if (await hidesRows(session, name)) hides = `row-level security hides rows of ${table}; ${REMEDY}`
  if (keeps === undefined) {
    const text = `DELETE FROM ${name}`
    if ((await session.read((database) => policyEffect(database, { text }, false))).blocksAll)
      keeps = `row-level security has no policy for DELETE on ${table}; ${REMEDY}`
  }
  return { hides, keeps }
}

async function hidesRows(session: OutboxSession, name: string): Promise<boolean> {
  const text = `SELECT FROM ${name} ORDER BY seq LIMIT ${SAMPLE_ROWS}`
  const oldest = await session.read((database) => policyEffect(database, { text }, true))
  if (oldest.blocksAll || oldest.hasSkipped) return true
  const committing: Queryable = { query: (query) => session.write(query) }
  const sample = `SELECT FROM ${name} LIMIT ${SAMPLE_ROWS}`
  // A sequential scan also reads the space of deleted rows, so it runs only if an index has answered part of the policy.
  const { filters } = await unindexedPolicyEffect(committing, sample, false)
  if (filters === oldest.filters) return false
  return (await unindexedPolicyEffect(committing, sample, true)).hasSkipped
}

/** The error for a statement that changed fewer rows than it selected. */
export function skipped(command: string, table: string, count: number): OutboxDatabaseError {
  const text = `${command} skipped ${count} of its rows in ${table}, because of row-level security or a trigger; ${REMEDY}`
  return ineffective(text, table)
}

/** Rethrows the error of a statement that moves rows, with the cause if it has skipped some. */
export function explainSkipped(error: Error, from: string, to: string): never {
  const rows = skippedRowsOf(error)
  if (rows === undefined) throw error
  throw skipped(rows.command, rows.command === 'DELETE' ? from : to, rows.count)
}
