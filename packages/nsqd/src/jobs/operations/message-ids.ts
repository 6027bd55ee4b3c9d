import { expectsIds, type KeptId, resolvePublishId, type Topic } from '@tsq/broker'

import { CallError } from '../call-error.ts'
import type { JobHost } from '../host.ts'

/** The messages that an id stands for. @throws {CallError} as {@link checkKnowsIds}. */
export function messageIdsOf(topic: Topic, target: KeptId): string[] {
  if ('messageId' in target) return [target.messageId]
  checkKnowsIds(topic)
  return resolvePublishId(topic, target.publishId)
}

/**
 * By default an id is forgotten within minutes, so "not found" would often be wrong.
 *
 * @throws {CallError} 409 unless messages can be found by their publish ids.
 */
export function checkKnowsIds(topic: Topic): void {
  const values = topic.settings.forTopic()
  if (expectsIds(values) && values.dedupeBy !== 'body') return
  const detail = `a message id has 16 hexadecimal digits, and topic ${topic.name} knows no other ids: set dedupe_by=id and track_ids=yes`
  throw new CallError(409, 'IDS_NOT_TRACKED', detail)
}

/**
 * Refuses a change to a message whose replacement is being stored in another partition, since the
 * change would not reach that replacement.
 *
 * @throws {CallError} 503
 */
export function checkNotMoving(
  { replication }: Pick<JobHost, 'replication'>,
  topic: Topic,
  ids: readonly string[],
): void {
  if (ids.some((id) => replication?.coordinator?.idLocks.isMoving(topic.name, id)))
    throw new CallError(503, 'NOT_REPLICATED', 'the message is being replaced; retry')
}
