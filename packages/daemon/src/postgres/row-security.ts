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

export interface PolicyEffect {
  /** No row can pass, as without any policy. */
  readonly blocksAll: boolean
  /** A policy has a condition, which is evaluated for each row. */
  readonly hasFilter: boolean
  /** Rows were skipped when the statement ran. */
  readonly hasSkipped: boolean
}

/**
 * @param statement on one table, with no condition that an index does not answer.
 * @param runs whether to execute it, without which only constant policies are evaluated.
 */
export async function policyEffect(
  database: Queryable,
  statement: Query,
  runs: boolean,
): Promise<PolicyEffect> {
  const [row] = await database.query<{ 'QUERY PLAN': [{ Plan: PlanNode }] }>({
    text: `EXPLAIN (FORMAT JSON, ANALYZE ${runs}) ${statement.text}`,
    values: statement.values,
  })
  const scans = scansIn(row!['QUERY PLAN'][0].Plan)
  return {
    blocksAll: scans.every((scan) => scan['Actual Loops'] === 0 || NEVER.test(scan.Filter ?? '')),
    hasFilter: scans.some((scan) => scan.Filter !== undefined),
    hasSkipped: scans.some((scan) => (scan['Rows Removed by Filter'] ?? 0) > 0),
  }
}

/** Leaves out the subqueries of policies. */
function scansIn(node: PlanNode): PlanNode[] {
  if (node['Parent Relationship']?.endsWith('Plan')) return []
  return node['Node Type'].endsWith(' Scan') ? [node] : (node.Plans ?? []).flatMap(scansIn)
}
