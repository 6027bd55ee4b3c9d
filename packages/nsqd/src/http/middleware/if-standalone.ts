// A client that remembers a node as one without replication sends its calls with `if_standalone=true`,
// instead of asking first. If the node has joined a cluster since, other nodes may have the message,
// so its own "not found" would be false. See docs/dev/calls-across-nodes.md#one-request-for-one-job.

import { HttpError, type Route } from '@tsq/daemon'

import type { HttpHost } from '../host.ts'
import { endpointOf } from '../spec/endpoints.ts'
import { readersOf } from '../spec/parameter.ts'
import { ifStandalone } from '../spec/parameters.ts'

const params = readersOf({ optional: ifStandalone })

export function checkStandalone(route: Route, host: Pick<HttpHost, 'replication'>): Route {
  if (endpointOf(route).optional?.['if_standalone'] === undefined) return route
  return {
    ...route,
    handle: (request) => {
      if (params.if_standalone(request) && host.replication !== undefined)
        throw new HttpError(409, 'NOT_STANDALONE', {}, 'this nsqd replicates; use cluster=true')
      return route.handle(request)
    },
  }
}
