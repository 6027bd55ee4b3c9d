import type { Route } from '@tsq/daemon'

import { countAllUnfinished } from '../../unfinished.ts'
import { changeTopic, isApplied } from './cluster-changes.ts'
import {
  type AdminHost,
  anyTopicParam,
  flagParam,
  openTopic,
  topicOf,
  topicParam,
} from '../params.ts'

export function topicRoutes(nsqd: AdminHost): Route[] {
  const { broker } = nsqd

  return [
    post('/topic/create', (request) => {
      const name = topicParam(request)
      return changeTopic(nsqd, request, { kind: 'create' }, () => void openTopic(nsqd, name))
    }),
    post('/topic/delete', (request) => {
      if (isApplied(nsqd, request, { kind: 'delete' })) return undefined
      const topic = topicOf(nsqd, anyTopicParam(request))
      if (!flagParam(request, 'dry_run')) {
        return changeTopic(nsqd, request, { kind: 'delete' }, () => void broker.delete(topic.name))
      }
      return { messages: topic.stats().depth + countAllUnfinished(topic) }
    }),
    post('/topic/empty', (request) => {
      const topic = topicOf(nsqd, topicParam(request))
      if (flagParam(request, 'dry_run')) return { messages: topic.stats().depth }
      return changeTopic(nsqd, request, { kind: 'empty' }, () => topic.empty())
    }),
    ...[true, false].map((paused) =>
      post(paused ? '/topic/pause' : '/topic/unpause', (request) => {
        const topic = topicOf(nsqd, anyTopicParam(request))
        return changeTopic(nsqd, request, { kind: 'pause', paused }, () => topic.setPaused(paused))
      }),
    ),
  ]
}

function post(path: string, handle: Route['handle']): Route {
  return { method: 'POST', path, handle }
}
