// Sends new jobs to nsqd.

import { randomUUID } from 'node:crypto'

import { withJobOptionNames } from './arguments/option-names.ts'
import { replaceJob } from './by-id.ts'
import type { Clients, QueueConnector } from './connector.ts'
import type { NewJob } from './new-job.ts'
import { ROUTING_KEY, routingKeyOf } from './routing.ts'
import type { AddResult } from './types.ts'

/**
 * The limits of a round: the jobs that are sent before their responses are awaited. Even at three
 * bytes per character, a round fits in nsqd's default `--max-body-size`.
 */
const ROUND_JOBS = 1_000
const ROUND_CHARACTERS = 1_048_576

/**
 * Sends jobs to nsqd, in rounds. The first round's publishes reach the producer before any await,
 * so that a later call cannot overtake them.
 */
export async function addJobs(
  connector: QueueConnector,
  { producer }: Clients,
  topic: string,
  jobs: readonly NewJob[],
): Promise<AddResult[]> {
  const publish = async (job: NewJob): Promise<AddResult> => {
    const { id, key, delayMs, body } = job
    const options = {
      id,
      key,
      delayMs,
      headers: job.headers,
      [ROUTING_KEY]: routingKeyOf(connector, job),
    }
    if (job.hasGeneratedId) {
      await producer.publish(topic, body, options)
      return { id, status: 'added' }
    }
    // nsqd applies a `##once` token only once. Without it, the producer's retry could bring back a
    // job that was cancelled after the first attempt.
    options.headers = { ...job.headers, '##once': randomUUID() }
    const stored = await producer.publishForId(topic, body, options)
    return { id, status: stored === undefined ? 'duplicate' : 'added' }
  }
  const addOne = (job: NewJob): Promise<AddResult> => {
    if (job.action === 'replace') return replaceJob(connector, topic, job)
    if (job.delayMs === undefined) return publish(job)
    return publish(job).catch((error: Error) => Promise.reject(withJobOptionNames(error)))
  }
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
    } else results.push(...(await allEnded(round.map(addOne))))
  }
  return results
}

/**
 * Like `Promise.all`, but rejects only once every add has ended. The producer retries the publishes
 * that followed a refused one, which could otherwise be stored after the caller's next call.
 */
async function allEnded(adds: readonly Promise<AddResult>[]): Promise<AddResult[]> {
  try {
    return await Promise.all(adds)
  } catch (error) {
    await Promise.allSettled(adds)
    throw error
  }
}

/** Whether a job can be part of one batch publish, which has no result or options per job. */
function isPlain({ hasGeneratedId, key, delayMs, headers }: NewJob): boolean {
  return hasGeneratedId && key === undefined && delayMs === undefined && headers === undefined
}

/**
 * Splits jobs into rounds. A replacement gets a round of its own, because it is an HTTP request and
 * would not keep its place among publishes over TCP.
 */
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
