// The general finding: what daemons have logged, and no other finding explains.

import type { ShownSubject } from '@tsq/daemon'

import type { LoggedSnapshot } from '../../responses/stats/logged.ts'
import { bySeverity, finding, type Finding, limited, listed, waitText } from '../finding.ts'
import type { NodeReport } from '../report.ts'
import type { FindingCode } from '../table.ts'
import { lastAgeOf, totalOf } from './observed.ts'
import { ANY_FAILURE, CRASH, repeats, SIDE_EFFECT } from './recurrence.ts'

/** A serious line is a warning for this long, and then a notice. */
const RECENT_MS = 300_000
/** Ignored input is logged once a minute for as long as it arrives. */
const REPEATED_MS = 90_000

interface Subject {
  /**
   * The findings that report the trouble for as long as it matters. Without one of them, the line
   * tells of something that has passed, and is a notice.
   */
  readonly explainedBy: readonly FindingCode[]
  /** Whether a finding explains the line even if it does not name that daemon. */
  readonly isShared?: boolean
  /** Whether the line is a warning if no finding explains it. */
  readonly isSerious?: boolean
}

const SUBJECTS: Readonly<Record<ShownSubject, Subject>> = {
  auth: { explainedBy: ['AUTH_UNAVAILABLE'] },
  capacity: { explainedBy: ['CLIENTS_DENIED'], isSerious: true },
  clock: { explainedBy: ['CLOCK_DIFFERENCE'], isShared: true },
  cluster: {
    explainedBy: [
      'FLAPPING',
      'LINK_FAULT',
      'MACHINE_CUT_OFF',
      'MOVING',
      'NAME_UNRESOLVED',
      'NATS_SERVER_DOWN',
      'NATS_SERVER_MISSING',
      'NATS_SERVER_SLOW',
      'NODE_ABSENT',
      'NODE_SLOW',
      'NO_LEADER',
      'NO_QUORUM',
      'PARTITION_STALLED',
      'SHARD_UNREADABLE',
    ],
    isShared: true,
  },
  crash: { explainedBy: [] },
  discovery: { explainedBy: ['GOSSIP_SPLIT', 'NOT_REGISTERED', 'UNREACHABLE'], isShared: true },
  disk: { explainedBy: ['DELETED_EARLY', 'DISK_FAILING', 'SEGMENT_UNREADABLE', 'STATE_UNSAVED'] },
  // Anyone who reaches a port can cause these, so they are kept apart from the other warnings.
  input: { explainedBy: [] },
  jobs: { explainedBy: [], isSerious: true },
  loss: {
    explainedBy: [
      'CHANGES_LOST',
      'COPIES_LOST',
      'MESSAGES_LOST',
      'PARTITIONS_MISSING',
      'STRANDED_COPY',
      'STREAM_DAMAGED',
      'UNVERIFIED_COPY',
    ],
  },
  nats_config: { explainedBy: ['NATS_NOT_SYNCING', 'NATS_TOO_OLD'], isShared: true },
  nats_space: { explainedBy: ['NATS_FULL'], isShared: true },
  refusal: { explainedBy: ['PUBLISHES_REFUSED'] },
  reload: { explainedBy: [], isSerious: true },
  schedule: { explainedBy: ['SCHEDULE_FAILING'], isShared: true },
}

/** A line, and the address of the daemon that has logged it. */
export type DaemonLine = LoggedSnapshot & { readonly daemon: string }

export function loggedBy(nodes: readonly NodeReport[]): DaemonLine[] {
  return nodes.flatMap(({ address, node }) =>
    (node?.logged ?? []).map((line) => ({ ...line, daemon: address })),
  )
}

/** @param others all other findings of the same report. */
export function loggedFindings(
  lines: readonly DaemonLine[],
  others: readonly Finding[],
): Finding[] {
  const unexplained = lines
    .filter((line) => !isExplained(line, others))
    .toSorted((a, b) => a.last_age_ms - b.last_age_ms)
  const groups = Map.groupBy(unexplained, (line) =>
    line.about === 'crash'
      ? line.about
      : [
          line.level,
          isSerious(line),
          line.before_restart,
          line.text?.replaceAll(/\d+/g, '0'),
        ].join(),
  )
  return limited(bySeverity(Array.from(groups.values(), findingOf)))
}

/** Undefined for a line without a subject, or with one from a later release. */
function subjectOf({ about }: DaemonLine): Subject | undefined {
  return Object.hasOwn(SUBJECTS, about) ? SUBJECTS[about as ShownSubject] : undefined
}

function isExplained(line: DaemonLine, findings: readonly Finding[]): boolean {
  const subject = subjectOf(line)
  // Findings tell only of what the present process has seen.
  if (subject === undefined || line.before_restart === true) return false
  return findings.some(
    ({ code, cause }) =>
      subject.explainedBy.includes(code) &&
      (subject.isShared === true || cause.split(/[,.:]?(?: |$)/).includes(line.daemon)),
  )
}

function isSerious(line: DaemonLine): boolean {
  if (line.lasting !== true && line.last_age_ms >= RECENT_MS) return false
  const subject = subjectOf(line)
  if (subject === undefined) return line.level !== 'warn'
  return subject.isSerious === true && line.before_restart !== true
}

/** @param similar the lines of the same finding. */
function isOngoing(line: DaemonLine, similar: readonly DaemonLine[]): boolean {
  if (line.lasting === true) return line.level !== 'warn'
  if (line.about === 'crash') {
    // Each process logs only the crash of the one before it.
    return repeats(similar.filter(({ daemon }) => daemon === line.daemon).flatMap(agesOf), CRASH)
  }
  if (line.before_restart === true) return false
  if (line.about === 'input' && line.count > 1 && line.last_age_ms < REPEATED_MS) return true
  return repeats(agesOf(line), subjectOf(line)?.isShared === true ? SIDE_EFFECT : ANY_FAILURE)
}

function agesOf(line: DaemonLine): readonly number[] {
  return line.recurrence_ages_ms ?? [line.last_age_ms]
}

/** @param group has the latest line first. */
function findingOf(group: readonly DaemonLine[]): Finding {
  const last = group[0]!
  const daemons = listed([...new Set(group.map(({ daemon }) => daemon))].toSorted())
  const count = totalOf(group, last.level === 'warn' ? 'warning' : 'error')
  const restart = last.before_restart === true ? ' before a restart' : ''
  const lasting = last.lasting === true ? ', and the cause remains' : ''
  const text = last.text === undefined ? '' : `: ${last.text}`
  return finding('PROBLEM_LOGGED', {
    level: isSerious(last) ? 'warning' : 'notice',
    cause: `${daemons} logged ${count}${restart}, the last ${waitText(lastAgeOf(group))} ago${lasting}${text}`,
    isOngoing: group.some((line) => isOngoing(line, group)),
    advice: last.text === undefined ? 'withheld' : 'read',
  })
}
