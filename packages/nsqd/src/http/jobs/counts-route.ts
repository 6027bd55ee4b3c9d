import type { ResponseBody } from '@tsq/admin/responses'
import { coverageOf, DeadLetterQueue, deadTopicName } from '@tsq/broker'
import type { Route } from '@tsq/daemon'

import { type AdminHost, channelOf, paramsOf, topicOf } from '../params.ts'

const params = paramsOf('GET /channel/counts')

/** `GET /channel/counts`: how many messages a channel has in each state. */
export function countsRoute(host: AdminHost): Route {
  const { broker, slicer } = host
  return {
    method: 'GET',
    path: '/channel/counts',
    quiet: true,
    handle: async (request): Promise<ResponseBody<'Counts'>> => {
      const topicName = params.topic(request)
      const name = params.channel(request)
      const topic = topicOf(host, topicName)
      const channel = channelOf(topic, name)
      const ofChannel = channel.stats()
      const ofTopic = topic.stats()
      const records = coverageOf(broker, topic, name)
      const dead = broker.find(deadTopicName(topicName, name) ?? '')
      const queue = dead && new DeadLetterQueue(dead, (steps) => slicer.run(steps))
      const letters = await queue?.list({}, { limit: 0, maxBytes: 0 })
      return {
        // The topic itself has messages while it is paused.
        waiting: ofTopic.depth + ofChannel.depth,
        deferred: ofChannel.deferredCount,
        in_flight: ofChannel.inFlightCount,
        dead: letters?.left ?? 0,
        paused: topic.isPaused || channel.isPaused,
        records: records && {
          count: records.count,
          oldest: records.oldestMs,
          missing_until: records.missingUntilMs,
        },
      }
    },
  }
}
