import { goJson, HttpError, HttpReply, type HttpRequest, JSON_TYPE, type Route } from '@tsq/daemon'

import type { Directory, KnownNode } from './directory.ts'

/**
 * nsqlookupd's query routes, served from the gossip directory.
 *
 * @param joined resolves once the node has joined the others, or has found none.
 * @param isLone whether this node is the whole cluster, so that a client may use any address at which it reaches the node.
 */
export function directoryRoutes(
  directory: Directory,
  joined: () => Promise<void>,
  isLone: () => boolean,
): Route[] {
  const loneField = (): string => (isLone() ? ',"lone":true' : '')
  return [
    {
      method: 'GET',
      path: '/lookup',
      handle: (request) => {
        const topic = topicIn(request)
        if (!directory.isKnown(topic)) throw new HttpError(404, 'TOPIC_NOT_FOUND')
        const nodes = directory.listed().filter(({ topics }) => topics.has(topic))
        const producers = nodes.map(({ jsonFields }) => `{${jsonFields}}`)
        const channels = goJson(directory.channels(topic))
        return jsonReply(
          `{"channels":${channels},"producers":[${producers.join(',')}]${loneField()}}`,
        )
      },
    },
    { method: 'GET', path: '/topics', handle: () => ({ topics: directory.topics() }) },
    {
      method: 'GET',
      path: '/channels',
      handle: (request) => ({ channels: directory.channels(topicIn(request)) }),
    },
    {
      method: 'GET',
      path: '/nodes',
      handle: ({ query }) => {
        const only = query.get('only_topic')
        const producers = directory.listed().map((node) => `{${nodeFields(node, only)}}`)
        return jsonReply(`{"producers":[${producers.join(',')}]${loneField()}}`)
      },
    },
    {
      method: 'GET',
      path: '/departed',
      handle: async ({ query }) => {
        // Callers confirm a "not found" by this route and then by `/nodes`. A node that has just started lists only itself.
        if (directory.listed().length <= 1) await joined()
        const present = directory.listed().map(({ about }) => about)
        return { departed: directory.departures.list(present, Date.now(), query.get('topic')) }
      },
    },
  ]
}

/** A node's entry in `/nodes`, without the braces. No topic is tombstoned, because deletions propagate at once. */
export function nodeFields({ jsonFields, topics }: KnownNode, onlyTopic?: string): string {
  const names =
    onlyTopic === undefined
      ? [...topics.keys()].toSorted()
      : [onlyTopic].filter((name) => topics.has(name))
  return `${jsonFields},"tombstones":${JSON.stringify(names.map(() => false))},"topics":${goJson(names)}`
}

function topicIn({ query }: HttpRequest): string {
  const topic = query.get('topic')
  if (topic === undefined) throw new HttpError(400, 'MISSING_ARG_TOPIC')
  return topic
}

function jsonReply(json: string): HttpReply {
  return new HttpReply({ contentType: JSON_TYPE, body: json })
}
