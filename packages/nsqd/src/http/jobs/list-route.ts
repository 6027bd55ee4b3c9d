import type { ResponseBody } from '@tsq/admin/responses'
import type { Peeked } from '@tsq/broker'
import { HttpReply, JSON_TYPE, type Route } from '@tsq/daemon'

import type { JobHost } from '../../jobs/host.ts'
import { recordsIn } from '../../jobs/operations/counts.ts'
import { DEFAULT_BODY_BYTES, listMessages } from '../../jobs/operations/pages.ts'
import { filterWarningsOf, paramsOf, topicOf } from '../params.ts'
import { messagesJson } from '../peek-routes.ts'
import { adapted } from './adapting.ts'

const params = paramsOf('GET /channel/messages')

/** `GET /channel/messages`: a page of a channel's messages, dead letters or records, from each log. */
export function listRoute(host: Pick<JobHost, 'broker' | 'slicer' | 'statsSource'>): Route {
  return adapted({
    method: 'GET',
    path: '/channel/messages',
    handle: async (request) => {
      const topic = topicOf(host, params.topic(request))
      const channel = params.channel(request)
      const state = params.state(request)
      const logs = await listMessages(host, topic, channel, {
        state,
        where: params.where(request),
        name: params.job_name(request),
        after: params.after(request)?.split(',') ?? [],
        limit: params.limit(request),
        maxBytes: params.max_bytes(request) ?? DEFAULT_BODY_BYTES,
      })
      const records = state === 'finished' ? recordsIn(host, topic, channel) : undefined
      return pagesReply(logs, { records, ...filterWarningsOf(request) })
    },
  })
}

function pagesReply(
  logs: readonly Pick<Peeked, 'messages'>[],
  others: Omit<ResponseBody<'MessagePages'>, 'logs'>,
): HttpReply {
  const rest = JSON.stringify(others).slice(1, -1)
  const body = `{"logs":[${logs.map(messagesJson).join(',')}]${rest && `,${rest}`}}`
  return new HttpReply({ contentType: JSON_TYPE, body })
}
