// To tombstone a node, nsqadmin and scripts send it the same `/topic/delete` that deletes a topic. A partitioned topic has one set
// of messages for the whole cluster, so the node must know which is meant. If it cannot tell, it changes nothing.

import type { Topic } from '@tsq/broker'
import { AmbiguousDeletion, type Departure } from '@tsq/cluster'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import { isFromNsqadmin } from '../admin/cluster-changes.ts'
import type { HttpHost } from '../host.ts'
import { paramsOf } from '../params.ts'

const params = paramsOf('POST /topic/delete')

const ADVICE = 'Add cluster=true to delete the topic on all nodes, or tombstone=true to keep it'

export interface TombstoneHost extends Pick<HttpHost, 'broker' | 'replication'> {
  readonly lookupds: Pick<HttpHost['lookupds'], 'registrationsOf'>
  readonly gossip?: { readonly tombstones: { take(topic: string): boolean } } | undefined
}

/** Makes `/topic/delete` hand the node's partitions over when it follows a tombstone. */
export function withTombstones(route: Route, nsqd: TombstoneHost): Route {
  if (route.path !== '/topic/delete') return route

  /** @throws {AmbiguousDeletion}, or without a response from NATS. */
  async function isDeletion(
    request: HttpRequest,
    topic: Topic,
    departure: Departure,
  ): Promise<boolean> {
    const { name } = topic
    const isKnown = params.tombstone(request) || nsqd.gossip?.tombstones.take(name) === true
    const found = isKnown ? undefined : await nsqd.lookupds.registrationsOf(topic)
    const { registrations = [], doubts = [] } = found ?? {}
    return departure.isDeletion(name, {
      isTombstoned: isKnown || registrations.includes('tombstoned'),
      isUnregistered: registrations.includes('deleted'),
      doubt: doubts[0],
      mayBeLost: found?.mayBeLost === true,
      isFromNsqadmin: isFromNsqadmin(request),
      hasGossip: nsqd.gossip !== undefined,
      hasLookupd: registrations.length + doubts.length > 0,
    })
  }

  return {
    ...route,
    handle: (request) => {
      const name = request.query.get('topic') ?? ''
      const topic = nsqd.broker.find(name)
      const coordinator = nsqd.replication?.coordinator
      const isExplicit = !params.tombstone(request) && params.cluster(request) !== undefined
      if (topic === undefined || coordinator?.catalog.get(name)?.layout === undefined)
        return route.handle(request)
      if (isExplicit || params.dry_run(request)) return route.handle(request)
      return isDeletion(request, topic, coordinator.departure).then(
        // Another node may have deleted it meanwhile.
        (deletes) => (deletes && !topic.isExiting ? route.handle(request) : undefined),
        (error: unknown) => {
          throw httpErrorOf(error as Error, topic)
        },
      )
    },
  }
}

function httpErrorOf(error: Error, topic: Topic): HttpError {
  if (error instanceof HttpError) return error
  if (!(error instanceof AmbiguousDeletion)) {
    const detail = `nothing was deleted; repeat it - ${error.message}`
    return new HttpError(503, 'NOT_REPLICATED', {}, detail)
  }
  const detail = `nothing was changed: cannot tell whether this deletes the partitioned topic or follows a tombstone, because ${error.message}. ${ADVICE}`
  // NSQ's nsqadmin and most scripts do not show the response.
  topic.logger.warn(`/topic/delete: ${detail}`, { about: 'request' })
  return new HttpError(503, 'AMBIGUOUS_DELETE', {}, detail)
}
