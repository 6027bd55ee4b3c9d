import type { ResponseBody } from '@tsq/admin/responses'
import { HttpError, HttpReply, JSON_TYPE, type Route } from '@tsq/daemon'
import { filteredDetail } from '@tsq/daemon/error-codes'

import { runSteps } from '../../jobs/eventually.ts'
import type { JobHost } from '../../jobs/host.ts'
import { provenStateOf } from '../../jobs/operations/job-view.ts'
import { statusOf } from '../../jobs/operations/status.ts'
import type { WithRawHeaders } from '../cluster/raw-headers.ts'
import { notFound, targetOf } from '../jobs/adapting.ts'
import { grantOf } from '../middleware/require-auth.ts'
import { channelOf, paramsOf, topicOf } from '../params.ts'
import { withHeadersJson } from '../peek-routes.ts'

/** `GET /message`: what has become of a message in each channel. */
export function messageRoute(host: Pick<JobHost, 'broker' | 'slicer' | 'statsSource'>): Route {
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
      const target = targetOf(topic, params.id(request), publishId)
      const names = only === undefined ? [...topic.channels.keys()] : [channelOf(topic, only).name]
      const status = await runSteps(host.slicer, statusOf(host, topic, target, only, maxBytes))
      // Clients take a stored message without channels for one that waits in its topic.
      if (status === 'filtered')
        throw new HttpError(404, 'MESSAGE_NOT_FOUND', {}, filteredDetail(only))
      if (status === undefined) throw notFound(host.broker, topic, names.toSorted())
      const { message } = status
      const channels = status.channels.map(({ channel, view }) => {
        // A handler's error may quote the message, which a mere publisher may not read.
        const mayRead = grantOf(request)?.allows('subscribe', topic.name, channel) ?? true
        const internal = { endHeaders: undefined, reports: undefined }
        const state = provenStateOf(view)
        return { channel, ...view, state, ...internal, ...(!mayRead && { error: undefined }) }
      })
      // The permission for one channel does not cover a message for another.
      const showsBody = maxBytes !== undefined && (only === undefined || channels.length > 0)
      const response: WithRawHeaders<ResponseBody<'MessageStatus'>> = {
        id: publishId === undefined ? undefined : message.id,
        stored: status.isStored,
        channels,
        ...(showsBody && {
          body_base64: message.body?.toString('base64'),
          body_bytes: message.bodyBytes,
          published: status.publishedMs,
        }),
        headers: showsBody ? message.headers : undefined,
      }
      return new HttpReply({ contentType: JSON_TYPE, body: withHeadersJson(response) })
    },
  }
}
