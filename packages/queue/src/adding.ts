// Sends new jobs to nsqd.

import { randomUUID } from 'node:crypto'

import { withJobOptionNames } from './arguments/option-names.ts'
import { addFamily } from './children.ts'
import { ROUTING_KEY } from './connection/client-symbols.ts'
import type { Clients, QueueConnector } from './connector.ts'
import { replaceJob } from './job-calls.ts'
import { isSentAsCall, type NewJob } from './new-job.ts'
import { routingKeyOf } from './routing.ts'
import { asTaken, type Taken } from './taken-ids.ts'
import type { AddResult } from './types.ts'

/**
 * The limits of a round: the jobs that are sent before their responses are awaited. Even at three
 * bytes per character, a round fits in nsqd's default `--max-body-size`.
 */
const ROUND_JOBS = 1_000
const ROUND_CHARACTERS = 1_048_576

/** Sends one job to nsqd. A publish has its place in the producer's order before any await. */
export function addJob(
  connector: QueueConnector,
  { producers }: Clients,
  job: NewJob,
): Promise<AddResult | Taken> {
  if (job.action === 'replace') return replaceJob(connector, job)
  if (job.children !== undefined)
    return addFamily(connector, job).catch((error: unknown) => asTaken(job.id, error))
  return producers!.use(async (producer) => {
    const { topic } = connector
    const { id, key, delayMs, body, hasGeneratedId } = job
    // nsqd applies a `##once` token only once. Without it, the producer's retry could bring back a
    // job that was cancelled after the first attempt.
    const headers = hasGeneratedId ? job.headers : { '##once': randomUUID(), ...job.headers }
    const options = { id, key, delayMs, headers, [ROUTING_KEY]: routingKeyOf(connector, job) }
    try {
      if (hasGeneratedId) await producer.publish(topic, body, options)
      else if ((await producer.publishForId(topic, body, options)) === undefined)
        return { id, status: 'duplicate' }
      return { id, status: 'added' }
    } catch (error) {
      return asTaken(id, delayMs === undefined ? error : withJobOptionNames(error as Error))
    }
  })
}

/**
 * Sends jobs to nsqd, in rounds. The first round's publishes have their place before any await, so
 * that a later call cannot overtake them.
 */
export async function addJobs(
  connector: QueueConnector,
  clients: Clients,
  jobs: readonly NewJob[],
): Promise<(AddResult | Taken)[]> {
  const results: (AddResult | Taken)[] = []
  for (const round of roundsOf(jobs)) {
    if (round.length > 1 && round.every(isPlain)) {
      const ids = round.map(({ id }) => id)
      const bodies = round.map(({ body }) => body)
      await clients.producers!.use((one) => one.publishMany(connector.topic, bodies, { ids }))
      for (const id of ids) results.push({ id, status: 'added' })
    } else results.push(...(await allEnded(round.map((job) => addJob(connector, clients, job)))))
  }
  return results
}

/**
 * Like `Promise.all`, but rejects only once every add has ended. The producer retries the publishes
 * that followed a refused one, which could otherwise be stored after the caller's next call.
 */
async function allEnded<R>(adds: readonly Promise<R>[]): Promise<R[]> {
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
 * Splits jobs into rounds. A replacement or a job with children gets a round of its own, because it is
 * an HTTP request and would not keep its place among publishes over TCP.
 */
function* roundsOf(jobs: readonly NewJob[]): Generator<NewJob[]> {
  let round: NewJob[] = []
  let characters = 0
  for (const job of jobs) {
    const isFull = round.length === ROUND_JOBS || characters + job.body.length > ROUND_CHARACTERS
    if (round.length > 0 && (isFull || isSentAsCall(job) || isSentAsCall(round[0]!))) {
      yield round
      round = []
      characters = 0
    }
    round.push(job)
    characters += job.body.length
  }
  if (round.length > 0) yield round
}
