// The nodes that a request with `cluster=true` can ask: all nodes of a replicated cluster, and
// otherwise this node alone.

import { heldThroughout, type Holdings, type NoAnswer, type RouteCall } from '@tsq/cluster'
import { callRoute, HttpError, type HttpRequest, parseQuery, type Route } from '@tsq/daemon'

import { NO_NATS, outsidersOf } from '../../jobs/cluster/outsiders.ts'
import { CHANGE_MS, READ_MS } from '../../jobs/cluster/peer-calls.ts'
import type { HttpHost } from '../host.ts'
import { onBehalfOf } from '../middleware/require-auth.ts'

export interface Answer {
  readonly status: number
  readonly text: string
  /** Undefined without replication. */
  readonly holdings?: Holdings
}

export interface Member {
  /** Its HTTP address. */
  readonly node: string
  run(call: RouteCall): Promise<Answer | NoAnswer>
}

export interface Members {
  readonly self: Member
  readonly isReplicated: boolean
  /**
   * All members, in the same order on every node.
   *
   * @throws {HttpError} 503 if the other nodes cannot be asked.
   */
  all(): readonly Member[]
  /**
   * A sentence for each node outside {@link all} that may have the topic. Without a topic, every
   * node outside {@link all} is named.
   */
  outsiders(topic: string | undefined): Promise<string[]>
}

/**
 * Serves the routes to the other nodes, and returns a function that finds the members for a topic.
 *
 * @param routes act on this node alone.
 */
export function joinMembers(
  host: HttpHost,
  routes: readonly Route[],
): (topic: string | undefined, caller: HttpRequest) => Members {
  const { replication } = host

  /**
   * @param caller undefined for a request from another node. That node itself hides what its caller
   * may not see.
   */
  function runHere({ method, url, body }: RouteCall, caller?: HttpRequest): Promise<Answer> {
    return callRoute(routes, method, url, body, caller && ((own) => onBehalfOf(caller, own)))
  }

  async function answer(call: RouteCall, caller?: HttpRequest): Promise<Required<Answer>> {
    const topic = parseQuery(call.url).get('topic') || undefined
    const before = replication!.holdingsOf(topic)
    const { status, text } = await runHere(call, caller)
    return { status, text, holdings: heldThroughout(before, replication!.holdingsOf(topic)) }
  }

  function others(): Member[] {
    const coordinator = replication!.coordinator
    if (coordinator === undefined) throw new HttpError(503, 'INCOMPLETE', {}, NO_NATS)
    return coordinator.peers.others.map(({ id, address }) => ({
      node: address,
      run: (call) => coordinator.routes.send(id, call, call.method === 'GET' ? READ_MS : CHANGE_MS),
    }))
  }

  const outsiders = (topic: string | undefined): Promise<string[]> => outsidersOf(host, topic)

  if (replication !== undefined) replication.answerRoute = answer
  return (topic, caller) => {
    const isReplicated = replication !== undefined && (!topic || replication.isReplicated(topic))
    const self = {
      node: host.addresses.http,
      run: (call: RouteCall) => (isReplicated ? answer : runHere)(call, caller),
    }
    if (!isReplicated) return { self, isReplicated, all: () => [self], outsiders }
    return {
      self,
      isReplicated,
      all: () => [self, ...others()].toSorted((a, b) => (a.node < b.node ? -1 : 1)),
      outsiders: () => Promise.resolve(replication.coordinator === undefined ? [NO_NATS] : []),
    }
  }
}
