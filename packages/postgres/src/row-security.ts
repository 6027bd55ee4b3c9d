// Row-level security makes a statement skip rows without an error. Its plan shows whether it does.

import type { Query, Queryable } from './connection.ts'

interface PlanNode {
  readonly 'Node Type': string
  readonly 'Parent Relationship'?: string
  readonly 'Actual Loops'?: number
  readonly 'Rows Removed by Filter'?: number
  readonly Filter?: string
  readonly Plans?: readonly PlanNode[]
}

/** Beside a condition of the statement, the planner keeps a constant policy as a filter. */
const NEVER = /^false$|^\(false AND /

const WITHOUT_INDEXES = `SELECT set_config('enable_seqscan', 'on', true), set_config(name, 'off', true)
  FROM unnest('{enable_indexscan,enable_indexonlyscan,enable_bitmapscan,enable_partition_pruning,constraint_exclusion}'::text[]) AS name`

export interface PolicyEffect {
  /** No row can pass, as without any policy. */
  readonly blocksAll: boolean
  /** The conditions that are evaluated for each row; empty if there are none. */
  readonly filters: string
  /** Rows were skipped when the statement ran. */
  readonly hasSkipped: boolean
}

/**
 * @param statement on one table, with no condition that an index does not answer.
 * @param runs whether to execute it, without which only constant policies are evaluated.
 */
export function policyEffect(
  database: Queryable,
  { text, values }: Query,
  runs: boolean,
): Promise<PolicyEffect> {
  return effectOf(database, { text: explained(text, runs), values })
}

/**
 * Where an index or the choice of partitions answers a policy, the plan counts no skipped rows. This plan uses neither,
 * so its `filters` are the whole policy.
 *
 * @param database must end the transaction after each query, since its planner settings are changed.
 * @param text a statement on one table, without a condition.
 */
export function unindexedPolicyEffect(
  database: Queryable,
  text: string,
  runs: boolean,
): Promise<PolicyEffect> {
  return effectOf(database, { text: `${WITHOUT_INDEXES}; ${explained(text, runs)}` })
}

function explained(text: string, runs: boolean): string {
  return `EXPLAIN (FORMAT JSON, ANALYZE ${runs}) ${text}`
}

async function effectOf(
  database: Queryable,
  query: Pick<Query, 'text' | 'values'>,
): Promise<PolicyEffect> {
  const [row] = await database.query<{ 'QUERY PLAN': [{ Plan: PlanNode }] }>(query)
  const scans = scansIn(row!['QUERY PLAN'][0].Plan)
  return {
    blocksAll: scans.every((scan) => scan['Actual Loops'] === 0 || NEVER.test(scan.Filter ?? '')),
    filters: scans.flatMap((scan) => scan.Filter ?? []).join(),
    hasSkipped: scans.some((scan) => (scan['Rows Removed by Filter'] ?? 0) > 0),
  }
}

/** Leaves out the subqueries of policies. */
function scansIn(node: PlanNode): PlanNode[] {
  if (node['Parent Relationship']?.endsWith('Plan')) return []
  return node['Node Type'].endsWith(' Scan') ? [node] : (node.Plans ?? []).flatMap(scansIn)
}
