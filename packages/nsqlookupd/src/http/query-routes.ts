import { HttpError, HttpReply, type Route } from '@tsq/daemon'

import type { SharedDirectory } from '../gossip/shared-directory.ts'
import type { Registry } from '../registry/registry.ts'
import { channelNames, debugJson, lookupJson, nodesJson, topicNames } from '../registry/views.ts'
import { NSQ_VERSION } from '../version.ts'
import { anyParam } from './params.ts'

/** Above this, the `/debug` response would exceed about 100 MB. */
const MAX_DEBUG_REGISTRATIONS = 250_000

/** Endpoints that only read. @param shared undefined without gossip */
export function queryRoutes(registry: Registry, shared?: SharedDirectory): Route[] {
  return [
    { method: 'GET', path: '/ping', plain: true, handle: () => 'OK' },
    { method: 'GET', path: '/info', handle: () => ({ version: NSQ_VERSION }) },
    {
      method: 'GET',
      path: '/lookup',
      handle: (request) => {
        const name = anyParam(request, 'topic')
        const json = shared === undefined ? lookupJson(registry, name) : shared.lookupJson(name)
        if (json === undefined) throw new HttpError(404, 'TOPIC_NOT_FOUND')
        return jsonReply(json)
      },
    },
    {
      method: 'GET',
      path: '/topics',
      handle: () => ({ topics: shared?.topics() ?? topicNames(registry) }),
    },
    {
      method: 'GET',
      path: '/channels',
      handle: (request) => {
        const name = anyParam(request, 'topic')
        if (shared !== undefined) return { channels: shared.channels(name) }
        const topic = registry.topic(name)
        return { channels: topic === undefined ? [] : channelNames(topic) }
      },
    },
    {
      method: 'GET',
      path: '/nodes',
      handle: ({ query }) => {
        const only = query.get('only_topic')
        return jsonReply(shared?.nodesJson(only) ?? nodesJson(registry, only))
      },
    },
    {
      method: 'GET',
      path: '/departed',
      handle: ({ query }) => {
        const topic = query.get('topic')
        return { departed: shared?.departed(topic) ?? registry.departed([], topic) }
      },
    },
    {
      method: 'GET',
      path: '/debug',
      handle: () => {
        if (registry.registrationCount > MAX_DEBUG_REGISTRATIONS) {
          throw new HttpError(503, 'TOO_MANY_REGISTRATIONS')
        }
        return jsonReply(debugJson(registry))
      },
    },
  ]
}

function jsonReply(json: string): HttpReply {
  return new HttpReply({ contentType: 'application/json; charset=utf-8', body: json })
}
