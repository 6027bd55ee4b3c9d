// Judges the jobs by docs/guarantees.md. It uses no code of tsq.

import { LIMIT_MS, seconds } from '../../partitions/limping/verdict/judge.ts'
import type { Pause } from '../../partitions/limping/verdict/pauses.ts'
import {
  ATTEMPTS,
  type Fault,
  isDone,
  isOwed,
  type Job,
  type JobRecord,
  type Outage,
  overlaps,
  RETRY_MS,
  type Run,
  type Violation,
} from './record.ts'

/** A crash loses what happened since the last checkpoint, which is a few seconds at most. */
export const CHECKPOINT_MS = 5_000
/** Due times pass through the clocks of PostgreSQL, the relay and nsqd. */
const CLOCK_SLACK_MS = 100

/** Call it once everything has had time to run. */
export function lostJobs({ jobs }: JobRecord): Violation[] {
  return jobs
    .filter((job) => isOwed(job) && !isDone(job))
    .map(({ id, committedMs, runs }) => ({
      kind: 'loss',
      atMs: committedMs,
      text: `${id} is not done, after ${runs.length} runs`,
    }))
}

/** Everything but loss and progress. */
export function judgeJobs(record: JobRecord): Violation[] {
  return [
    ...record.jobs.flatMap(unwantedRuns),
    ...byKey(record.jobs).flatMap((jobs) => overtakings(jobs, record.faults)),
    ...record.jobs.flatMap((job) => repeats(job, record)),
    ...record.jobs.flatMap((job) => wastedAttempts(job, record.faults)),
  ]
}

/** The time for which each run could have started, and for which each job is still waiting. */
export function jobPauses({ jobs, returnsMs }: JobRecord, nowMs: number): Pause[] {
  return byKey(jobs).flatMap((ofKey) => {
    const ofAll = ofKey.flatMap(({ runs }) => runs)
    const pauseOf = (job: Job, previous: Run | undefined, endMs: number): Pause => {
      const keyIsFree = ofAll
        .filter(({ startMs }) => startMs < endMs)
        .map((run) => run.endMs + (run.outcome === 'failed' ? RETRY_MS : 0))
      const mayBeDead = job.kind === 'doomed' && previous !== undefined
      const returned = mayBeDead ? returnsMs.filter((atMs) => atMs < endMs) : []
      const readyMs = Math.max(job.committedMs, job.dueMs, ...keyIsFree, ...returned)
      const startMs = Math.min(readyMs, endMs)
      return { subject: job.id, startMs, endMs, netMs: endMs - startMs }
    }
    return ofKey.flatMap((job) => {
      const { runs, kind } = job
      const ended = runs.map(({ startMs }, i) => pauseOf(job, runs[i - 1], startMs))
      const isWaiting = !isDone(job) && !(kind === 'doomed' && runs.length > 0)
      return isWaiting ? [...ended, pauseOf(job, runs.at(-1), nowMs)] : ended
    })
  })
}

/**
 * Nothing can flow while all machines are down, so the times before and after that count apart.
 *
 * @param pollMs for a consumer that uses discovery. It has lost all of its connections and asks one
 *   machine in each poll, so it may waste a poll on the one that stays down.
 */
export function apartFrom(outages: readonly Outage[], pause: Pause, pollMs = 0): Pause {
  const outage = outages.find((one) => overlaps(one, pause))
  if (outage === undefined) return pause
  const endMs = outage.endMs + (outage.leavesOneDown === true ? pollMs : 0)
  const longerMs = Math.max(0, outage.startMs - pause.startMs, pause.endMs - endMs)
  return { ...pause, netMs: Math.min(pause.netMs, longerMs) }
}

export function stalls(pauses: readonly Pause[], limitMs = LIMIT_MS): Violation[] {
  return pauses
    .filter(({ netMs }) => netMs > limitMs)
    .map(({ subject, startMs, netMs }) => ({
      kind: 'progress',
      atMs: startMs,
      text: `${subject} has waited for ${seconds(netMs)} s`,
    }))
}

/** Whether a fault explains why `next` has followed `run`. */
export function isExcused(run: Run, next: Run, faults: readonly Fault[]): boolean {
  const atMs = Math.min(run.endMs, next.startMs)
  return faults.some(({ startMs, endMs, workers, keepsLeases = false }) => {
    const durableMs = startMs - CHECKPOINT_MS
    if (workers?.includes(run.worker) === false) return false
    if (keepsLeases && run.startMs < durableMs && atMs > startMs) return false
    return atMs >= durableMs && atMs <= endMs
  })
}

function unwantedRuns(job: Job): Violation[] {
  const [first] = job.runs
  if (first === undefined) return []
  const { startMs: atMs } = first
  const violation = (why: string): Violation[] => [
    { kind: 'unwanted', atMs, text: `${job.id} has run ${why}` },
  ]
  if (job.isCancelled) return violation('although it was cancelled')
  if (!isOwed(job)) return violation('although it was rolled back')
  return atMs < job.dueMs - CLOCK_SLACK_MS ? violation(`${seconds(job.dueMs - atMs)} s early`) : []
}

/** A job may first start only when the one before it is done or dead. A lost job is reported as that. */
function overtakings(jobs: readonly Job[], faults: readonly Fault[]): Violation[] {
  const started = jobs.filter(({ runs }) => runs.length > 0)
  return started.slice(1).flatMap(({ id, runs }, i): Violation[] => {
    const atMs = runs[0]!.startMs
    const earlier = started[i]!
    const ended = earlier.runs.filter(({ endMs }) => endMs <= atMs)
    if (ended.some((run) => run.outcome === 'done' || isLast(run))) return []
    // A fault can use up the last attempt with a delivery that reaches no worker.
    const last = ended.at(-1)
    if (last?.attempt === ATTEMPTS - 1 && isExcused(last, runs[0]!, faults)) return []
    return [{ kind: 'order', atMs, text: `${id} has started before ${earlier.id} was settled` }]
  })
}

function repeats({ id, kind, runs }: Job, { faults, returnsMs }: JobRecord): Violation[] {
  return runs.slice(1).flatMap((next, i): Violation[] => {
    const run = runs[i]!
    const isRetry = run.outcome === 'failed' && !isLast(run) && next.attempt > run.attempt
    const isReturned =
      kind === 'doomed' &&
      run.outcome === 'failed' &&
      next.attempt === 1 &&
      returnsMs.some((atMs) => atMs > run.startMs - CHECKPOINT_MS && atMs < next.startMs)
    if (isRetry || isReturned || isExcused(run, next, faults)) return []
    const text = `${id} has run again, after attempt ${run.attempt} on ${run.worker} was ${run.outcome ?? 'running'}`
    return [{ kind: 'repeat', atMs: next.startMs, text }]
  })
}

/** In every language, a run that has ended with its worker uses no attempt. */
function wastedAttempts({ id, runs }: Job, faults: readonly Fault[]): Violation[] {
  return runs.slice(1).flatMap((next, i): Violation[] => {
    const run = runs[i]!
    const wasKilled =
      run.outcome === 'lost' &&
      faults.some(
        ({ workers, startMs, endMs }) =>
          workers?.includes(run.worker) === true && run.endMs >= startMs && run.endMs <= endMs,
      )
    if (!wasKilled || next.attempt <= run.attempt) return []
    return [
      { kind: 'attempt', atMs: next.startMs, text: `${id} has lost an attempt with ${run.worker}` },
    ]
  })
}

function isLast({ attempt }: Run): boolean {
  return attempt >= ATTEMPTS
}

function byKey(jobs: readonly Job[]): Job[][] {
  const groups = new Map<string, Job[]>()
  for (const job of jobs.filter(isOwed)) {
    if (!groups.has(job.key)) groups.set(job.key, [])
    groups.get(job.key)!.push(job)
  }
  return [...groups.values()]
}
