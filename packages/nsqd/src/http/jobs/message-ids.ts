import { type Broker, expectsIds, resolvePublishId, type Topic } from '@tsq/broker'
import { HttpError, type HttpRequest } from '@tsq/daemon'

import type { AdminHost } from '../params.ts'
import { missingArg } from '../spec/parameter.ts'

/** The messages that a request names. @throws {HttpError} 400 */
export function messageIdsOf(
  topic: Topic,
  id: string | undefined,
  publishId: string | undefined,
): string[] {
  if (publishId === undefined) {
    if (id === undefined) throw missingArg('id')
    return [id]
  }
  if (id !== undefined) refuse('give either id or publish_id')
  const values = topic.settings.forTopic()
  // By default an id is forgotten within minutes, so "not found" would often be wrong.
  if (!expectsIds(values) || values.dedupeBy === 'body')
    refuse(
      `a message id has 16 hexadecimal digits, and topic ${topic.name} knows no other ids: set dedupe_by=id and track_ids=yes`,
    )
  return resolvePublishId(topic, publishId)
}

/**
 * Refuses a change to a message whose replacement is being stored in another partition, since the
 * change would not reach that replacement.
 *
 * @throws {HttpError} 503
 */
export function checkNotMoving(
  { replication }: Pick<AdminHost, 'replication'>,
  topic: Topic,
  ids: readonly string[],
): void {
  if (ids.some((id) => replication?.coordinator?.idLocks.isMoving(topic.name, id)))
    throw new HttpError(503, 'NOT_REPLICATED', {}, 'the message is being replaced; retry')
}

function refuse(detail: string): never {
  throw new HttpError(400, 'INVALID_ARG_PUBLISH_ID', {}, detail)
}

/** Whether a find, a cancel or a promotion does no more than a publisher could with `##replace` and `##cancel`. */
export function isForPublishers(broker: Broker, { query }: HttpRequest): boolean {
  const isTracked = broker.find(query.get('topic') ?? '')?.intake.tracked !== undefined
  return isTracked && query.has('publish_id') && !query.has('max_bytes')
}
