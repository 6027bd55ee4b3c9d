import { replacedRunOf, type Steps, type Topic } from '@tsq/broker'
import type { ChannelName, FindCall, JobAnswer, JobView } from '@tsq/protocol'

import { CallError } from '../call-error.ts'
import { type Eventually, runSteps } from '../eventually.ts'
import type { JobHost } from '../host.ts'
import { targetOf } from '../node-call.ts'
import { recordsSince } from './ended.ts'
import { absent, answerOf } from './job-view.ts'
import { statusOf } from './status.ts'

type Lookup = Omit<FindCall, 'op'>
export type FindHost = Pick<JobHost, 'broker' | 'slicer' | 'statsSource'>

/** The pauses before a change is tried again. The longer ones wait for a dead letter to be stored. */
const PAUSES_MS = [0, 2, 10, 50, 200]

export function find(host: FindHost, topic: Topic, call: Lookup): Eventually<JobAnswer> {
  return runSteps(host.slicer, findInSteps(host, topic, call))
}

export function* findInSteps(host: FindHost, topic: Topic, call: Lookup): Steps<JobAnswer> {
  const channel = call.channel as ChannelName | undefined
  const status = yield* statusOf(host, topic, targetOf(call), channel, call.max_bytes)
  const answer = typeof status === 'object' ? answerOf(status, call) : undefined
  if (answer === undefined)
    return absent(recordsSinceIn(host, topic, channel), status === 'filtered')
  const withRun = (job: JobView): JobView => {
    if (job.state !== 'waiting' && job.state !== 'delayed') return job
    const running = replacedRun(host, topic, job.channel ? { ...call, channel: job.channel } : call)
    return running === undefined ? job : { ...job, running }
  }
  const job = withRun(answer.job!)
  if (job === answer.job && answer.jobs === undefined) return answer
  return { ...answer, job, jobs: answer.jobs?.map(withRun) }
}

/** Without a channel, only the latest of the channels' times holds for all. */
function recordsSinceIn(
  { broker }: FindHost,
  topic: Topic,
  only: ChannelName | undefined,
): number | undefined {
  if (only !== undefined) return recordsSince(broker, topic, only)
  const times = Array.from(topic.channels.keys(), (one) => recordsSince(broker, topic, one) ?? 0)
  return Math.max(0, ...times) || undefined
}

/** The run of an earlier job with the call's publish id, whose replacement holds the id now. */
export function replacedRun(host: FindHost, topic: Topic, call: Lookup): JobView | undefined {
  if (call.id === undefined) return undefined
  const only = call.channel as ChannelName | undefined
  for (const channel of only === undefined ? topic.channels.keys() : [only]) {
    const messageId = replacedRunOf(topic, channel, call.id)
    if (messageId === undefined) continue
    // The status of a message in flight takes one step.
    const status = statusOf(host, topic, { messageId }, channel, call.max_bytes).next().value
    if (typeof status === 'object') return answerOf(status, call)?.job
  }
  return undefined
}

/** The job with the call's id, if it is running. */
export function runningJob(host: FindHost, topic: Topic, call: Lookup): JobView | undefined {
  // A lookup that needs further steps is one for a job that has ended.
  const job = findInSteps(host, topic, call).next().value?.job
  return job?.state === 'running' ? job : job?.running
}

/**
 * Runs a change until its reply is true. A change that does not apply may wait for the disk, and the
 * job can meanwhile enter the state to which the change applies. And a job is dead a moment before
 * its dead letter can be taken.
 *
 * @param attempt resolves to undefined in those cases.
 * @throws {CallError} 503 if that keeps happening.
 */
export async function settle(
  { broker: { clock } }: Pick<JobHost, 'broker'>,
  attempt: () => Promise<JobAnswer | undefined>,
): Promise<JobAnswer> {
  let answer = await attempt()
  for (let count = 0; answer === undefined; count++) {
    const pauseMs = PAUSES_MS[count]
    if (pauseMs === undefined)
      throw new CallError(503, 'INCOMPLETE', 'the state of the job is changing')
    if (pauseMs > 0) await new Promise<void>((resolve) => void clock.after(pauseMs, resolve))
    answer = await attempt()
  }
  return answer
}
