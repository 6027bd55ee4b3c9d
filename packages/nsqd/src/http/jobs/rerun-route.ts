import type { ResponseBody } from '@tsq/admin/responses'
import type { Route } from '@tsq/daemon'

import { callErrorOf } from '../../jobs/call-error.ts'
import { recordsSince } from '../../jobs/operations/ended.ts'
import { rerunMessage } from '../../jobs/operations/rerun.ts'
import { type AdminHost, channelOf, paramsOf, topicOf } from '../params.ts'
import { adapted, notFound } from './adapting.ts'

const params = paramsOf('POST /message/rerun')

/** `POST /message/rerun`: delivers the message of a finished record again. */
export function rerunRoute(host: AdminHost): Route {
  return adapted({
    method: 'POST',
    path: '/message/rerun',
    handle: async (request): Promise<ResponseBody<'Rerun'>> => {
      const topic = topicOf(host, params.topic(request))
      const { name } = channelOf(topic, params.channel(request))
      const result = await rerunMessage(host, topic, name, params.id(request)).catch(
        (error: unknown) => Promise.reject(callErrorOf(error, topic)),
      )
      if (result === undefined)
        throw notFound(name, { records_since: recordsSince(host.broker, topic, name) })
      return { result }
    },
  })
}
