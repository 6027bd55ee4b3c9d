import { cancelMessage, type KeptId, type Stopping, stopRuns, type Topic } from '@tsq/broker'
import type { CancelCall, ChannelName, JobAnswer, JobView } from '@tsq/protocol'

import type { JobHost } from '../host.ts'
import { targetOf, tokenOf } from '../node-call.ts'
import { find, replacedRun, runningJob, settle } from './find.ts'
import { done } from './job-view.ts'
import { checkNotMoving, messageIdsOf } from './message-ids.ts'
import { once, withoutToken } from './repeats.ts'

interface Cancellation {
  readonly messageId: string | undefined
  readonly cancelled: readonly string[]
  readonly late: readonly string[]
}

/**
 * The cancellations that are not durable yet, the latest for each id. Their messages are gone from
 * memory, but would return after a failure, so another cancellation must not say "not found" yet.
 */
const unconfirmed = new WeakMap<Topic, Map<string, Promise<unknown>>>()

export function cancel(host: JobHost, topic: Topic, call: CancelCall): Promise<JobAnswer> {
  const channel = call.channel as ChannelName | undefined
  const isDryRun = call.dry_run === true
  const token = isDryRun ? undefined : tokenOf(call)
  const attempt = async (): Promise<JobAnswer | undefined> => {
    const run = replacedRun(host, topic, call)
    const stops = call.running === true ? stopAll(host, topic, call, run) : []
    const own = stops.find(({ channels }) => channel === undefined || channels.includes(channel))
    const job = own && runningJob(host, topic, call)
    // The stop keeps the token, since the cancellation of a replacement may be durable before it.
    const recorded = token === undefined || own !== undefined ? undefined : { token, channel }
    const cancelling = cancelMessages(host, topic, targetOf(call), isDryRun, recorded)
    const confirmations = stops.map((one) => one.confirm(one === own ? token : undefined))
    if (stops.length > 0) await Promise.all([cancelling, ...confirmations])
    const result = await cancelling
    if (own !== undefined) {
      const fields = { job, message_id: job?.message_id, channels: result?.cancelled ?? [] }
      return withStops(done('stopping', { ...fields, late: result?.late }), stops)
    }
    if (result !== undefined && hasCancelled(result, channel))
      return withStops(cancelled(result, run), stops)
    const answer = notCancelled(await find(host, topic, call), result)
    return answer && withStops(answer, stops)
  }
  if (token === undefined && !isDryRun) {
    const key = JSON.stringify([targetOf(call), channel, call.running])
    return withoutToken(host, topic, key, () => settle(host, attempt))
  }
  return once(
    host,
    topic,
    token,
    () => settle(host, attempt),
    ({ messageId, change }) => {
      if (change?.kind === 'stopped') return done('stopping', { message_id: messageId })
      const lists = { messageId, cancelled: channel === undefined ? [] : [channel], late: [] }
      return cancelled(lists, runningJob(host, topic, call))
    },
    call.running === true,
  )
}

/** Stops the runs of the job, and of the earlier job that it waits for. */
function stopAll(
  host: JobHost,
  topic: Topic,
  call: CancelCall,
  replaced: JobView | undefined,
): Stopping[] {
  const ids = new Set(messageIdsOf(topic, targetOf(call)))
  if (replaced !== undefined) ids.add(replaced.message_id)
  checkNotMoving(host, topic, [...ids])
  const options = { hasToken: call.token !== undefined, isDryRun: call.dry_run === true }
  return [...ids].flatMap((id) => stopRuns(topic, id, options) ?? [])
}

/** A channel whose run is told to stop is not late. */
function withStops(answer: JobAnswer, stops: readonly Stopping[]): JobAnswer {
  if (stops.length === 0) return answer
  const stopping: string[] = [...new Set(stops.flatMap(({ channels }) => channels))]
  return { ...answer, stopping, late: (answer.late ?? []).filter((one) => !stopping.includes(one)) }
}

/** A message that no channel has yet, as in a topic without channels, is in neither list. */
function hasCancelled(result: Cancellation, channel: string | undefined): boolean {
  if (channel !== undefined) return result.cancelled.includes(channel)
  return result.cancelled.length > 0 || result.late.length === 0
}

/** @param run the run that the cancelled job has waited for. */
function cancelled(result: Cancellation, run: JobView | undefined): JobAnswer {
  return done(run === undefined ? 'cancelled' : 'running', {
    job: run,
    message_id: result.messageId,
    channels: result.cancelled,
    late: result.late,
  })
}

/** The reply for a job that was not cancelled. Undefined if it could be now. */
function notCancelled(found: JobAnswer, result: Cancellation | undefined): JobAnswer | undefined {
  const state = found.job?.state
  if (state === 'waiting' || state === 'delayed') return undefined
  return {
    ...found,
    result: state === 'expired' ? 'not_found' : found.result,
    channels: result?.cancelled,
    late: result?.late,
  }
}

/**
 * Removes the messages with an id from every channel in which they wait, and resolves once that is
 * durable. Resolves to undefined if there is no such message.
 *
 * @param recorded the token to store if the message is removed from this channel, or from any.
 * @throws {CallError}, or {@link NotDurable}.
 */
async function cancelMessages(
  host: Pick<JobHost, 'replication'>,
  topic: Topic,
  target: KeptId,
  isDryRun: boolean,
  recorded?: { readonly token: string; readonly channel: ChannelName | undefined },
): Promise<Cancellation | undefined> {
  const ids = messageIdsOf(topic, target)
  if (!isDryRun) checkNotMoving(host, topic, ids)
  const key = 'messageId' in target ? `message ${target.messageId}` : `id ${target.publishId}`
  const works = unconfirmed.get(topic) ?? new Map<string, Promise<unknown>>()
  unconfirmed.set(topic, works)
  const earlier = isDryRun ? undefined : works.get(key)
  const work = Promise.all(ids.map((id) => cancelMessage(topic, id, isDryRun, recorded)))
  if (!isDryRun && ids.length > 0) works.set(key, work)
  try {
    const all = await work
    const outcomes = all.filter((one) => one !== undefined)
    const at = all.findIndex((one) => one !== undefined && one.cancelled.length > 0)
    if (at === -1) await earlier
    if (outcomes.length === 0) return undefined
    return {
      messageId: ids[Math.max(at, 0)],
      cancelled: outcomes.flatMap((one) => one.cancelled),
      late: outcomes.flatMap((one) => one.late),
    }
  } finally {
    if (works.get(key) === work) works.delete(key)
    // A map that lived on would keep its former entries until a major garbage collection.
    if (works.size === 0 && unconfirmed.get(topic) === works) unconfirmed.delete(topic)
  }
}
