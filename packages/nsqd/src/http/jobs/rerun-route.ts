import type { ResponseBody } from '@tsq/admin/responses'
import { findKept, PublishFailure, recordsOf, rerunRecord, TopicFull } from '@tsq/broker'
import { HttpError, type Route } from '@tsq/daemon'

import { type AdminHost, channelOf, paramsOf, topicOf } from '../params.ts'
import { notFound } from './ended-message.ts'

const params = paramsOf('POST /message/rerun')

/** `POST /message/rerun`: delivers the message of a finished record again. */
export function rerunRoute(host: AdminHost): Route {
  return {
    method: 'POST',
    path: '/message/rerun',
    handle: async (request): Promise<ResponseBody<'Rerun'>> => {
      const topic = topicOf(host, params.topic(request))
      const { name } = channelOf(topic, params.channel(request))
      const messageId = params.id(request)
      const records = recordsOf(host.broker, topic, name)
      const record = records && (await host.slicer.run(findKept(topic, records, { messageId })))
      if (record === undefined) throw notFound(host.broker, topic, [name])
      try {
        return { result: await rerunRecord(topic, name, messageId, record) }
      } catch (error) {
        if (!(error instanceof PublishFailure)) throw error
        const code = topic.isReplicated ? 'NOT_REPLICATED' : 'EXITING'
        throw new HttpError(
          503,
          error instanceof TopicFull ? 'TOPIC_FULL' : code,
          {},
          error.message,
        )
      }
    },
  }
}
