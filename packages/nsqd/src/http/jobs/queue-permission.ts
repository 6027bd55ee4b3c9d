import type { Broker } from '@tsq/broker'
import type { HttpRequest, Route } from '@tsq/daemon'
import { parseBoolean } from '@tsq/protocol'

import type { Grant } from '../../auth/grant.ts'
import { publishesJobs, runsQueue } from '../../jobs/permissions.ts'

/** Whether a request to a route with `isForQueues` comes from the application that runs the queue. */
export function isFromQueue(
  broker: Broker,
  grant: Grant,
  { path }: Route,
  { query }: HttpRequest,
): boolean {
  if (path === '/dead/drop' && !query.get('id') && !query.get('publish_id')) return false
  const channel = path === '/message/cancel' ? undefined : (query.get('channel') ?? '')
  return runsQueue(broker, grant, query.get('topic') ?? '', channel)
}

/** Whether a request to a route with `isForPublishers` asks for no more than its publisher may. */
export function isFromPublisher(broker: Broker, grant: Grant, { query }: HttpRequest): boolean {
  if (!query.has('publish_id') || query.has('max_bytes')) return false
  return publishesJobs(broker, grant, query.get('topic') ?? '')
}

/**
 * Whether a request to a route with `isForEvents` comes from a consumer of the channel, which asks for
 * nsqd's own defaults. The body is not read yet, so the handler must refuse anything more.
 */
export function consumesEvents(grant: Grant, request: HttpRequest): boolean {
  const { query } = request
  if (!isForConsumer(request)) return false
  return grant.allows('subscribe', query.get('topic') ?? '', query.get('channel') ?? '')
}

/** Whether a request to a route with `isForEvents` declares a consumer of events. */
export function isForConsumer({ query }: HttpRequest): boolean {
  if (parseBoolean(query.get('events') ?? '') !== true) return false
  return (query.get('with') ?? 'declaration') === 'declaration'
}
