// Judges the queue `reports`: results, children, stopped jobs and stored schedules.

import type { Interval } from '../../partitions/limping/verdict/pauses.ts'
import { type Fault, overlaps, type Violation } from './record.ts'

export const REPORT_KINDS = ['result', 'family', 'stopped', 'schedule'] as const
export const PAGES = 3
/** A delivery that was under way when its cancellation was confirmed has arrived by then. */
const UNDER_WAY_MS = 2_000

/** One call of a handler. */
export interface ReportRun {
  /** A child's number, the due time of a schedule's run, or `own` for the report's own job. */
  readonly part: string
  readonly messageId: string
  readonly startMs: number
}

/** From the first attempt to add it until the user has the answer. */
export interface Report {
  readonly id: string
  readonly kind: (typeof REPORT_KINDS)[number]
  readonly startMs: number
  endMs: number
  readonly runs: ReportRun[]
  /** The result, or the reason why there is none. For a schedule, whether it was found before and after its removal. */
  answer?: string
  /** When its cancellation, or the removal of its schedule, was confirmed. */
  stoppedMs?: number
}

/** What a report's handlers produce if nothing is lost. */
export function expectedAnswer({ id, kind }: Pick<Report, 'id' | 'kind'>): string {
  if (kind === 'result') return `${id}/own`
  if (kind === 'family') return Array.from({ length: PAGES }, (_, n) => `${id}/${n}`).join()
  return kind === 'stopped' ? 'cancelled' : 'stored, removed'
}

export function judgeReports(reports: readonly Report[], faults: readonly Fault[]): Violation[] {
  return reports.flatMap((report) => problemsOf(report, faults))
}

export function missingReports(reports: readonly Report[]): string[] {
  const isRight = (one: Report): boolean => one.answer === expectedAnswer(one)
  return REPORT_KINDS.filter((kind) => !reports.some((one) => one.kind === kind && isRight(one)))
}

function problemsOf(report: Report, faults: readonly Fault[]): Violation[] {
  const { id, answer, runs, startMs, endMs, stoppedMs = Infinity } = report
  const problems: Violation[] = []
  const during = (span: Interval): Fault[] => faults.filter((fault) => overlaps(fault, span))
  if (answer === undefined) {
    problems.push({ kind: 'loss', atMs: startMs, text: `${id} has got no answer` })
  } else if (answer !== expectedAnswer(report)) {
    const lacksRecord = /\b(?:lost|no_result|not_found|unknown)\b/.test(answer)
    // A parent dies of a child whose record a full disk has not taken.
    const hasLostChild = report.kind === 'family' && answer === 'dead'
    if (!(lacksRecord || hasLostChild) || !during(report).some(({ fillsDisk }) => fillsDisk))
      problems.push({ kind: 'answer', atMs: endMs, text: `${id} has got "${answer}"` })
  }
  for (const [i, run] of runs.entries()) {
    const atMs = run.startMs
    const first = runs.slice(0, i).find(({ part }) => part === run.part)
    if (first !== undefined && first.messageId !== run.messageId)
      problems.push({ kind: 'repeat', atMs, text: `${id}/${run.part} was stored twice` })
    else if (first !== undefined && during({ startMs: first.startMs, endMs: atMs }).length === 0)
      problems.push({ kind: 'repeat', atMs, text: `${id}/${run.part} has run twice` })
    // A schedule's job that was already waiting may run later, but a stopped job never runs again.
    if (report.kind === 'stopped' && atMs > stoppedMs + UNDER_WAY_MS)
      problems.push({ kind: 'undone', atMs, text: `${id} has run after it was stopped` })
    if (report.kind === 'schedule' && Number(run.part) > stoppedMs + UNDER_WAY_MS)
      problems.push({ kind: 'undone', atMs, text: `${id} has come due after its removal` })
  }
  return problems
}
