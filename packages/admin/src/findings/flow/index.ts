// Findings that start from what each node has observed of its messages.

import { differenceFindings } from '../differences.ts'
import { type Finding, limited, listed, notChecked } from '../finding.ts'
import type { Queue } from '../queues.ts'
import type { NodeReport } from '../report.ts'
import { clientFindings } from './clients.ts'
import { connectionFindings, denialFindings } from './denials.ts'
import { discardFindings } from './discards.ts'
import { refusalFindings } from './refusals.ts'
import { pointerFindings } from './pointers.ts'
import { stallFindings } from './stalls.ts'
import { timedPauseFindings } from './timed-pauses.ts'

export function flowFindings(
  nodes: readonly NodeReport[],
  queues: readonly Queue[],
  maxUnconsumedMs = Infinity,
): Finding[] {
  const found = limited([
    ...refusalFindings(nodes),
    ...stallFindings(nodes, queues, maxUnconsumedMs),
    ...timedPauseFindings(nodes),
    ...discardFindings(nodes),
    ...clientFindings(nodes),
    ...pointerFindings(nodes),
    ...differenceFindings(nodes),
  ])
  found.push(...connectionFindings(nodes), ...denialFindings(nodes))
  const unchecked = nodes.filter(({ flow }) => flow === undefined).map(({ address }) => address)
  if (unchecked.length === 0) return found
  const what = `refusals, stalls, discards and JSON pointers on ${listed(unchecked)}`
  return [...found, notChecked(what, 'NSQ, and tsq up to 0.3.0, do not report them.', 'upgrade')]
}
