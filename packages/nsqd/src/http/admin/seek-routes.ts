import type { ResponseBody } from '@tsq/admin/responses'
import {
  checkRoomFrom,
  countUnmatched,
  maySkip,
  resolvePosition,
  type Topic,
  TopicFull,
  previewSeek,
} from '@tsq/broker'
import { countSince, seekOf } from '@tsq/cluster'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'
import { type ChannelName, formatDuration } from '@tsq/protocol'

import { saveErrorOf } from '../../jobs/confirming.ts'
import { changeTopic } from './cluster-changes.ts'
import { changeLogs, respondAfter } from './confirmation.ts'
import { checkDiscards } from './discard-check.ts'
import { createChannels, type InitialSettings, initialSettingsIn } from './initial-settings.ts'
import { checkUnprotected } from './protection.ts'
import { checkSaved, notSaved, withSaveTimeout } from './save-timeout.ts'
import { type AdminHost, channelOf, paramsOf, topicOf } from '../params.ts'
import { invalidArg } from '../spec/parameter.ts'
import { type GivenPosition, hasMissedStart, positionInTopic } from '../../positions.ts'

const MAX_BODY_BYTES = 1024 * 1024

const creating = paramsOf('POST /channel/create')
const seeking = paramsOf('POST /channel/seek')

/** `/channel/create`, which can start at an earlier position, and `/channel/seek`, which moves an existing channel. */
export function seekRoutes(nsqd: AdminHost): Route[] {
  return [
    {
      method: 'POST',
      path: '/channel/create',
      maxBodyBytes: MAX_BODY_BYTES,
      handle: async (request) => {
        const topicName = creating.topic(request)
        const channelName = creating.channel(request)
        if (creating.with(request) !== undefined)
          await nsqd.lookupds?.pendingSettings?.(topicOf(nsqd, topicName))
        const topic = topicOf(nsqd, topicName)
        const initial = initialSettingsIn(nsqd, request, topic)
        const from = creating.from(request)?.(nsqd.broker.clock.wallMs())
        // Behaves like nsqd 1.3.0, which has no `from`.
        if (from === undefined || topic.channels.has(channelName)) {
          // A topic's first channels apply their limits to the messages that have waited for them.
          const channels = new Map([...(initial ?? [])].filter(([one]) => !topic.channels.has(one)))
          const counting =
            creating.with(request) === 'settings'
              ? checkDiscards(nsqd, request, topicName, { topic: {}, channels })
              : undefined
          if (counting !== undefined) {
            await counting
            if (topic.isExiting) throw new HttpError(404, 'TOPIC_NOT_FOUND')
          }
          if (creating.dry_run(request)) {
            const isLate =
              initial && from && hasMissedStart(topic, channelName, positionInTopic(topic, from))
            if (isLate) throw new HttpError(409, 'CHANNEL_STARTED_LATER')
            return undefined
          }
          const change = { kind: 'create', channel: channelName, initial } as const
          return changeTopic(nsqd, request, change, () => {
            createChannels(topic, channelName, initial)
            for (const name of [channelName, ...(initial?.keys() ?? [])])
              checkSaved(saveErrorOf(topic, (saver) => saver.creationError(name)))
          })
        }
        return moveTo(request, topic, channelName, 'from', from, initial)
      },
    },
    {
      method: 'POST',
      path: '/channel/seek',
      handle: async (request) => {
        const topicName = seeking.topic(request)
        const channelName = seeking.channel(request)
        const topic = topicOf(nsqd, topicName)
        channelOf(topic, channelName)
        const to = seeking.to(request)(nsqd.broker.clock.wallMs())
        return moveTo(request, topic, channelName, 'to', to)
      },
    },
  ]

  async function moveTo(
    request: HttpRequest,
    topic: Topic,
    name: ChannelName,
    param: 'from' | 'to',
    given: GivenPosition,
    initial?: InitialSettings,
  ): Promise<ResponseBody<'Position'> | undefined> {
    const position = positionInTopic(topic, given)
    const params = param === 'to' ? seeking : creating
    const isDryRun = params.dry_run(request)
    const keepsUnread = param === 'to' && keepsUnreadIn(request, given)
    if (keepsUnread && position.kind === 'channel')
      throw invalidArg('keep_unread', 'false when the position is another channel')
    const found = await nsqd.slicer.run(resolvePosition(topic, position))
    if (found === undefined)
      throw new HttpError(
        404,
        position.kind === 'channel' ? 'CHANNEL_NOT_FOUND' : 'MESSAGE_NOT_FOUND',
      )
    const start = keepsUnread ? found.keepingUnread(name) : found
    const overrides = initial?.get(name)
    const { filter, orderBy, ttl } = topic.settings.forChannel(name, overrides)
    const unmatched =
      filter.length > 0
        ? await nsqd.slicer.run(countUnmatched(topic, name, start, nsqd.broker.clock, overrides))
        : undefined
    // The topic may have been deleted during the search.
    if (topic.isExiting) throw new HttpError(404, 'TOPIC_NOT_FOUND')
    // The channel may have been created during the search. It then keeps its position.
    if (param === 'from' && topic.channels.has(name))
      return changeLogs(nsqd, [topic.name], () => undefined)
    checkRoom(topic, name, start, unmatched, overrides)
    const preview = previewSeek(topic, start, name)
    const filtered = [...(unmatched?.values() ?? [])].reduce((sum, one) => sum + one.messages, 0)
    const view = {
      ...preview,
      ...(orderBy !== 'off' && orderedSince(nsqd, topic, preview.time)),
      ...(typeof ttl === 'number' &&
        Date.parse(preview.time ?? '') + ttl < nsqd.broker.clock.wallMs() && {
          expires_after: formatDuration(ttl),
        }),
      messages: Math.max(preview.messages - filtered, 0),
    }
    if (isDryRun) return view
    if (param === 'to' && maySkip(position, keepsUnread))
      checkUnprotected(nsqd, topic, channelOf(topic, name), 'seek')
    const seek = topic.router && seekOf(topic, name, position, keepsUnread)
    if (topic.router !== undefined && seek === undefined)
      throw new HttpError(404, 'MESSAGE_NOT_FOUND')
    const locally = async (): Promise<void> => {
      if (param === 'to') topic.seekChannel(channelOf(topic, name), start)
      else createChannels(topic, name, initial, start)
      const failure = (): Error | undefined =>
        saveErrorOf(topic, (saver) => saver.channelError(name))
      await withSaveTimeout(nsqd, topic.channelSaved(name), failure)
      const error = failure()
      if (param === 'to' && error !== undefined) throw notSaved(error)
      checkSaved(error)
    }
    const create = { kind: 'create', channel: name, start: seek, initial } as const
    const moved =
      seek === undefined
        ? changeLogs(nsqd, [topic.name], locally)
        : changeTopic(nsqd, request, param === 'to' ? seek : create, locally)
    return respondAfter(moved, view)
  }
}

/** Whether a seek keeps the unfinished messages before its position. */
export function keepsUnreadIn(request: HttpRequest, { kind }: GivenPosition): boolean {
  // The end and another channel ask to skip, and nothing is before the beginning.
  return seeking.keep_unread(request) ?? !['end', 'channel', 'beginning'].includes(kind)
}

/**
 * The parameters that state this node's reading of a request, for the nodes that it is forwarded to.
 * They get another position in place of a message id.
 */
export function forwardedSeekParams(request: HttpRequest, nowMs: number): Record<string, string> {
  if (!request.query.has('to')) return {}
  return { keep_unread: String(keepsUnreadIn(request, seeking.to(request)(nowMs))) }
}

/** A new count moves keys to other partitions, and nothing orders a replay across those. */
function orderedSince(
  { replication }: AdminHost,
  topic: Topic,
  start: string | null,
): { ordered_since: string } | undefined {
  const entry = replication?.coordinator?.catalog.get(topic.name)
  if (entry?.layout === undefined || start === null) return undefined
  const { layout } = entry
  if (layout.partitions.length === 1 && !layout.retired?.length) return undefined
  const sinceMs = countSince(entry)
  return Date.parse(start) < sinceMs
    ? { ordered_since: new Date(sinceMs).toISOString() }
    : undefined
}

/** @throws {HttpError} */
function checkRoom(...seek: Parameters<typeof checkRoomFrom>): void {
  try {
    checkRoomFrom(...seek)
  } catch (error) {
    throw error instanceof TopicFull ? new HttpError(400, `CHANNEL_FULL ${error.message}`) : error
  }
}
