import { type Discarding, protectionText } from '../../protection.ts'
import { statsIn } from '../../responses/stats/index.ts'
import type { Json } from '../../shapes.ts'
import { AdminError } from '../error.ts'

/** Whose setting protects the topic or channel, according to one node's `/stats` for that topic. */
export function protectorIn(stats: Json, channel?: string): string | undefined {
  const topic = statsIn(stats).topics?.[0]
  if (channel === undefined) return topic?.protected_by
  return topic?.channels.find(({ channel_name: name }) => name === channel)?.protected_by
}

/**
 * Refuses an operation before it changes any node, if one of them would refuse it.
 *
 * @throws {AdminError} `TOPIC_PROTECTED`
 */
export function refuseIfProtected(
  protectors: readonly (string | undefined)[],
  discarding?: Discarding,
): void {
  const protector = protectors.find((one) => one !== undefined)
  if (protector === undefined) return
  throw new AdminError('TOPIC_PROTECTED', protectionText(protector, discarding))
}
