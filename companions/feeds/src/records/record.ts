// Users, collection entries and reactions are records: JSON under a name, changed by `put` commands that may arrive
// late, twice or out of order.
//
// A name may be used again after a deletion, so each creation starts a generation, identified by its stamp. Within a
// generation a deletion is final, and otherwise the later command wins. Of two concurrent creations, the first to be
// applied wins. The exception is a write that asks for the record to exist, whether or not it does: see `keeps`.

import { parseJson } from '@tsq/daemon/json'

import { activityId, stampAfter } from '../activity/ids.ts'
import type { FeedId } from '../feed-id.ts'
import type { StoreReads } from '../store/store.ts'
import type { Reaction } from './reaction.ts'

export type Data = Readonly<Record<string, unknown>>

/** The value of each kind of record. */
export interface Values {
  readonly user: { readonly data: Data }
  readonly entry: { readonly data: Data; readonly owner?: string }
  readonly reaction: Reaction
}

export type RecordKind = keyof Values
export const RECORD_KINDS: readonly RecordKind[] = ['user', 'entry', 'reaction']

export interface StoredRecord<Value = unknown> {
  /** The stamp of the creation. */
  readonly created: string
  /** The stamp of the last change. */
  readonly at: string
  /** Absent after a deletion. The cleaner removes such tombstones. */
  readonly value?: Value
  /** The stamp of the last command with `keeps`. An older deletion does not end the generation. */
  readonly kept?: string
  /** That command's value, if it was not written. It replaces a value that such a deletion was meant for. */
  readonly fallback?: Value
  /** The feeds that a reaction has been posted to, now or earlier. */
  readonly feeds?: readonly FeedId[]
}

export type LiveRecord<Value> = StoredRecord<Value> & { readonly value: Value }

export interface Put {
  readonly kind: RecordKind
  readonly name: string
  /** Absent to delete the record. */
  readonly value?: object
  /** The generation to change or delete; absent to create one. */
  readonly created?: string
  /** For a creation: the deleted generation that the sender saw, if any. */
  readonly follows?: string
  /** For a creation: replace the value of a record that was created concurrently. */
  readonly overwrite?: boolean
  /**
   * Set if the record must exist afterwards, even if its deletion was queued before. It is the generation that the sender
   * saw, which then goes on, or empty if there was none.
   */
  readonly keeps?: string
}

/** Ids of users and reactions, and names of collections. They contain no separator of keys or references. */
export const NAME = /^[\w@.+|=~-]{1,255}$/
/** Ids of collection entries, which may also contain colons. */
export const ENTRY_ID = /^[\w@.+|=~:-]{1,255}$/

const EARLIEST = activityId(0, '')

export const recordKey = (kind: RecordKind, name: string): string => `${kind} ${name}`

export function isRecordName(kind: RecordKind, name: string): boolean {
  if (kind !== 'entry') return NAME.test(name)
  const colon = name.indexOf(':')
  return colon > 0 && NAME.test(name.slice(0, colon)) && ENTRY_ID.test(name.slice(colon + 1))
}

export function parseRecord<Value>(text: string | undefined): StoredRecord<Value> | undefined {
  return text === undefined ? undefined : (parseJson(text) as StoredRecord<Value>)
}

export function isLive<Value>(
  record: StoredRecord<Value> | undefined,
): record is LiveRecord<Value> {
  return record?.value !== undefined
}

/** Includes tombstones. An invalid name finds nothing. */
export async function readRecords<Kind extends RecordKind>(
  store: StoreReads,
  kind: Kind,
  names: readonly string[],
): Promise<(StoredRecord<Values[Kind]> | undefined)[]> {
  const keys = names.map((name) => recordKey(kind, isRecordName(kind, name) ? name : '?'))
  return (await store.get(keys)).map((text) => parseRecord<Values[Kind]>(text))
}

export async function readRecord<Kind extends RecordKind>(
  store: StoreReads,
  kind: Kind,
  name: string,
): Promise<StoredRecord<Values[Kind]> | undefined> {
  return (await readRecords(store, kind, [name]))[0]
}

/** Whether the name has never had a record. It may have a tombstone all the same, against a creation that was still queued. */
export function isUnused(record: StoredRecord | undefined): boolean {
  return record === undefined || (!isLive(record) && record.created === record.at)
}

/** The record after a command; the same object if the command has no effect. */
export function afterPut(old: StoredRecord | undefined, put: Put, at: string): StoredRecord {
  const { kept = '', fallback } = old ?? {}
  if (old !== undefined && put.value === undefined && at < kept) {
    return fallback === undefined || at <= old.at ? old : { ...old, at, value: fallback }
  }
  const next = put.keeps ? continued(old, put, put.keeps, at) : byGeneration(old, put, at)
  if (put.keeps !== undefined && at > kept) return withKept(next, at, put.value)
  // An import is older than the tombstone that it replaces, whose deletion may be delivered again.
  const { follows = '' } = put
  if (next !== old && follows > at) return { ...next, kept: stampAfter(follows) }
  return next === old || kept === '' ? next : withKept(next, kept, fallback)
}

function withKept(record: StoredRecord, kept: string, value: unknown): StoredRecord {
  return { ...record, kept, fallback: record.at < kept ? value : undefined }
}

/** Applies a replacement of the generation, or a creation that is needed only if the generation has been deleted. */
function continued(
  old: StoredRecord | undefined,
  put: Put,
  generation: string,
  at: string,
): StoredRecord {
  const { value } = put
  const isReplacement = put.created !== undefined
  if (old === undefined || old.created < generation) {
    // In a rebuild, the generation's own commands may still be to come, and must win over a value that was never written.
    return { created: generation, at: isReplacement ? at : EARLIEST, value }
  }
  if (at <= old.at) return old
  if (!isLive(old)) return { created: generation, at, value }
  return isReplacement ? { created: old.created, at, value } : old
}

function byGeneration(old: StoredRecord | undefined, put: Put, at: string): StoredRecord {
  const { value, created = at, follows = '', overwrite = false } = put
  const next = { created, at, ...(value && { value }) }
  if (old === undefined) return next
  if (put.created === undefined) {
    // An import has an old stamp, but names the tombstone that it has seen.
    if (at <= old.at) return isUnused(old) && follows === old.created ? next : old
    if (!isLive(old) || old.created <= follows || old.created === at) return next
    return overwrite ? { ...next, created: old.created } : old
  }
  if (created !== old.created) return created > old.created ? next : old
  if (!isLive(old)) return old
  if (value === undefined) return { created, at: at > old.at ? at : stampAfter(old.at) }
  return at > old.at ? next : old
}
