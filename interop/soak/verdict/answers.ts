// Judges what the libraries have said of jobs, by what the workers saw. It uses no code of tsq.
//
// An answer must have been true at some moment of its call. A fault excuses an error, and a state
// that lags behind the workers. It never excuses a wrong "finished" or "cancelled".

import {
  type Answer,
  type AnswerRecord,
  ATTEMPTS,
  type Job,
  overlaps,
  type Violation,
} from './record.ts'

/** A delivery or a response is under way for no longer than this, without a fault. */
const TRANSIT_MS = 5_000

/** An answer with what is known of its job. */
interface Case {
  readonly answer: Answer
  readonly job: Job
  readonly record: AnswerRecord
  /** The job's other calls that began before this one ended. */
  readonly others: readonly Answer[]
}

/** Returns why the answer is wrong, or undefined. */
type Rule = (given: Case) => string | undefined

const RULES: Readonly<Record<string, Rule>> = {
  outbox: notPending,
  delayed: notWaiting,
  waiting: (given) => (isFarFromDue(given) ? 'it was not due' : notWaiting(given)),
  running: notRunning,
  completed: notDone,
  finished: (given) => notDone(given) ?? lacksOutcome(given),
  finished_or_removed: (given) => notDone(given) ?? lacksOutcome(given),
  dead: notDead,
  cancelled: notCancelled,
  not_found: mustBeKnown,
  not_waiting: wasWaiting,
  added: ({ others }) => (others.some(isAcknowledgement) ? 'it had been added' : undefined),
  // A library that repeats a request whose response was lost must recognize its own job.
  duplicate: ({ others }) =>
    others.some(({ call }) => call === 'add') ? undefined : 'this was its first add',
  in_doubt: () => undefined,
  error: (given) => (isDuringFault(given) ? undefined : 'there was no fault'),
}

export function judgeAnswers(record: AnswerRecord): Violation[] {
  const byId = new Map(record.jobs.map((job) => [job.id, { job, answers: [] as Answer[] }]))
  for (const answer of record.answers) byId.get(answer.id)!.answers.push(answer)
  return record.answers.flatMap((answer): Violation[] => {
    const { library, call, id, result, endMs } = answer
    const { job, answers } = byId.get(id)!
    const others = answers.filter((other) => other !== answer && other.startMs < endMs)
    const why = objectionTo({ answer, job, record, others })
    if (why === undefined) return []
    const text = `${id}: ${call} in ${library} has answered "${result}", but ${why}`
    return [{ kind: 'answer', atMs: endMs, text }]
  })
}

/** The answers that a whole run must have had from each library, or it has not tested them. */
export function missingAnswers(answers: readonly Answer[], libraries: readonly string[]): string[] {
  const seen = new Set(answers.map(({ library, call, result }) => `${library} ${call} ${result}`))
  const needed = ['find delayed', 'find completed', 'find cancelled', 'cancel cancelled']
  return libraries
    .flatMap((library) => needed.map((answer) => `${library} ${answer}`))
    .filter((answer) => !seen.has(answer))
}

function objectionTo(given: Case): string | undefined {
  const { result } = given.answer
  if (given.job.committedMs === Infinity && result !== 'error')
    return result === 'not_found' ? undefined : 'it was rolled back'
  return result in RULES ? RULES[result]!(given) : 'no job of this test can have that'
}

function notPending(given: Case): string | undefined {
  const { answer, job, others } = given
  if (others.some(({ result, endMs }) => result === 'cancelled' && endMs < answer.startMs))
    return 'it had been cancelled'
  const last = job.runs.at(-1)
  if (last?.outcome !== 'done' || last.endMs > answer.startMs - TRANSIT_MS) return undefined
  // A fault delays only the responses of its own time.
  const response = { startMs: last.endMs, endMs: last.endMs + TRANSIT_MS }
  const isDelayed = given.record.faults.some(
    (fault) => overlaps(fault, response) && overlaps(fault, answer),
  )
  return isDelayed ? undefined : 'it had finished'
}

function notWaiting(given: Case): string | undefined {
  const { answer, job } = given
  const wasRunning = job.runs.some(
    ({ startMs, endMs }) => startMs < answer.startMs && endMs > answer.endMs,
  )
  return wasRunning && !isDuringFault(given) ? 'it was running' : notPending(given)
}

function notRunning(given: Case): string | undefined {
  if (isFarFromDue(given)) return 'it was not due'
  const { answer, job, record } = given
  const around = { startMs: answer.startMs - TRANSIT_MS, endMs: answer.endMs + TRANSIT_MS }
  const mayRun = [...job.runs, ...record.faults].some((one) => overlaps(one, around))
  return mayRun ? notPending(given) : 'no worker had it'
}

function notDone(given: Case): string | undefined {
  return doneMsOf(given.job) <= given.answer.endMs ? undefined : 'no run had succeeded'
}

function lacksOutcome(given: Case): string | undefined {
  const mustKnow = given.answer.call === 'find' && mustHaveRecord(given, doneMsOf(given.job))
  return mustKnow ? 'its record must say that it has completed' : undefined
}

function notDead({ answer, job, record }: Case): string | undefined {
  if (doneMsOf(job) < answer.startMs) return 'it had finished'
  // A fault can use up the last attempt with a delivery that reaches no worker.
  const hasDied = job.runs.some(({ attempt, endMs }) => {
    const retry = { startMs: endMs, endMs: endMs + TRANSIT_MS }
    const unseen = record.faults.some((fault) => overlaps(fault, retry)) ? 1 : 0
    return endMs <= answer.endMs && attempt + unseen >= ATTEMPTS
  })
  return hasDied ? undefined : 'it had attempts left'
}

function notCancelled({ answer, job, others }: Case): string | undefined {
  if (job.runs.length > 0) return 'it has run'
  return answer.call === 'cancel' || others.some(mayHaveCancelled)
    ? undefined
    : 'nobody had cancelled it'
}

function mustBeKnown(given: Case): string | undefined {
  const { answer, job, others } = given
  const cancellation = job.runs.length === 0 ? others.find(mayHaveCancelled) : undefined
  // Only the call that cancels a job says so, and a job that is cancelled in the outbox is hidden.
  if (cancellation !== undefined && (answer.call === 'cancel' || cancellation.result === 'outbox'))
    return undefined
  const endedMs = cancellation?.startMs ?? doneMsOf(job)
  if (endedMs > answer.endMs) return 'it had not ended'
  return mustHaveRecord(given, endedMs) ? 'it must have a record' : undefined
}

function wasWaiting(given: Case): string | undefined {
  const { answer, job, others } = given
  if (job.runs.length === 0 && others.some(mayHaveCancelled)) return undefined
  const hasBegun = job.runs.some(({ startMs }) => startMs < answer.endMs)
  return hasBegun ? undefined : notRunning(given)
}

function mustHaveRecord({ answer, record }: Case, endedMs: number): boolean {
  const since = { startMs: endedMs, endMs: answer.endMs }
  return !record.faults.some((fault) => fault.fillsDisk === true && overlaps(fault, since))
}

function doneMsOf({ runs }: Job): number {
  return runs.find(({ outcome }) => outcome === 'done')?.endMs ?? Infinity
}

function isFarFromDue({ answer, job }: Case): boolean {
  return job.dueMs > answer.endMs + TRANSIT_MS
}

function isDuringFault({ answer, record }: Case): boolean {
  return record.faults.some((fault) => fault.workers === undefined && overlaps(fault, answer))
}

function isAcknowledgement({ call, result }: Answer): boolean {
  return call === 'add' && result !== 'error'
}

function mayHaveCancelled({ call, result }: Answer): boolean {
  return call === 'cancel' && ['cancelled', 'outbox', 'in_doubt', 'error'].includes(result)
}
