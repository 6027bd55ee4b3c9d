// Judges the output of `tsq status --json`. It uses no code of tsq.

import {
  codesNaming,
  findingsIn,
  harmfulAdvice,
  type Names,
} from '../../partitions/limping/verdict/advice.ts'
import type { Interval, Pause } from '../../partitions/limping/verdict/pauses.ts'
import type { TimedEvent } from './messages.ts'
import { type Fault, LOCAL_TOPIC, type MachineInterval, type Violation } from './record.ts'

/** A refusal must be reported for at least this long. */
const RECENT_MS = 60_000
/**
 * A node warns for this long that a full disk has cost records of finished jobs. It warns of lost
 * ids for `dedupe_for`, whose default is the same.
 */
const LOSSES_MS = 300_000
const LOST_RECORDS =
  /^PROBLEM_LOGGED: .*(records of finished messages up to \S+ are deleted early|messages end without a record)/
const LOST_IDS = new RegExp(`^DELETED_EARLY: .* of topic ${LOCAL_TOPIC} .* despite dedupe_for$`)
/**
 * A power cut can tear a segment that is no longer the last, and nsqd cannot tell that from damage.
 * Only the local topic is neither synced nor replicated. Its messages have their own verdict.
 */
const TORN_SEGMENT = new RegExp(
  String.raw`^PROBLEM_LOGGED: machine-(\d)\S* logged 1 error, .*: TOPIC\(${LOCAL_TOPIC}\): skipped damaged data: .* contain no valid batch$`,
)

export interface Expectation {
  readonly culprits: readonly Names[]
  readonly healthy: readonly Names[]
  /** Whether the fault has lasted so long that a finding must name the culprits. */
  readonly isDue: boolean
  readonly allowsNotice?: boolean | undefined
}

/** What is wrong with the report during a fault. */
export function judgeDiagnosis(output: string, expected: Expectation): string[] {
  const { culprits, healthy, isDue, allowsNotice } = expected
  const isMissed =
    isDue &&
    culprits.length > 0 &&
    codesNaming(output, culprits, healthy, allowsNotice).length === 0
  const missed = `tsq status does not name ${culprits.map(([address]) => address).join(' and ')}`
  return [...harmfulAdvice(output, healthy), ...(isMissed ? [missed] : [])]
}

/** The errors and warnings. */
export function alarmsIn(output: string): string[] {
  return findingsIn(output)
    .filter(({ level }) => level === 'error' || level === 'warning')
    .map(({ code, cause }) => `${code}: ${cause}`)
}

/**
 * A cluster that has recovered may warn only of the records and ids that a recent full disk has cost,
 * and of a torn segment on a machine that has lost unsynced writes.
 */
export function falseAlarms(
  output: string,
  faults: readonly Fault[],
  syncFailures: readonly MachineInterval[],
  nowMs: number,
): string[] {
  const wasFull = faults.some(
    ({ fillsDisk, endMs }) => fillsDisk === true && nowMs < endMs + LOSSES_MS,
  )
  const isTorn = (alarm: string): boolean =>
    syncFailures.some(({ machine }) => String(machine) === TORN_SEGMENT.exec(alarm)?.[1])
  return alarmsIn(output).filter(
    (alarm) => !(wasFull && (LOST_RECORDS.test(alarm) || LOST_IDS.test(alarm))) && !isTorn(alarm),
  )
}

/** One run of `tsq status`. */
export interface StatusRun extends Interval {
  readonly hasAlarm: boolean
  readonly namesRefusals: boolean
  /** For how long all nodes have been running. A node counts refusals from its start. */
  readonly upMs: number
}

export function statusRunOf(output: string, interval: Interval): StatusRun {
  const namesRefusals = findingsIn(output).some(({ code }) => code === 'PUBLISHES_REFUSED')
  const { nodes } = JSON.parse(output) as { readonly nodes: readonly { upMs: number | null }[] }
  return {
    ...interval,
    hasAlarm: alarmsIn(output).length > 0,
    namesRefusals,
    upMs: Math.min(...nodes.map(({ upMs }) => upMs ?? 0)),
  }
}

/** The runs that raised no alarm, and did not mention that a node had just refused a publish. */
export function missedRefusals(
  runs: readonly StatusRun[],
  history: readonly TimedEvent[],
): Violation[] {
  // Only a node's answer has an error code. The other failures are those of connections.
  const refusals = history.flatMap((event) =>
    event.type === 'failed' && /\bE_[A-Z]/.test(event.reason) ? [event] : [],
  )
  return runs
    .filter(({ hasAlarm, namesRefusals }) => !hasAlarm && !namesRefusals)
    .flatMap(({ startMs, endMs, upMs }): Violation[] => {
      const fromMs = endMs - Math.min(upMs, RECENT_MS)
      const missed = refusals.find(({ atMs }) => atMs > fromMs && atMs < startMs)
      if (missed === undefined) return []
      return [
        { kind: 'status', atMs: startMs, text: `tsq status omits a refusal: ${missed.reason}` },
      ]
    })
}

/**
 * The runs that raised no alarm although a key had stood still for longer than the limit, whether
 * its publishes were refused or its messages were stalled or lost.
 */
export function missedPauses(
  runs: readonly StatusRun[],
  pauses: readonly Pause[],
  limitMs: number,
): Violation[] {
  return runs
    .filter(({ hasAlarm }) => !hasAlarm)
    .flatMap((run): Violation[] => {
      const missed = pauses.find(
        ({ endMs, netMs }) => endMs >= run.endMs && netMs - (endMs - run.startMs) > limitMs,
      )
      if (missed === undefined) return []
      return [
        {
          kind: 'status',
          atMs: run.startMs,
          text: `tsq status raised no alarm while ${missed.subject} stood still`,
        },
      ]
    })
}
