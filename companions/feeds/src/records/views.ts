// Records as the API shows them. Their times end in Z, unlike those of activities.

import { timeOfId } from '../activity/ids.ts'
import { formatTime } from '../activity/time.ts'
import type { Reaction } from './reaction.ts'
import type { LiveRecord, Values } from './record.ts'

export type View = Record<string, unknown>

const timeOf = (stamp: string): string => `${formatTime(timeOfId(stamp))}Z`

function timesOf({ created, at }: LiveRecord<unknown>): View {
  return { created_at: timeOf(created), updated_at: timeOf(at) }
}

export function userView(id: string, record: LiveRecord<Values['user']>): View {
  return { id, data: record.value.data, ...timesOf(record) }
}

/** @param name `collection:id` */
export function entryView(name: string, record: LiveRecord<Values['entry']>): View {
  return { ...splitEntryName(name), foreign_id: name, data: record.value.data, ...timesOf(record) }
}

export function splitEntryName(name: string): { id: string; collection: string } {
  const colon = name.indexOf(':')
  return { id: name.slice(colon + 1), collection: name.slice(0, Math.max(colon, 0)) }
}

/** Without its user and children. */
export function reactionView(id: string, record: LiveRecord<Reaction>): View {
  const { kind, activityId, userId, data, parent, targets, isSoftDeleted = false } = record.value
  const at = isSoftDeleted ? (record.value.softDeletedAt ?? record.at) : record.at
  return {
    id,
    kind,
    activity_id: activityId,
    user_id: userId,
    data,
    parent,
    ...timesOf({ ...record, at }),
    ...(targets.length > 0 && { target_feeds: targets }),
    ...(isSoftDeleted && { deleted_at: timeOf(at) }),
  }
}
