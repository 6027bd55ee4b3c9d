// What the routes of users, collections and reactions share: checking input, and changing records through the queue.

import { stringifyJson } from '@tsq/daemon/json'
import { isObject } from '@tsq/protocol'

import { checkDepth, describe, optionalText } from '../../activity/activity.ts'
import type { CommandBody } from '../../commands/command.ts'
import { FeedError, forbid, notFound, refuse } from '../../feed-error.ts'
import type { Limits } from '../../limits.ts'
import {
  type Data,
  isLive,
  type LiveRecord,
  NAME,
  readRecord,
  readRecords,
  type RecordKind,
  type StoredRecord,
  type Values,
} from '../../records/record.ts'
import { emptyListAsObject } from '../clients/spellings.ts'
import type { Context } from '../route.ts'

/** Records in one batch request. */
export const MAX_BATCH = 1_000

/** @throws {FeedError} `InputException` */
export function requireName(given: unknown, what: string, pattern = NAME): string {
  const name = optionalText({ [what]: given }, what) ?? refuse(`${what} is required`)
  if (pattern.test(name)) return name
  const colon = pattern.test(':') ? ' :' : ''
  return refuse(
    `invalid ${what} ${describe(name)}: expected up to 255 ASCII letters, digits and _ - . @ + | = ~${colon}`,
  )
}

/** @throws {FeedError} `InputException` */
export function requireData(given: unknown, limits: Limits, name = 'data'): Data {
  const data = emptyListAsObject(given === undefined ? {} : given)
  if (!isObject(data)) refuse(`${name} must be an object, not ${describe(data)}`)
  checkDepth(name, data, limits.depth + 1)
  const bytes = Buffer.byteLength(stringifyJson(data))
  if (bytes > limits.recordBytes)
    refuse(`${name} too large: ${bytes} bytes, the limit is ${limits.recordBytes}`)
  return data
}

/** A user's token changes only what belongs to that user. */
export function checkOwnedBy(
  user: string | undefined,
  owner: string | undefined,
  what: string,
): void {
  if (user !== undefined && user !== owner)
    forbid(`the token of ${user} has no permission to change ${what}`)
}

/** @throws {FeedError} `DoesNotExistException` */
export async function requireRecord<Kind extends RecordKind>(
  { store }: Context,
  kind: Kind,
  name: string,
): Promise<LiveRecord<Values[Kind]>> {
  const record = await readRecord(store, kind, name)
  return isLive(record) ? record : notFound(`${kind} ${describe(name)}`)
}

export function conflict(kind: RecordKind, name: string): never {
  throw new FeedError('ConflictException', `${kind} ${describe(name)} already exists`)
}

export interface Written<Value> {
  readonly record: LiveRecord<Value>
  /** False if a record of this name existed and was left unchanged. */
  readonly isWritten: boolean
}

/** Creates records. Those that exist are replaced with `overwrite`, and otherwise returned as they are. */
export async function create<Kind extends RecordKind>(
  { store, queue, stamps }: Context,
  kind: Kind,
  values: ReadonlyMap<string, Values[Kind]>,
  overwrite = false,
): Promise<Written<Values[Kind]>[]> {
  const names = [...values.keys()]
  const before = await readRecords(store, kind, names)
  const commands = names.flatMap((name, at): (CommandBody & { op: 'put' })[] => {
    const old = before[at]
    if (old !== undefined) stamps.observe(old.at)
    const put = { op: 'put', kind, name, value: values.get(name)! } as const
    if (!isLive(old)) return [{ ...put, overwrite, ...(old && { follows: old.created }) }]
    // The owner of a collection entry survives a replacement.
    return overwrite
      ? [{ ...put, value: { ...old.value, ...put.value }, created: old.created }]
      : []
  })
  const given = await queue.apply(commands)
  const stampOf = new Map(commands.map(({ name }, at) => [name, given[at]!]))
  const after = await readRecords(store, kind, names)
  return names.map((name, at) => {
    const stamp = stampOf.get(name)
    if (stamp === undefined)
      return { record: before[at] as LiveRecord<Values[Kind]>, isWritten: false }
    // A concurrent request may have created it first, or deleted it since.
    const record = after[at]
    if (isLive(record)) return { record, isWritten: overwrite || record.created === stamp }
    return { record: { created: stamp, at: stamp, value: values.get(name)! }, isWritten: true }
  })
}

/** @throws {FeedError} `ConflictException` */
export async function createOne<Kind extends RecordKind>(
  context: Context,
  kind: Kind,
  name: string,
  value: Values[Kind],
): Promise<LiveRecord<Values[Kind]>> {
  const [{ record, isWritten }] = (await create(context, kind, new Map([[name, value]]))) as [
    Written<Values[Kind]>,
  ]
  return isWritten ? record : conflict(kind, name)
}

export async function update<Kind extends RecordKind>(
  { queue, stamps }: Context,
  kind: Kind,
  name: string,
  { created, at }: StoredRecord,
  value: Values[Kind],
): Promise<LiveRecord<Values[Kind]>> {
  stamps.observe(at)
  const [stamp] = await queue.apply([{ op: 'put', kind, name, created, value }])
  return { created, at: stamp!, value }
}

/** Deletes those of the records that exist, and returns their names. */
export async function remove(
  { store, queue, stamps }: Context,
  kind: RecordKind,
  names: readonly string[],
): Promise<string[]> {
  const records = await readRecords(store, kind, names)
  const commands = records.flatMap((record, at): (CommandBody & { op: 'put' })[] => {
    if (!isLive(record)) return []
    stamps.observe(record.at)
    return [{ op: 'put', kind, name: names[at]!, created: record.created }]
  })
  await queue.apply(commands)
  return commands.map(({ name }) => name)
}

/** Soft-deletes those of the reactions that exist. */
export async function softDelete(
  { store, queue, stamps }: Context,
  ids: readonly string[],
): Promise<void> {
  const records = await readRecords(store, 'reaction', ids)
  const commands = records.flatMap((record, at): CommandBody[] => {
    if (!isLive(record) || record.value.isSoftDeleted === true) return []
    stamps.observe(record.at)
    const value = { ...record.value, isSoftDeleted: true }
    return [{ op: 'put', kind: 'reaction', name: ids[at]!, created: record.created, value }]
  })
  await queue.apply(commands)
}

/** Deletes exactly the generation whose owner was checked. */
export async function removeOne(
  { queue, stamps }: Context,
  kind: RecordKind,
  name: string,
  { created, at }: StoredRecord,
): Promise<void> {
  stamps.observe(at)
  await queue.apply([{ op: 'put', kind, name, created }])
}
