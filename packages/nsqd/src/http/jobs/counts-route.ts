import type { Route } from '@tsq/daemon'

import { countMessages } from '../../jobs/operations/counts.ts'
import { type AdminHost, channelOf, paramsOf, topicOf } from '../params.ts'

const params = paramsOf('GET /channel/counts')

/** `GET /channel/counts`: how many messages a channel has in each state. */
export function countsRoute(host: Pick<AdminHost, 'broker'>): Route {
  return {
    method: 'GET',
    path: '/channel/counts',
    quiet: true,
    handle: (request) => {
      const [name, channel] = [params.topic(request), params.channel(request)]
      const topic = topicOf(host, name)
      return countMessages(host, topic, channelOf(topic, channel).name)
    },
  }
}
