// Findings that start from what each node has observed of its messages.

import { differenceFindings } from '../differences.ts'
import { type Finding, limited, listed, notChecked } from '../finding.ts'
import type { Queue } from '../queues.ts'
import type { NodeReport } from '../report.ts'
import { clientFindings } from './clients.ts'
import { connectionFindings, denialFindings } from './denials.ts'
import { discardFindings } from './discards.ts'
import { Expectations } from './expectations.ts'
import { growthFindings } from './growth.ts'
import { refusalFindings } from './refusals.ts'
import { filterFindings, unmatchedFindings } from './filters.ts'
import { pointerFindings } from './pointers.ts'
import { stallFindings } from './stalls.ts'
import { timedPauseFindings } from './timed-pauses.ts'

export function flowFindings(
  reports: readonly NodeReport[],
  queues: readonly Queue[],
  maxUnconsumedMs = Infinity,
): Finding[] {
  const expectations = new Expectations(reports)
  const nodes = reports.map((node) => expectations.applyTo(node))
  const found = limited([
    ...refusalFindings(nodes),
    ...expectations.overdueFindings,
    ...stallFindings(nodes, queues, maxUnconsumedMs),
    ...growthFindings(nodes),
    ...timedPauseFindings(nodes),
    ...discardFindings(nodes),
    ...clientFindings(nodes),
    ...pointerFindings(nodes),
    ...differenceFindings(nodes, expectations),
    ...filterFindings(nodes),
    ...unmatchedFindings(nodes),
  ])
  found.push(
    ...connectionFindings(nodes),
    ...denialFindings(nodes),
    ...expectations.unmeasuredFindings,
  )
  const unchecked = nodes.filter(({ flow }) => flow === undefined).map(({ address }) => address)
  if (unchecked.length === 0) return found
  const what = `refusals, stalls, discards and JSON pointers on ${listed(unchecked)}`
  return [...found, notChecked(what, "NSQ's nsqd does not report them.", 'upgrade')]
}
