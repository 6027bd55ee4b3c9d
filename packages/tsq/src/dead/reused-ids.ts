import { type Admin, AdminError, type DeadLetterFilter } from '@tsq/admin/api'

import { counted } from '../common/output.ts'

/**
 * Replaces each publish id that has several dead letters by the message id of the latest, as
 * `Queue.retry` does. Only one message can have an id, so the others would run beside it, and could
 * be neither found nor cancelled.
 *
 * @returns the new filter, and a line for each id that has dead letters left out.
 * @throws if the latest message with an id is not dead, or if it is unknown which of several that is.
 */
export async function latestOfEachId(
  admin: Admin,
  topic: string,
  channel: string,
  filter: DeadLetterFilter,
): Promise<{ filter: DeadLetterFilter; notes: string[] }> {
  const notes: string[] = []
  const latestOf = async (publishId: string): Promise<string | undefined> => {
    const { nodes } = await admin.listDeadLetters(topic, channel, { publishId, limit: 1 })
    const count = nodes.reduce((sum, node) => sum + node.count, 0)
    if (count === 0 || (count === 1 && !(await isSuperseded(admin, topic, channel, publishId))))
      return undefined
    const { ok, id, channels, warnings } = await admin
      .findMessage(topic, { publishId }, { channel, maxBytes: 1 })
      .catch((error: unknown) => {
        if (!isForgotten(error)) throw error
        return { ok: true, id: undefined, channels: [], warnings: [] }
      })
    const advice = 'name them by the message ids that tsq dead list shows'
    if (!ok || id === undefined || channels[0]?.state !== 'dead') {
      const cause = ok
        ? 'a later message has that id'
        : ['not every nsqd has said which is the latest', ...warnings].join('; ')
      throw new Error(
        `${publishId} has ${counted(count, 'dead letter')}, and ${cause}; to return some, ${advice}`,
      )
    }
    notes.push(
      `${publishId}: ${counted(count - 1, 'earlier dead letter')} kept; to return any, ${advice}`,
    )
    return id
  }
  if (filter.publishId !== undefined) {
    const id = await latestOf(filter.publishId)
    return { filter: id === undefined ? filter : { ids: [id] }, notes }
  }
  if (filter.ids === undefined) return { filter, notes }
  const ids: string[] = []
  for (const id of filter.ids) {
    // `Admin` refuses an empty id with a message of its own.
    const isPublishId = !/^([0-9a-f]{16})?$/.test(id)
    ids.push((isPublishId ? await latestOf(id) : undefined) ?? id)
  }
  return { filter: { ids }, notes }
}

/**
 * Whether there may be a later message than the dead one with this id. A topic that keeps no ids cannot
 * be searched by them, and its dead letters must still be returned.
 */
async function isSuperseded(
  admin: Admin,
  topic: string,
  channel: string,
  publishId: string,
): Promise<boolean> {
  try {
    const { channels, departed } = await admin.findMessage(topic, { publishId }, { channel })
    return departed !== undefined || channels.some(({ state }) => state !== 'dead')
  } catch (error) {
    if (isForgotten(error)) return true
    if (error instanceof AdminError && error.code !== 'UNREACHABLE') return false
    throw error
  }
}

/** An id that has a dead letter is unknown only if a later message has used it, and has ended. */
function isForgotten(error: unknown): boolean {
  return (
    error instanceof AdminError &&
    error.code === 'MESSAGE_NOT_FOUND' &&
    error.result?.absent.some(({ code }) => code === 'MESSAGE_NOT_FOUND') === true
  )
}
