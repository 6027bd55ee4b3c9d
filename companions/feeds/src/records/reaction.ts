// Reactions, and the lists and counts that are derived from them.
//
//   subject => activity id | "^" reaction id               the target of a reaction
//   list    => owner "/" ( "*" | kind )                    the kind is percent-encoded
//   owner   => subject | subject "/" user | "@" user       all reactions to it, a user's to it, or a user's to anything
//            | "-" user                                    a user's soft-deleted reactions

import type { Activity } from '../activity/activity.ts'
import { activityId, timeOfId } from '../activity/ids.ts'
import { formatTime } from '../activity/time.ts'
import type { FeedId } from '../feed-id.ts'
import { COUNTS, REACTION_LISTS, within } from '../store/keys.ts'
import type { StoreReads } from '../store/store.ts'

export interface Reaction {
  readonly kind: string
  readonly activityId: string
  readonly userId: string
  /** Empty at the top level. */
  readonly parent: string
  /** 1 at the top level. */
  readonly depth: number
  readonly data: Readonly<Record<string, unknown>>
  readonly targets: readonly FeedId[]
  /** Custom fields of the activity that the targets get. */
  readonly extra: Readonly<Record<string, unknown>>
  readonly isSoftDeleted?: boolean
  /** The stamp of a soft deletion that was repeated. The API goes on showing its time. */
  readonly softDeletedAt?: string | undefined
}

/** No commas, which separate kinds in queries, no control characters, and no space at either end. */
export const KIND = /^(?! )[^,\p{Cc}\p{Cs}]{1,64}(?<! )$/u
export const MAX_DEPTH = 3
export const MAX_TARGETS = 20
/** Kinds of reactions to one subject. Enrichment reads a list for each. */
export const MAX_KINDS = 100

export const childrenOf = (reactionId: string): string => `^${reactionId}`
export const ownedBy = (subject: string, user: string): string => `${subject}/${user}`
export const allBy = (user: string): string => `@${user}`
export const softDeletedBy = (user: string): string => `-${user}`
export const countsKey = (subject: string): string => COUNTS + subject

export function subjectOf(reaction: Reaction): string {
  return reaction.parent === '' ? reaction.activityId : childrenOf(reaction.parent)
}

export function listPrefix(owner: string, kind?: string): string {
  return `${REACTION_LISTS}${owner}/${kind === undefined ? '*' : `=${encodeURIComponent(kind)}`} `
}

/** The keys of the lists that a reaction is in. */
export function listKeys(reaction: Reaction, created: string): string[] {
  const { kind, userId, isSoftDeleted = false } = reaction
  if (isSoftDeleted) return [listPrefix(softDeletedBy(userId)) + created]
  const subject = subjectOf(reaction)
  return [subject, ownedBy(subject, userId), allBy(userId)].flatMap((owner) => [
    listPrefix(owner) + created,
    listPrefix(owner, kind) + created,
  ])
}

export interface Listed {
  readonly id: string
  readonly kind: string
}

export const listValue = ({ id, kind }: Listed): string => `${id} ${kind}`

export function parseListed(value: string): Listed {
  const space = value.indexOf(' ')
  return { id: value.slice(0, space), kind: value.slice(space + 1) }
}

export interface ListQuery {
  readonly kind?: string | undefined
  readonly limit: number
  readonly isOldestFirst?: boolean
  /** Exclusive bounds, compared with the stamps of creation. */
  readonly after?: string | undefined
  readonly before?: string | undefined
}

export async function readList(
  store: StoreReads,
  owner: string,
  { kind, limit, isOldestFirst = false, after, before = '~' }: ListQuery,
): Promise<Listed[]> {
  const prefix = listPrefix(owner, kind)
  const range = { ...within(prefix, limit, after), before: prefix + before }
  const entries = await store.range({ ...range, isBackward: !isOldestFirst })
  return entries.map(([, value]) => parseListed(value))
}

/** Counts by kind. A map, because a kind may be called `__proto__` or `constructor`. */
export function parseCounts(text: string | undefined): Map<string, number> {
  return new Map(Object.entries(JSON.parse(text ?? '{}') as Record<string, number>))
}

export async function readCounts(store: StoreReads, subject: string): Promise<Map<string, number>> {
  const [text] = await store.get([countsKey(subject)])
  return parseCounts(text)
}

export const foreignIdOf = (id: string): string => `reaction:${id}`

/** The id of the activity that a reaction's targets get. */
export function activityIdOf(id: string, created: string): string {
  return activityId(timeOfId(created), foreignIdOf(id))
}

export function activityOf(id: string, created: string, reaction: Reaction): Activity {
  return {
    id: activityIdOf(id, created),
    actor: `SU:${reaction.userId}`,
    verb: reaction.kind,
    object: `SA:${reaction.activityId}`,
    time: formatTime(timeOfId(created)),
    foreign_id: foreignIdOf(id),
    ...reaction.extra,
    reaction: `SR:${id}`,
  }
}
