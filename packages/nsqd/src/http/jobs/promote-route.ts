import type { ResponseBody } from '@tsq/admin/responses'
import { HttpError, type Route } from '@tsq/daemon'

import { confirmed } from '../../jobs/confirming.ts'
import { promoteMessages } from '../../jobs/operations/promote.ts'
import { type AdminHost, channelOf, paramsOf, topicOf } from '../params.ts'
import { adapted, targetOf } from './adapting.ts'

const params = paramsOf('POST /message/promote')

/** `POST /message/promote`: makes a deferred message due now. */
export function promoteRoute(host: AdminHost): Route {
  return adapted({
    method: 'POST',
    path: '/message/promote',
    handle: async (request): Promise<ResponseBody<'Promoted'>> => {
      const topic = topicOf(host, params.topic(request))
      const only = params.channel(request)
      const target = targetOf(topic, params.id(request), params.publish_id(request))
      if (only !== undefined) channelOf(topic, only)
      const work = promoteMessages(host, topic, target, only)
      const result = await confirmed(host.broker.clock, topic, work)
      if (result === undefined) throw new HttpError(404, 'MESSAGE_NOT_FOUND')
      return { promoted: result.channels }
    },
  })
}
