import type { ResponseBody } from '@tsq/admin/responses'
import {
  coverageOf,
  deadTopicName,
  KEPT,
  listPages,
  listRecords,
  type Peeked,
  recordsOf,
} from '@tsq/broker'
import { HttpReply, JSON_TYPE, type Route } from '@tsq/daemon'

import type { HttpHost } from '../host.ts'
import { channelOf, filterWarningsOf, paramsOf, topicOf } from '../params.ts'
import { clientName, messagesJson } from '../peek-routes.ts'

const DEFAULT_BODY_BYTES = 4_096
const params = paramsOf('GET /channel/messages')

/** `GET /channel/messages`: a page of a channel's messages, dead letters or records, from each log. */
export function listRoute(host: Pick<HttpHost, 'broker' | 'slicer' | 'statsSource'>): Route {
  return {
    method: 'GET',
    path: '/channel/messages',
    handle: async (request) => {
      const topic = topicOf(host, params.topic(request))
      const channel = params.channel(request)
      const state = params.state(request)
      const query = {
        state: state === 'dead' || state === 'finished' ? 'waiting' : state,
        where: params.where(request),
        name: params.job_name(request),
        after: params.after(request)?.split(',') ?? [],
        limit: params.limit(request),
        maxBytes: params.max_bytes(request) ?? DEFAULT_BODY_BYTES,
        wallMs: host.broker.clock.wallMs(),
        clientOf: (owner: number) => clientName(host, owner),
      } as const
      const { broker, slicer } = host
      const warnings = filterWarningsOf(request)
      if (state === 'finished') {
        const source = recordsOf(broker, topic, channel)
        if (source === undefined) channelOf(topic, channel)
        const logs = source && (await slicer.run(listRecords(source, query)))
        const coverage = coverageOf(broker, topic, channel)
        const records = coverage && {
          count: coverage.count,
          oldest: coverage.oldestMs,
          missing_until: coverage.missingUntilMs,
        }
        return pagesReply(logs, { records, ...warnings })
      }
      const isDead = state === 'dead'
      const source = isDead ? broker.find(deadTopicName(topic.name, channel) ?? '') : topic
      // Dead letters can outlive their channel.
      if (!isDead || source === undefined) channelOf(topic, channel)
      const logs = source && (await slicer.run(listPages(source, isDead ? KEPT : channel, query)))
      return pagesReply(logs, warnings)
    },
  }
}

export function pagesReply(
  logs: readonly Pick<Peeked, 'messages'>[] = [],
  others: Omit<ResponseBody<'MessagePages'>, 'logs'>,
): HttpReply {
  const rest = JSON.stringify(others).slice(1, -1)
  const body = `{"logs":[${logs.map(messagesJson).join(',')}]${rest && `,${rest}`}}`
  return new HttpReply({ contentType: JSON_TYPE, body })
}
