import type { Broker } from '@tsq/broker'
import type { HttpRequest, Route } from '@tsq/daemon'
import { parseBoolean } from '@tsq/protocol'

import type { Grant } from '../../auth/grant.ts'

/**
 * Whether a request to a route with `isForQueues` comes from the application that runs the queue:
 * a user who may both declare the topic and consume the channel. That user can hold the channel and
 * discard its messages through settings anyway, so it may also pause it and remove jobs by their ids.
 */
export function runsQueue(
  broker: Broker,
  grant: Grant,
  { path }: Route,
  { query }: HttpRequest,
): boolean {
  const name = query.get('topic') ?? ''
  const topic = broker.find(name)
  if (!grant.allows('declare', name, '')) return false
  // A queue whose topic was deleted must get a 404, so that it declares the topic again.
  if (topic?.settings.forTopic().trackIds === false) return false
  const consumes = (channel: string): boolean => grant.allows('subscribe', name, channel)
  if (path === '/message/cancel') return [...(topic?.channels.keys() ?? [''])].some(consumes)
  if (path === '/dead/drop' && !query.get('id') && !query.get('publish_id')) return false
  return consumes(query.get('channel') ?? '')
}

/**
 * Whether a request to a route with `isForEvents` comes from a consumer of the channel, which asks for
 * nsqd's own defaults. The body is not read yet, so the handler must refuse anything more.
 */
export function consumesEvents(grant: Grant, { query }: HttpRequest): boolean {
  if (parseBoolean(query.get('events') ?? '') !== true) return false
  if ((query.get('with') ?? 'declaration') !== 'declaration') return false
  return grant.allows('subscribe', query.get('topic') ?? '', query.get('channel') ?? '')
}
