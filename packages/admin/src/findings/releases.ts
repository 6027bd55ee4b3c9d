// Compares the releases of tsq that the nodes run.

import { finding, type Finding, listed } from './finding.ts'
import type { NodeReport } from './report.ts'

const byNumbers = new Intl.Collator('en', { numeric: true }).compare
const RELEASE = /^\d+\.\d+\.\d+/

/** Names the nodes that are behind the newest. NSQ's nsqd has no section `node`, and is left out. */
export function releaseFindings(reports: readonly NodeReport[]): Finding[] {
  const nodes = reports.filter(({ node }) => node !== undefined)
  const newest = nodes.map(releaseOf).toSorted(byNumbers).at(-1)
  const older = nodes.filter((one) => releaseOf(one) !== newest)
  if (older.length === 0) return []
  const names = older.map((one) => `${one.address} (${releaseOf(one) || 'unknown'})`)
  const cause = `tsq is older than ${newest} on ${listed(names)}`
  return [finding('OLDER_VERSION', { cause, advice: 'upgrade' })]
}

function releaseOf({ node }: NodeReport): string {
  return RELEASE.exec(node!.tsq_version)?.[0] ?? ''
}
