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
const MAY_BE_LOST =
  'this node has lost its connection to an nsqlookupd within the last hour, which removes a tombstone'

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
    if (found === undefined || found.registrations.includes('tombstoned')) {
      departure.standDown(name)
      return false
    }
    const [doubt] = found.doubts
    // To delete a topic, NSQ's nsqadmin removes it from nsqlookupd first.
    if (doubt === undefined && found.registrations.includes('deleted')) return true
    if (!isFromNsqadmin(request)) {
      const hasDiscovery =
        nsqd.gossip !== undefined || found.registrations.length + found.doubts.length > 0
      const former = hasDiscovery ? departure.formerTombstone(name) : undefined
      const lasting = former ?? (found.mayBeLost === true ? MAY_BE_LOST : undefined)
      return departure.isDeletion(name, lasting ?? doubt, lasting !== undefined)
    }
    // The only other difference is that nsqadmin sends a deletion to every node. With gossip, a tombstone would have been known.
    const isRuledOut = doubt === undefined && departure.formerTombstone(name) === undefined
    return departure.requestDeletion(name, nsqd.gossip !== undefined && isRuledOut)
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
  topic.logger.warn(`/topic/delete: ${detail}`)
  return new HttpError(503, 'AMBIGUOUS_DELETE', {}, detail)
}
