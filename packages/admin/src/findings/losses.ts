// Findings about what NATS has lost. One accident is noticed for each partition and each copy.

import { finding, type Finding, limited, nodeLink, waitText } from './finding.ts'
import type { NodeReport } from './report.ts'

/** A loss is an error for this long, and then a notice until the node restarts. */
const RECENT_LOSS_MS = 3_600_000
const RESTORED = 'A backup has been restored since, which lacks whatever came after it.'

export function lossFindings(nodes: readonly NodeReport[]): Finding[] {
  const delivered = nodes.flatMap(({ replication }) => replication?.delivered_copies ?? [])
  const found = nodes.flatMap(({ address, replication }) =>
    (replication?.losses ?? []).map(
      ({ what, age_ms: ageMs, recovered, catalog, stream, restored }) => {
        const noticed = `${what}, as ${address} noticed ${waitText(ageMs)} ago.`
        const cause = restored === true ? `${noticed} ${RESTORED}` : noticed
        const link = nodeLink(address)
        const level = ageMs < RECENT_LOSS_MS && restored !== true ? 'error' : 'notice'
        if (recovered) return finding('COPIES_LOST', { cause, link, advice: 'explain' })
        if (catalog === true)
          return finding('CHANGES_LOST', { cause, link, level, advice: 'settings' })
        if (!delivered.some((copy) => copy.stream === stream && copy.age_ms <= ageMs))
          return finding('MESSAGES_LOST', { cause, link, level, advice: 'nats' })
        // A later leader may have had more than that copy, so the report stays.
        const outcome = 'Its stranded copy has been delivered since.'
        return finding('MESSAGES_LOST', {
          cause: `${cause} ${outcome}`,
          link,
          level: 'notice',
          advice: 'nats',
        })
      },
    ),
  )
  return limited(found)
}
