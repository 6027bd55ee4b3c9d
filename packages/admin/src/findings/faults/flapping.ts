// A fault that comes and goes passes the tests that status runs between two dropouts. The nodes remember it.

import { finding, type Finding, waitText } from '../finding.ts'
import type { Diagnosed } from './links.ts'

/** With this many failures, the last of them this recent, the next must be expected. */
const ONGOING = { failures: 3, withinMs: 60_000 }

/** Names each nsqd and NATS server that most nodes have seen fail more than once. */
export function flappingFindings(nodes: readonly Diagnosed[]): Finding[] {
  const diagnoses = nodes.flatMap(({ replication }) => replication?.diagnosis ?? [])
  const records = diagnoses
    .flatMap(({ probations = [] }) => probations)
    .filter(({ failures }) => failures > 1)
    // A node that does not respond has findings of its own.
    .filter(({ kind, name }) => kind === 'nats' || nodes.some(({ address }) => address === name))
    .toSorted((a, b) => b.failures - a.failures)
  return [...Map.groupBy(records, ({ kind, name }) => `${kind} ${name}`).values()].flatMap(
    (group) => {
      // The worst record that a majority confirms.
      const record = group[Math.floor(diagnoses.length / 2)]
      if (record === undefined) return []
      const { kind, name, failures, healthy_ms: healthyMs, left_ms: leftMs } = record
      return finding('FLAPPING', {
        level: failures >= ONGOING.failures && healthyMs < ONGOING.withinMs ? 'warning' : 'notice',
        cause: `${kind === 'nats' ? 'NATS server' : 'nsqd'} ${name} has failed ${failures} times, last ${waitText(healthyMs)} ago. The nodes prefer the others until it has been healthy for another ${waitText(leftMs)}.`,
        advice: 'machine',
      })
    },
  )
}
