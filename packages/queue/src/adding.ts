// Sends new jobs to nsqd.

import { randomUUID } from 'node:crypto'

import type { JobWrite } from '@tsq/outbox'

import { replaceJob } from './by-id.ts'
import type { Clients, Session } from './connector.ts'
import type { AddResult } from './types.ts'

/** What is sent before the responses are awaited. With three bytes per character it is within nsqd's default `--max-body-size`. */
const ROUND_JOBS = 1_000
const ROUND_CHARACTERS = 1_048_576

export interface NewJob extends JobWrite {
  readonly body: string
  /** Whether the id is random, so that no other job has it. */
  readonly isUnique: boolean
}

/** Sends the first round before it returns, so that calls keep their order. */
export async function addJobs(
  session: Session,
  { producer }: Clients,
  topic: string,
  jobs: readonly NewJob[],
): Promise<AddResult[]> {
  const publish = async (job: NewJob): Promise<AddResult> => {
    const { id, key, delayMs, body } = job
    if (job.isUnique) {
      await producer.publish(topic, body, { id, key, delayMs })
      return { id, status: 'added' }
    }
    // With the token, the pool's retry does not bring back a job that was cancelled meanwhile.
    const headers = { '##once': randomUUID() }
    const stored = await producer.publishForId(topic, body, { id, key, delayMs, headers })
    return { id, status: stored === undefined ? 'duplicate' : 'added' }
  }
  const addOne = (job: NewJob): Promise<AddResult> =>
    job.action === 'replace' ? replaceJob(session, topic, job) : publish(job)
  if (jobs.length === 1) return [await addOne(jobs[0]!)]
  const results: AddResult[] = []
  for (const round of roundsOf(jobs)) {
    if (round.length > 1 && round.every(isPlain)) {
      const ids = round.map(({ id }) => id)
      await producer.publishMany(
        topic,
        round.map(({ body }) => body),
        { ids },
      )
      for (const id of ids) results.push({ id, status: 'added' })
    } else results.push(...(await Promise.all(round.map(addOne))))
  }
  return results
}

function isPlain({ isUnique, key, delayMs }: NewJob): boolean {
  return isUnique && key === undefined && delayMs === undefined
}

/** A replacement is an HTTP request, which would not keep its place among publishes. So it is alone in its round. */
function* roundsOf(jobs: readonly NewJob[]): Generator<NewJob[]> {
  let round: NewJob[] = []
  let characters = 0
  for (const job of jobs) {
    const isFull = round.length === ROUND_JOBS || characters + job.body.length > ROUND_CHARACTERS
    if (
      round.length > 0 &&
      (isFull || job.action === 'replace' || round[0]!.action === 'replace')
    ) {
      yield round
      round = []
      characters = 0
    }
    round.push(job)
    characters += job.body.length
  }
  if (round.length > 0) yield round
}
