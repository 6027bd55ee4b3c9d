import { PublishFailure, type Topic } from '@tsq/broker'
import { HttpError, type Route } from '@tsq/daemon'

import { countUnfinished } from './channel-routes.ts'
import { type AdminHost, anyTopicParam, flagParam, topicParam } from './params.ts'

export function topicRoutes({ broker }: AdminHost): Route[] {
  const known = (name: string): Topic => {
    const topic = broker.find(name)
    if (topic === undefined) throw new HttpError(404, 'TOPIC_NOT_FOUND')
    return topic
  }
  return [
    post('/topic/create', (request) => {
      const name = topicParam(request)
      try {
        broker.topic(name)
      } catch (error) {
        if (error instanceof PublishFailure) throw new HttpError(503, 'EXITING')
        throw error
      }
    }),
    post('/topic/delete', (request) => {
      const topic = known(anyTopicParam(request))
      if (!flagParam(request, 'dry_run')) return void broker.delete(topic.name)
      let messages = topic.stats().depth
      for (const channel of topic.channels.values()) messages += countUnfinished(channel)
      return { messages }
    }),
    post('/topic/empty', (request) => {
      const topic = known(topicParam(request))
      return flagParam(request, 'dry_run') ? { messages: topic.stats().depth } : topic.empty()
    }),
    post('/topic/pause', (request) => known(anyTopicParam(request)).setPaused(true)),
    post('/topic/unpause', (request) => known(anyTopicParam(request)).setPaused(false)),
  ]
}

function post(path: string, handle: Route['handle']): Route {
  return { method: 'POST', path, handle }
}
