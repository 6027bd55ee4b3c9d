// Who may make which call, and see what of its reply. The HTTP routes for messages share these rules.

import type { Broker } from '@tsq/broker'
import type { JobCall, JobRefusal, JobView } from '@tsq/protocol'

import { adviceFor, type Grant, isOnChannel, type Permission } from '../auth/grant.ts'
import { isAnswer, type NodeReply, refused } from './node-call.ts'

/** What a call needs, unless its caller is the job's publisher or runs its queue. */
const NEEDED: Readonly<Record<JobCall['op'], Permission>> = {
  find: 'subscribe',
  cancel: 'manage',
  promote: 'subscribe',
  retry: 'subscribe',
  rerun: 'subscribe',
  drop: 'manage_channel',
  add: 'publish',
  replace: 'publish',
  children: 'subscribe',
  counts: 'subscribe',
  list: 'subscribe',
  schedule: 'publish',
  unschedule: 'publish',
  find_schedule: 'subscribe',
  list_schedules: 'subscribe',
}

/**
 * Undefined if the call is permitted.
 *
 * @param call its `id` is a publish id.
 * @param onManaged called if only the permission to manage the topic allows the call.
 */
export function refusalOf(
  broker: Broker,
  grant: Grant,
  call: JobCall,
  onManaged: (topic: string) => void,
): JobRefusal | undefined {
  const { op, topic, channel = '' } = call
  const readsContent = 'max_bytes' in call && call.max_bytes !== undefined
  if (readsContent && !grant.allows('subscribe', topic, channel))
    return refused(403, 'UNAUTHORIZED', adviceFor('subscribe', topic, channel))
  const isByPublishId = 'id' in call && call.id !== undefined
  const isForPublishers = op === 'find' || op === 'cancel' || op === 'promote'
  if (isForPublishers && isByPublishId && publishesJobs(broker, grant, topic)) return undefined
  if (op === 'cancel' && runsQueue(broker, grant, topic, undefined)) return undefined
  if (op === 'drop' && runsQueue(broker, grant, topic, channel)) return undefined
  const needed = NEEDED[op]
  const scope = isOnChannel(needed) ? channel : ''
  if (!grant.allows(needed, topic, scope))
    return refused(403, 'UNAUTHORIZED', adviceFor(needed, topic, scope))
  if (op === 'cancel' && call.dry_run !== true) onManaged(topic)
  return undefined
}

/**
 * Whether the user may find, cancel and promote by a publish id. A publisher decides anyway whether
 * a job is to run, with `##replace` and `##cancel`.
 */
export function publishesJobs(broker: Broker, grant: Grant, topic: string): boolean {
  return broker.find(topic)?.intake.tracked !== undefined && grant.allows('publish', topic, '')
}

/**
 * Whether the user is the application that runs the queue: one who may both declare the topic and
 * consume the channel. That user can hold the channel and discard its messages through settings
 * anyway, so it may also pause it and remove jobs by their ids.
 *
 * @param channel undefined if any of the topic's channels will do.
 */
export function runsQueue(
  broker: Broker,
  grant: Grant,
  name: string,
  channel: string | undefined,
): boolean {
  const topic = broker.find(name)
  if (!grant.allows('declare', name, '')) return false
  // A queue whose topic was deleted must get a 404, so that it declares the topic again.
  if (topic?.settings.forTopic().trackIds === false) return false
  const channels = channel === undefined ? [...(topic?.channels.keys() ?? [''])] : [channel]
  return channels.some((one) => grant.allows('subscribe', name, one))
}

/** Leaves out the handlers' errors that the user may not read, since an error may quote its job. */
export function visibleTo<R extends NodeReply>(grant: Grant, call: JobCall, reply: R): R {
  if (!isAnswer(reply) || reply.job === undefined) return reply
  const shown = (job: JobView): JobView =>
    grant.allows('subscribe', call.topic, job.channel ?? call.channel ?? '')
      ? job
      : { ...job, error: undefined, running: job.running && shown(job.running) }
  return { ...reply, job: shown(reply.job), jobs: reply.jobs?.map(shown) }
}
