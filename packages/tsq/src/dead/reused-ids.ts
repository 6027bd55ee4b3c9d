import { type Admin, AdminError, callJob, type DeadLetterFilter } from '@tsq/admin/api'
import type { FindCall } from '@tsq/protocol'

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
    if (count === 0) return undefined
    const latest = await latestJob(admin, { op: 'find', topic, channel, publish_id: publishId })
    // A topic that keeps no ids cannot be searched by them, and its dead letters must still be returned.
    if (count === 1 && (latest.isUntracked || latest.deadId !== undefined)) return undefined
    const advice = 'name them by the message ids that tsq dead list shows'
    if (latest.deadId === undefined) {
      const cause = latest.doubt ?? 'a later message has that id'
      throw new Error(
        `${publishId} has ${counted(count, 'dead letter')}, and ${cause}; to return some, ${advice}`,
      )
    }
    notes.push(
      `${publishId}: ${counted(count - 1, 'earlier dead letter')} kept; to return any, ${advice}`,
    )
    return latest.deadId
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

interface Latest {
  /** The message id of the latest job, if that is known to be dead. */
  readonly deadId?: string | undefined
  /** Why it is unknown which job is the latest. */
  readonly doubt?: string
  readonly isUntracked?: boolean
}

async function latestJob(admin: Admin, call: FindCall): Promise<Latest> {
  try {
    const { job } = await callJob(admin, call)
    return { deadId: job?.state === 'dead' ? job.message_id : undefined }
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    if (error.code !== 'MESSAGE_NOT_FOUND')
      return { doubt: `not every nsqd has said which is the latest; ${error.message}` }
    if (error.result?.absent.some(({ code }) => code === 'IDS_NOT_TRACKED'))
      return { doubt: 'the topic does not know which is the latest', isUntracked: true }
    // An id that has a dead letter is unknown only if a later message has used it, and has ended.
    return {}
  }
}
