import { deadTopicName, KEPT, listPages } from '@tsq/broker'
import { HttpReply, JSON_TYPE, type Route } from '@tsq/daemon'

import type { HttpHost } from '../host.ts'
import { channelOf, filterWarningsOf, paramsOf, topicOf } from '../params.ts'
import { clientName, messagesJson } from '../peek-routes.ts'

const DEFAULT_BODY_BYTES = 4_096
const params = paramsOf('GET /channel/messages')

/** `GET /channel/messages`: a page of a channel's messages or dead letters, from each log. */
export function listRoute(host: Pick<HttpHost, 'broker' | 'slicer' | 'statsSource'>): Route {
  return {
    method: 'GET',
    path: '/channel/messages',
    handle: async (request) => {
      const topic = topicOf(host, params.topic(request))
      const channel = params.channel(request)
      const state = params.state(request)
      const query = {
        state: state === 'dead' ? 'waiting' : state,
        where: params.where(request),
        name: params.job_name(request),
        after: params.after(request)?.split(',') ?? [],
        limit: params.limit(request),
        maxBytes: params.max_bytes(request) ?? DEFAULT_BODY_BYTES,
        wallMs: host.broker.clock.wallMs(),
        clientOf: (owner: number) => clientName(host, owner),
      } as const
      const isDead = state === 'dead'
      const source = isDead ? host.broker.find(deadTopicName(topic.name, channel) ?? '') : topic
      // Dead letters can outlive their channel.
      if (!isDead || source === undefined) channelOf(topic, channel)
      const logs =
        source && (await host.slicer.run(listPages(source, isDead ? KEPT : channel, query)))
      const { warnings } = filterWarningsOf(request)
      const rest = warnings === undefined ? '' : `,"warnings":${JSON.stringify(warnings)}`
      const body = `{"logs":[${(logs ?? []).map(messagesJson).join(',')}]${rest}}`
      return new HttpReply({ contentType: JSON_TYPE, body })
    },
  }
}
