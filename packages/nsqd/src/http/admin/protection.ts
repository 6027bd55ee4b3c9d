import { type Discarding, protectionText } from '@tsq/admin/protection'
import { type Channel, protectorOf, type Topic } from '@tsq/broker'
import { HttpError } from '@tsq/daemon'

import type { AdminHost } from '../params.ts'

/** Call before discarding messages of the topic or channel. @throws {HttpError} 409 */
export function checkUnprotected(
  nsqd: AdminHost,
  topic: Topic,
  channel?: Channel,
  discarding?: Discarding,
): void {
  const protector = protectorOf(nsqd.broker, topic, channel)
  if (protector !== undefined) throw protectedError(nsqd, topic, protector, discarding)
}

export function protectedError(
  { lookupds }: AdminHost,
  topic: Topic | undefined,
  protector: string,
  discarding?: Discarding,
): HttpError {
  const detail = protectionText(protector, discarding)
  // NSQ's nsqadmin and most scripts do not show the response.
  topic?.logger.warn(`refused a request: ${detail}`, { about: 'request' })
  // They delete the name from nsqlookupd first, which would hide the topic from its consumers.
  if (topic !== undefined) lookupds?.register?.(topic)
  return new HttpError(409, 'TOPIC_PROTECTED', {}, detail)
}
