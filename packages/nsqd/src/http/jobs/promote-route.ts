import type { ResponseBody } from '@tsq/admin/responses'
import { promoteMessage } from '@tsq/broker'
import { HttpError, type Route } from '@tsq/daemon'

import { withConfirmationTimeout } from '../admin/save-timeout.ts'
import { type AdminHost, channelOf, paramsOf, topicOf } from '../params.ts'
import { checkNotMoving, messageIdsOf } from './message-ids.ts'

const params = paramsOf('POST /message/promote')

/** `POST /message/promote`: makes a deferred message due now. */
export function promoteRoute(host: AdminHost): Route {
  return {
    method: 'POST',
    path: '/message/promote',
    handle: async (request): Promise<ResponseBody<'Promoted'>> => {
      const topic = topicOf(host, params.topic(request))
      const only = params.channel(request)
      const ids = messageIdsOf(topic, params.id(request), params.publish_id(request))
      checkNotMoving(host, topic, ids)
      if (only !== undefined) channelOf(topic, only)
      const work = Promise.all(ids.map((id) => promoteMessage(topic, id, only)))
      const outcomes = await withConfirmationTimeout(host, topic, work)
      const found = outcomes.filter((one) => typeof one === 'object')
      if (found.length > 0) return { promoted: found.flat() }
      if (!outcomes.includes('withheld')) throw new HttpError(404, 'MESSAGE_NOT_FOUND')
      const detail = `no channel has the message yet, because topic ${topic.name} is paused or has no channel`
      throw new HttpError(409, 'MESSAGE_WITHHELD', {}, detail)
    },
  }
}
