import { directoryRoutes, type GossipMember } from '@tsq/gossip'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import { paramsOf } from '../http/params.ts'

type Gossip = Pick<GossipMember, 'change' | 'directory' | 'joined' | 'tombstones'>

/** As on an nsqlookupd, deleting a name that this node lacks removes it from the cluster-wide registry. */
const DELETING = ['/topic/delete', '/channel/delete'] as const

/**
 * Adapts the routes for a node that also serves the nsqlookupd API. nsqadmin then sends both the nsqlookupd and the nsqd
 * deletion to the same address, so the second one finds nothing to delete and must still succeed.
 */
export function withLookupDeletes(routes: readonly Route[], gossip: Gossip): Route[] {
  return routes.map((route) => {
    const path = DELETING.find((one) => one === route.path)
    if (path === undefined) return route
    const params = paramsOf(`POST ${path}`)
    return {
      ...route,
      handle: (request) => {
        try {
          return route.handle(request)
        } catch (error) {
          if (!(error instanceof HttpError) || error.status !== 404) throw error
          if (params.dry_run(request)) throw error
          forget(request, gossip)
          return undefined
        }
      },
    }
  })
}

/** The nsqlookupd routes. */
export function lookupRoutes(gossip: Gossip, isLone = () => false): Route[] {
  const { directory, tombstones } = gossip
  const { topic, node, relayed } = paramsOf('POST /topic/tombstone')
  const tombstone: Route = {
    method: 'POST',
    path: '/topic/tombstone',
    handle: (request) => tombstones.add(topic(request), node(request), !relayed(request), request),
  }
  return [...directoryRoutes(directory, () => gossip.joined, isLone), tombstone]
}

function forget({ query }: HttpRequest, gossip: Gossip): void {
  const topic = query.get('topic') ?? ''
  const channel = query.get('channel') ?? ''
  if (gossip.directory.names.isKnown(topic, channel)) gossip.change('gone', topic, channel)
}
