import type { Broker } from '@tsq/broker'
import type { HttpRequest, Logger, Route } from '@tsq/daemon'
import { parseBoolean } from '@tsq/protocol'

import type { Grant } from '../../auth/grant.ts'
import type { HttpAuth } from '../../auth/http-auth.ts'
import {
  consumesEvents,
  isForConsumer,
  isFromPublisher,
  isFromQueue,
} from '../jobs/queue-permission.ts'
import { endpointOf } from '../spec/endpoints.ts'

const MAX_WARNINGS = 100

/**
 * The grants of the permitted requests to routes that need `manage` or `declare`, that check the
 * permission themselves, that admit a publisher or a queue, or that take any secret.
 * Publishes are left out, since an entry costs time.
 */
const grants = new WeakMap<HttpRequest['raw'], Grant>()

/** Logs once that a user discards messages with the permission `publish`, which NSQ's auth servers give to every publisher. */
export class DiscardWarnings {
  readonly #logger: Logger | undefined
  readonly #warned = new Set<string>()

  constructor(logger: Logger | undefined) {
    this.#logger = logger
  }

  warn(grant: Grant, path: string, topic: string): void {
    const use = `${JSON.stringify(grant.identity)} uses ${path}`
    if (grant.namesManage(topic) || this.#warned.has(use) || this.#warned.size >= MAX_WARNINGS)
      return
    this.#warned.add(use)
    this.#logger?.warn(
      `AUTH: ${use} to discard messages of topic ${JSON.stringify(topic)}, with the permission "publish". Grant "manage" if it should, and otherwise "publish_only" (logged once)`,
    )
  }
}

/** The routes with `--http-auth`: all but the health checks require a secret, which is checked before a body is read. */
export function requireAuth(
  routes: readonly Route[],
  auth: HttpAuth,
  logger?: Logger,
  broker?: Broker,
): Route[] {
  const warnings = new DiscardWarnings(logger)

  function warnOfDiscarding(grant: Grant, { path }: Route, { query }: HttpRequest): void {
    const topic = query.get('topic')
    if (topic !== undefined && parseBoolean(query.get('dry_run') ?? '') !== true)
      warnings.warn(grant, path, topic)
  }

  function guarded(route: Route): Route {
    const { permission, discards, isCheckedByHandler, declaresWith } = endpointOf(route)
    if (permission === 'none') return route
    if (isCheckedByHandler === true || permission === undefined) {
      const guard: Route['guard'] = (request) =>
        auth.check(request, undefined, (grant) => void grants.set(request.raw, grant))
      return { ...route, guard }
    }
    if (declaresWith !== undefined) {
      const guard: Route['guard'] = async (request) => {
        await auth.check(request, permission)
        if (request.query.has(declaresWith))
          await auth.check(request, 'declare', (grant) => void grants.set(request.raw, grant))
      }
      return { ...route, guard }
    }
    if (permission !== 'manage' && permission !== 'declare')
      return { ...route, guard: (request) => auth.check(request, permission) }
    return {
      ...route,
      guard: (request) =>
        auth.check(request, permission, (grant) => {
          grants.set(request.raw, grant)
          if (discards === true) warnOfDiscarding(grant, route, request)
        }),
    }
  }

  return routes.map((route) => {
    const usual = guarded(route)
    const endpoint = endpointOf(route)
    if (
      broker === undefined ||
      !(endpoint.isForPublishers ?? endpoint.isForQueues ?? endpoint.isForEvents)
    )
      return usual
    const needsNoMore = (grant: Grant, request: HttpRequest): boolean => {
      if (endpoint.isForEvents && consumesEvents(grant, request)) return true
      if (endpoint.isForQueues && isFromQueue(broker, grant, route, request)) return true
      return endpoint.isForPublishers === true && isFromPublisher(broker, grant, request)
    }
    return {
      ...route,
      guard: async (request) => {
        let admitted: Grant | undefined
        let canDeclare = false
        await auth.check(request, undefined, (grant) => {
          if (needsNoMore(grant, request)) admitted = grant
          else canDeclare = grant.allows('declare', request.query.get('topic') ?? '', '')
        })
        if (admitted) {
          grants.set(request.raw, admitted)
          return
        }
        // A refusal names the least permission that would do.
        if (endpoint.isForEvents && !canDeclare && isForConsumer(request))
          await auth.check(request, 'subscribe')
        await usual.guard!(request)
      },
    }
  })
}

/** For a handler that checks more than the route's permission; see `grants`. Undefined without `--http-auth`. */
export function grantOf(request: HttpRequest): Grant | undefined {
  return grants.get(request.raw)
}

/** Gives a request that this node makes to itself the grant of the caller that it serves. */
export function onBehalfOf(caller: HttpRequest, request: HttpRequest): HttpRequest {
  const grant = grantOf(caller)
  if (grant !== undefined) grants.set(request.raw, grant)
  return request
}

/** Whether the sender of a request that needs `declare` has that for another topic too. */
export function mayDeclare(request: HttpRequest, topic: string): boolean {
  return grants.get(request.raw)?.allows('declare', topic, '') === true
}
