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
  // A cluster refuses results until all its nodes have them, so such a node has missed the upgrade.
  const hasMissed = older.some((one) => releaseOf(one) === '') && nodes.some(hasReplicatedResults)
  const names = older.map((one) => `${one.address} (${releaseOf(one) || '0.8.0 or earlier'})`)
  const effect = hasMissed
    ? '. Calls about jobs with results or children can fail because of that'
    : ''
  return [
    finding('OLDER_VERSION', {
      level: hasMissed ? 'warning' : 'notice',
      cause: `tsq is older than ${newest} on ${listed(names)}${effect}`,
      advice: 'upgrade',
    }),
  ]
}

/** Empty if the node does not report it. */
function releaseOf({ node }: NodeReport): string {
  return RELEASE.exec(node?.tsq_version ?? '')?.[0] ?? ''
}

function hasReplicatedResults({ topics }: NodeReport): boolean {
  return topics
    .values()
    .some(
      ({ replicated, setting_hashes: hashes = [] }) =>
        replicated === true && hashes.some((one) => /(?:^|\/)keep_results=/.test(one)),
    )
}
