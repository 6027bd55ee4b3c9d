import type { ResponseBody } from '@tsq/admin/responses'
import type { Route } from '@tsq/daemon'

import type { JobHost } from '../../jobs/host.ts'
import { replaceMessage, RESERVED_HEADERS } from '../../jobs/operations/replace.ts'
import { checkExisting, paramsOf, topicOf } from '../params.ts'
import { contentOf, encodeHeaders, parseMessage } from '../publish/json-message.ts'
import { checkDefer, limitsOf } from '../publish/publish-routes.ts'
import { adapted } from './adapting.ts'

/** The most that JSON's escapes enlarge a body by. */
export const ESCAPE_FACTOR = 6
const params = paramsOf('POST /message/replace')

/** `POST /message/replace`: stores a message in place of the pending one with its publish id. */
export function replaceRoute(host: Pick<JobHost, 'broker' | 'options' | 'flow'>): Route {
  const limits = limitsOf(host)
  return adapted({
    method: 'POST',
    path: '/message/replace',
    quiet: true,
    maxBodyBytes: Math.min(ESCAPE_FACTOR * limits.maxMsgSize, 2 * limits.maxBodySize),
    bodyTooBig: { status: 413, message: 'MSG_TOO_BIG' },
    handle: (request): Promise<ResponseBody<'Replaced'>> => {
      const topic = topicOf(host, params.topic(request))
      checkExisting(host, topic.name, params.existing(request))
      const fields = {
        id: params.publish_id(request),
        token: params.token(request),
        after_run: params.after_run(request),
        if_id: params.if_id(request),
        key: params.key(request),
        ttl: params.ttl(request),
        delayMs: params.defer(request),
      }
      checkDefer(fields.delayMs, limits.maxDeferMs(topic.name))
      const { body, headers } = contentOf(parseMessage(request.body), RESERVED_HEADERS)
      const json = encodeHeaders(headers).toString()
      return replaceMessage(host, topic, { ...fields, body, headers_json: json })
    },
  })
}
