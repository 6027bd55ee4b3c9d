// What has become of a message in each channel.

import {
  type KeptId,
  lastRetryOf,
  locateMessage,
  precedesChannel,
  readContent,
  type Steps,
  type Topic,
  type Whereabouts,
} from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import { clientName, type JobHost } from '../host.ts'
import { type ChannelView, endOf, type Message } from './ended.ts'
import { messageIdsOf } from './message-ids.ts'

export interface Status {
  /** Whether the topic's log still has the message. */
  readonly isStored: boolean
  readonly channels: readonly { readonly channel: string; readonly view: ChannelView }[]
  readonly message: Message
  /** Known if the content was read from the topic's log. */
  readonly publishedMs: number | undefined
  /** The end of its publish's delay, if that is ahead and the content was read from the topic's log. */
  readonly dueMs?: number | undefined
}

/**
 * Yields only while it builds the index of some dead letters or records.
 *
 * @param only a channel of the topic, or undefined for all.
 * @param maxBytes how much of the body to read. Without it, the content may be missing.
 * @returns `filtered` for a stored message that the filters have skipped.
 */
export function* statusOf(
  host: Pick<JobHost, 'broker' | 'statsSource'>,
  topic: Topic,
  target: KeptId,
  only: ChannelName | undefined,
  maxBytes: number | undefined,
): Steps<Status | 'filtered' | undefined> {
  const { broker } = host
  const publishId = 'publishId' in target ? target.publishId : undefined
  const first = messageIdsOf(topic, target)[0]
  // A publish id stays with a job's first message, but the job has ended as its last retry has.
  const followsRetries = first !== undefined && publishId !== undefined && only !== undefined
  const id = followsRetries ? lastRetryOf(topic, only, first) : first
  const names = only === undefined ? [...topic.channels.keys()].toSorted() : [only]
  // First, since a message moves from its channel to the dead letters and so cannot be missed in between.
  const located = id === undefined ? undefined : locateMessage(topic, id, broker.clock.wallMs())
  const isStored = located?.isStored === true
  // Only the time of its publish orders a finished message among others with its id.
  const isRead =
    isStored && (maxBytes !== undefined || located.channels.get(names[0]!)?.state === 'finished')
  const content = isRead ? readContent(topic, id!) : undefined
  const body = content?.body
  let message: Message = {
    id,
    body:
      body !== undefined && body.length > (maxBytes ?? 0) ? body.subarray(0, maxBytes ?? 0) : body,
    bodyBytes: body?.length,
    headers: content?.headers,
  }
  const channels: Status['channels'][number][] = []
  let hasFinished = false
  for (const channel of names) {
    const known = located?.channels.get(channel)
    // A queue whose channel was deleted and declared again has not run its predecessor's jobs.
    const isEarlier =
      known?.state === 'finished' &&
      only !== undefined &&
      topic.settings.isDeclared &&
      topic.settings.declaredFor(only) !== undefined &&
      precedesChannel(topic, id!, only)
    const found = isEarlier ? undefined : known
    const mayHaveEnded = found === undefined || found.state === 'finished'
    // A rerun in another channel may hold the publish id, and must not hide this channel's job.
    const isForAnother = only !== undefined && publishId !== undefined && located && !found
    const end = mayHaveEnded
      ? yield* endOf(
          broker,
          topic,
          channel,
          { id: isForAnother ? undefined : id, publishId },
          maxBytes,
        )
      : undefined
    if (end !== undefined && (body === undefined || end.message.id !== id)) message = end.message
    // Only the dead letter's headers have the time and the stack of this channel's failure.
    if (only !== undefined && end?.view.state === 'dead') message = end.message
    const view = end?.view ?? (found && viewOf(host, found, content?.publishedMs))
    if (view === undefined && isEarlier) return undefined
    if (view === undefined) continue
    channels.push({ channel, view })
    hasFinished ||= view.state === 'finished'
  }
  if (channels.length === 0 && names.some((name) => located?.filtered.has(name))) return 'filtered'
  if (located === undefined && channels.length === 0) return undefined
  // A partition that moves to another node during the search takes its dead letters with it.
  if (located !== undefined && hasFinished && !locateMessage(topic, id!, broker.clock.wallMs()))
    return undefined
  const publishedMs = message.id === id ? content?.publishedMs : undefined
  const dueMs = (content?.dueMs ?? 0) > broker.clock.wallMs() ? content?.dueMs : undefined
  return { isStored, channels, message, publishedMs, dueMs }
}

function viewOf(
  host: Pick<JobHost, 'statsSource'>,
  found: Whereabouts,
  publishedMs = 0,
): ChannelView {
  const { state, completed, attempts, dueMs, owner = 0, error, interruptions, startedMs } = found
  // The two times come from different clocks, which can differ by a millisecond.
  const started = startedMs === undefined ? undefined : Math.max(startedMs, publishedMs)
  const client = clientName(host, owner)
  return {
    state,
    completed,
    attempts,
    interruptions,
    started,
    due: dueMs,
    client,
    error,
    children: found.children,
    reports: found,
  }
}
