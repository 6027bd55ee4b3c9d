import type { ResponseBody } from '@tsq/admin/responses'
import { locateMessage, readContent, type Whereabouts } from '@tsq/broker'
import { HttpError, HttpReply, JSON_TYPE, type Route } from '@tsq/daemon'
import { filteredDetail } from '@tsq/daemon/error-codes'

import type { HttpHost } from '../host.ts'
import { messageIdsOf } from '../jobs/message-ids.ts'
import { grantOf } from '../middleware/require-auth.ts'
import { channelOf, paramsOf, topicOf } from '../params.ts'
import { clientName, withHeadersJson } from '../peek-routes.ts'
import { type ChannelView, endOf, type Message, notFound } from '../jobs/ended-message.ts'

type MessageHost = Pick<HttpHost, 'broker' | 'slicer' | 'statsSource'>
type InChannel = ResponseBody<'MessageStatus'>['channels'][number]

/** `GET /message`: what has become of a message in each channel. */
export function messageRoute(host: MessageHost): Route {
  const params = paramsOf('GET /message')
  return {
    method: 'GET',
    path: '/message',
    quiet: true,
    handle: async (request) => {
      const topic = topicOf(host, params.topic(request))
      const publishId = params.publish_id(request)
      const maxBytes = params.max_bytes(request)
      const only = params.channel(request)
      const [id] = messageIdsOf(topic, params.id(request), publishId)
      const names =
        only === undefined ? [...topic.channels.keys()].toSorted() : [channelOf(topic, only).name]
      // First, since a message moves from its channel to the dead letters and so cannot be missed in between.
      const located =
        id === undefined ? undefined : locateMessage(topic, id, host.broker.clock.wallMs())
      const isRead = maxBytes !== undefined && located?.isStored === true
      const { body, headers, publishedMs } = (isRead ? readContent(topic, id!) : undefined) ?? {}
      let message: Message = {
        id,
        body: body?.subarray(0, maxBytes),
        bodyBytes: body?.length,
        headers,
      }
      const channels: InChannel[] = []
      for (const channel of names) {
        const found = located?.channels.get(channel)
        const mayHaveEnded = found === undefined || found.state === 'finished'
        // A rerun in another channel may hold the publish id, and must not hide this channel's job.
        const isForAnother = only !== undefined && publishId !== undefined && located && !found
        const end = mayHaveEnded
          ? await endOf(
              host,
              topic,
              channel,
              { id: isForAnother ? undefined : id, publishId },
              maxBytes,
            )
          : undefined
        if (end !== undefined && (body === undefined || end.message.id !== id))
          message = end.message
        // Only the dead letter's headers have the time and the stack of this channel's failure.
        if (only !== undefined && end?.view.state === 'dead') message = end.message
        const known = end?.view ?? (found && viewOf(host, found, publishedMs))
        if (known === undefined) continue
        // A handler's error may quote the message, which a mere publisher may not read.
        const mayRead = grantOf(request)?.allows('subscribe', topic.name, channel) ?? true
        channels.push({ channel, ...known, ...(!mayRead && { error: undefined }) })
      }
      // A partition that moves to another node during the search takes its dead letters with it.
      const hasMoved =
        located !== undefined &&
        channels.some(({ state }) => state === 'finished') &&
        locateMessage(topic, id!, host.broker.clock.wallMs()) === undefined
      // Clients take a stored message without channels for one that waits in its topic.
      if (channels.length === 0 && names.some((name) => located?.filtered.has(name)))
        throw new HttpError(404, 'MESSAGE_NOT_FOUND', {}, filteredDetail(only))
      if (hasMoved || (located === undefined && channels.length === 0))
        throw notFound(host.broker, topic, names)
      // The permission for one channel does not cover a message for another.
      const showsBody = maxBytes !== undefined && (only === undefined || channels.length > 0)
      const status: Omit<ResponseBody<'MessageStatus'>, 'headers'> & Pick<Message, 'headers'> = {
        id: publishId === undefined ? undefined : message.id,
        stored: located?.isStored === true,
        channels,
        ...(showsBody && {
          body_base64: message.body?.toString('base64'),
          body_bytes: message.bodyBytes,
          published: message.id === id ? publishedMs : undefined,
        }),
        headers: showsBody ? message.headers : undefined,
      }
      const json = withHeadersJson(status)
      return new HttpReply({ contentType: JSON_TYPE, body: json })
    },
  }
}

function viewOf(
  host: MessageHost,
  { state, completed, attempts, dueMs, owner = 0, error, interruptions, startedMs }: Whereabouts,
  publishedMs = 0,
): ChannelView {
  // The two times come from different clocks, which can differ by a millisecond.
  const started = startedMs === undefined ? undefined : Math.max(startedMs, publishedMs)
  const client = clientName(host, owner)
  return { state, completed, attempts, interruptions, started, due: dueMs, client, error }
}
