// Imports users, collection entries and reactions, in the form in which the API returns them.

import { describe, optionalText } from '../../activity/activity.ts'
import { refuse } from '../../feed-error.ts'
import type { Submitted } from '../../queue/queue.ts'
import { countsKey, parseCounts, type Reaction, subjectOf } from '../../records/reaction.ts'
import {
  isLive,
  isUnused,
  readRecords,
  type RecordKind,
  type Values,
} from '../../records/record.ts'
import { batchOf, fieldsOf } from '../body.ts'
import { nameOf } from '../records/collection-routes.ts'
import { checkKinds, parseReaction, REACTION_FIELDS } from '../records/reaction-routes.ts'
import { MAX_BATCH, requireData, requireName } from '../records/writing.ts'
import type { Context } from '../route.ts'
import { nowMicros, requirePast, type Result, stampAt } from './stamps.ts'

const COMMON = ['id', 'data', 'created_at', 'updated_at', 'duration']
const USER_FIELDS = [...COMMON, 'followers_count', 'following_count']
const ENTRY_FIELDS = [...COMMON, 'collection', 'user_id', 'foreign_id']
const DERIVED_FIELDS = ['user', 'latest_children', 'own_children', 'children_counts']
const IMPORTED_REACTION_FIELDS = [...COMMON, ...REACTION_FIELDS, ...DERIVED_FIELDS, 'deleted_at']
/** The position of a UUID's version. tsq's ids have version 8, and Stream's version 1. */
const VERSION_OFFSET = 14

interface Imported<Value> {
  readonly name: string
  /** Undefined for a reply to a reaction that was deleted here, which is not written. */
  readonly value: Value | undefined
  /** The stamps of the creation, and of the last change if there was one. */
  readonly created: string
  readonly changed: string | undefined
}

export function importUsers(context: Context, given: unknown): Promise<Result[]> {
  const now = nowMicros(context)
  const users = batchOf(given, 'users', MAX_BATCH, (one) => {
    const fields = fieldsOf(one, USER_FIELDS, 'a user')
    const name = requireName(fields['id'], 'user id')
    const value = { data: requireData(fields['data'], context.limits) }
    return { name, value, ...stampsOf(fields, `user ${name}`, now) }
  })
  return write(context, 'user', users)
}

export function importEntries(context: Context, given: unknown): Promise<Result[]> {
  const now = nowMicros(context)
  const entries = batchOf(given, 'entries', MAX_BATCH, (one) => {
    const fields = fieldsOf(one, ENTRY_FIELDS, 'an entry')
    const name = nameOf(fields['collection'], fields['id'])
    const owner = optionalText(fields, 'user_id')
    const value = {
      data: requireData(fields['data'], context.limits),
      ...(owner !== undefined && { owner: requireName(owner, 'user_id') }),
    }
    return { name, value, ...stampsOf(fields, `entry ${name}`, now) }
  })
  return write(context, 'entry', entries)
}

/** A parent must be in the store, or earlier in the list. */
export async function importReactions(context: Context, given: unknown): Promise<Result[]> {
  const { store } = context
  const now = nowMicros(context)
  const list = batchOf(given, 'reactions', MAX_BATCH, (one) => {
    const fields = fieldsOf(one, IMPORTED_REACTION_FIELDS, 'a reaction')
    return { fields, parent: optionalText(fields, 'parent') ?? '' }
  })
  const parentIds = [...new Set(list.map(({ parent }) => parent))]
  const stored = await readRecords(store, 'reaction', parentIds)
  const parents = new Map(parentIds.map((id, at) => [id, stored[at]?.value]))
  const deleted = new Set(parentIds.filter((_, at) => stored[at] && !isLive(stored[at])))
  const reactions = batchOf(list, 'reactions', MAX_BATCH, (one): Imported<Reaction> => {
    const { fields, parent } = one as (typeof list)[number]
    const name = requireName(fields['id'], 'reaction id')
    const stamps = stampsOf(fields, `reaction ${name}`, now)
    if (deleted.has(parent)) {
      deleted.add(name)
      return { name, value: undefined, ...stamps }
    }
    const reaction = parseReaction(context, undefined, fields, parents.get(parent))
    if (reaction.activityId[VERSION_OFFSET] !== '8') {
      refuse(
        `activity_id ${describe(reaction.activityId)} is from another system; use the id that import/activities/ returned`,
      )
    }
    parents.set(name, parents.get(name) ?? reaction)
    const value = fields['deleted_at'] ? { ...reaction, isSoftDeleted: true } : reaction
    return { name, value, ...stamps }
  })
  const values = reactions.flatMap(({ value }) => value ?? [])
  const subjects = [...new Set(values.map(subjectOf))]
  const texts = await store.get(subjects.map(countsKey))
  const counts = new Map(subjects.map((subject, at) => [subject, parseCounts(texts[at])]))
  for (const value of values) {
    const kinds = counts.get(subjectOf(value))!
    checkKinds(kinds, value.kind)
    kinds.set(value.kind, 1)
  }
  return write(context, 'reaction', reactions)
}

function stampsOf(
  fields: Record<string, unknown>,
  name: string,
  now: number,
): Pick<Imported<unknown>, 'created' | 'changed'> {
  const createdMicros = requirePast(fields, 'created_at', now)
  const created = stampAt(createdMicros, name)
  const last = ['deleted_at', 'updated_at'].find((field) => fields[field])
  const micros = last === undefined ? createdMicros : requirePast(fields, last, now)
  if (micros < createdMicros) refuse(`${last} is before created_at`)
  return { created, changed: micros === createdMicros ? undefined : stampAt(micros, name) }
}

async function write<Kind extends RecordKind>(
  { store, queue }: Context,
  kind: Kind,
  records: readonly Imported<Values[Kind]>[],
): Promise<Result[]> {
  const names = records.map(({ name }) => name)
  const before = await readRecords(store, kind, names)
  const commands = new Map<string, Submitted[]>()
  const results = records.map(({ name, value, created, changed }, index): Result => {
    const old = before[index]
    if (isLive(old) || commands.has(name)) return { id: name, status: 'exists' }
    if (value === undefined || (!isUnused(old) && old!.at >= created))
      return { id: name, status: 'deleted' }
    // The creation is a command of its own, because it gives a reaction's notifications their time.
    const put = { op: 'put', kind, name, value } as const
    const change = changed === undefined ? [] : [{ ...put, created, at: changed }]
    commands.set(name, [{ ...put, at: created, ...(old && { follows: old.created }) }, ...change])
    return { id: name, status: 'imported' }
  })
  await queue.apply([...commands.values()].flat())
  return results
}
