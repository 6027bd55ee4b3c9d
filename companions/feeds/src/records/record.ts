// Users, collection entries and reactions are records: JSON under a name, changed by `put` commands that may arrive
// late, twice or out of order.
//
// A name may be used again after a deletion, so each creation starts a generation, identified by its stamp. Within a
// generation a deletion is final, and otherwise the later command wins. Of two concurrent creations, the first to be
// applied wins.

import { parseJson } from '@tsq/daemon/json'

import { stampAfter } from '../activity/ids.ts'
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
}

/** Ids of users and reactions, and names of collections. They contain no separator of keys or references. */
export const NAME = /^[\w@.+|=~-]{1,255}$/
/** Ids of collection entries, which may also contain colons. */
export const ENTRY_ID = /^[\w@.+|=~:-]{1,255}$/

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

/** The record after a command; the same object if the command has no effect. */
export function afterPut(old: StoredRecord | undefined, put: Put, at: string): StoredRecord {
  const { value, created = at, follows = '', overwrite = false } = put
  const next = { created, at, ...(value && { value }) }
  if (old === undefined) return next
  if (put.created === undefined) {
    if (at <= old.at) return old
    if (!isLive(old) || old.created <= follows) return next
    return overwrite ? { ...next, created: old.created } : old
  }
  if (created !== old.created) return created > old.created ? next : old
  if (!isLive(old)) return old
  if (value === undefined) return { created, at: at > old.at ? at : stampAfter(old.at) }
  return at > old.at ? next : old
}
