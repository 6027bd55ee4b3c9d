import { type Admin, AdminError, type DeadLetterFilter } from '@tsq/admin/api'
import { UsageError } from '@tsq/daemon/command'

/**
 * The filter for the argument `ids`. A publisher's id may look like a message id, as a short hash
 * does. As in nsqd's job calls, a single such id is the publisher's if a dead letter has it. Those
 * calls cannot decide this: they know neither a dead letter's own id, nor the ids of a plain topic.
 * The same holds for an id with commas, which would otherwise be a list, and for one with spaces around it.
 */
export async function idsOf(
  admin: Admin,
  topic: string,
  channel: string,
  ids: string | undefined,
  isPublishId: boolean,
): Promise<DeadLetterFilter> {
  // Without an id the command would apply to every dead letter.
  if (isPublishId && ids === undefined) throw new UsageError('--publish-id needs an id')
  const own = { publishId: ids }
  if (isPublishId) return own
  const listed = { ids: ids?.split(',') }
  if (!/,|^[0-9a-f]{16}$|^\s|\s$/.test(ids ?? '')) return listed
  try {
    const { letters } = await admin.listDeadLetters(topic, channel, {
      ...own,
      limit: 1,
      maxBytes: 1,
    })
    return letters.length > 0 ? own : listed
  } catch (error) {
    // The command itself reports what is wrong, and may need less than a search does.
    if (error instanceof AdminError) return listed
    throw error
  }
}
