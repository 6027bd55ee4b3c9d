// What the routes of users, collections and reactions share: checking input, and changing records through the queue.

import { isObject } from '@tsq/protocol'

import { checkDepth, describe, optionalText } from '../../activity/activity.ts'
import { FeedError, forbid, notFound, refuse } from '../../feed-error.ts'
import type { Limits } from '../../limits.ts'
import type { Submitted } from '../../queue/queue.ts'
import {
  type Data,
  isLive,
  isUnused,
  type LiveRecord,
  NAME,
  readRecord,
  readRecords,
  type RecordKind,
  type StoredRecord,
  type Values,
} from '../../records/record.ts'
import { emptyListAsObject } from '../clients/spellings.ts'
import { type Context, recheck, requireCurrent } from '../route.ts'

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
  const bytes = Buffer.byteLength(JSON.stringify(data))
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

function conflict(kind: RecordKind, name: string): never {
  throw new FeedError('ConflictException', `${kind} ${describe(name)} already exists`)
}

export interface Written<Value> {
  readonly record: LiveRecord<Value>
  /** False if a record of this name existed and was left unchanged. */
  readonly isWritten: boolean
}

/** Creates records. One that exists is replaced, is kept and returned as it is, or is a conflict. */
export async function create<Kind extends RecordKind>(
  context: Context,
  kind: Kind,
  values: ReadonlyMap<string, Values[Kind]>,
  existing: 'replace' | 'keep' | 'refuse',
): Promise<Written<Values[Kind]>[]> {
  const { store, queue, stamps } = context
  const overwrite = existing === 'replace'
  const names = [...values.keys()]
  const before = await recheck(context, async () => {
    const records = await readRecords(store, kind, names)
    const taken = names.find((_, at) => isLive(records[at]))
    return existing === 'refuse' && taken !== undefined ? conflict(kind, taken) : records
  })
  const isKept = (at: number): boolean => !overwrite && isLive(before[at])
  const isWriting = names.some((_, at) => !isKept(at))
  // Retries of a batch must not pile up behind a backlog.
  if (isWriting && names.length > 1) await requireCurrent(context)
  const commands = names.map((name, at): Submitted => {
    const old = before[at]
    if (old !== undefined) stamps.observe(old.at)
    const put = { op: 'put', kind, name, value: values.get(name)! } as const
    if (!isLive(old))
      return {
        ...put,
        overwrite,
        ...(old && { follows: old.created }),
        ...(existing !== 'refuse' && { keeps: '' }),
      }
    const { created } = old
    if (!overwrite) return { ...put, keeps: created }
    // The owner of a collection entry survives a replacement.
    return { ...put, value: { ...old.value, ...put.value }, created, keeps: created }
  })
  const given = isWriting ? await queue.apply(commands) : await queue.confirmIfPossible(commands)
  const after = await readRecords(store, kind, names)
  return names.map((name, at) => {
    const stamp = given[at]!
    // A concurrent request may have created it first, or deleted it since.
    const record = after[at]
    if (isLive(record)) return { record, isWritten: overwrite || record.created === stamp }
    if (isKept(at)) return { record: before[at] as LiveRecord<Values[Kind]>, isWritten: false }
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
  const [{ record, isWritten }] = (await create(
    context,
    kind,
    new Map([[name, value]]),
    'refuse',
  )) as [Written<Values[Kind]>]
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
  context: Context,
  kind: RecordKind,
  names: readonly string[],
): Promise<string[]> {
  const records = await readRecords(context.store, kind, names)
  const commands = names.map((name, at) => deletionOf(context, kind, name, records[at]))
  const existing = names.filter((_, at) => isLive(records[at]))
  await applyDeletions(context, commands, existing.length > 0)
  return existing
}

/** Soft-deletes those of the reactions that exist. */
export async function softDelete(context: Context, ids: readonly string[]): Promise<void> {
  const { store, stamps } = context
  const read = (): Promise<(StoredRecord<Values['reaction']> | undefined)[]> =>
    readRecords(store, 'reaction', ids)
  // A soft deletion carries the reaction's value, so it needs a queued creation to be applied first.
  if (!(await read()).every(isLive)) await requireCurrent(context)
  const records = await read()
  const commands = ids.map((name, at): Submitted => {
    const record = records[at]
    if (!isLive(record)) return deletionOf(context, 'reaction', name, record)
    stamps.observe(record.at)
    // One that is soft-deleted already is written too, since its restoration may be queued.
    const { isSoftDeleted = false, softDeletedAt = record.at } = record.value
    const value = { ...record.value, isSoftDeleted: true, ...(isSoftDeleted && { softDeletedAt }) }
    return { op: 'put', kind: 'reaction', name, created: record.created, value }
  })
  const isWriting = records.some((one) => isLive(one) && one.value.isSoftDeleted !== true)
  await applyDeletions(context, commands, isWriting)
}

async function applyDeletions(
  { queue }: Context,
  commands: readonly Submitted[],
  isWriting: boolean,
): Promise<void> {
  if (isWriting) await queue.admit(commands)
  await (isWriting ? queue.apply(commands) : queue.confirm(commands))
}

/** A creation may still be queued. Deleting a new generation ends all earlier ones. */
function deletionOf(
  { stamps }: Context,
  kind: RecordKind,
  name: string,
  record: StoredRecord | undefined,
): Submitted {
  for (const stamp of [record?.at, record?.kept]) if (stamp !== undefined) stamps.observe(stamp)
  // Only the tombstone of its own generation remembers the feeds of a reaction.
  if (isLive(record) && kind === 'reaction')
    return { op: 'put', kind, name, created: record.created }
  const created = stamps.next()
  return { op: 'put', kind, name, created, ...(isUnused(record) && { at: created }) }
}

/** Deletes exactly the generation whose owner was checked. */
export async function removeOne(
  { queue, stamps }: Context,
  kind: RecordKind,
  name: string,
  { created, at, kept = at }: StoredRecord,
): Promise<void> {
  for (const stamp of [at, kept]) stamps.observe(stamp)
  await queue.apply([{ op: 'put', kind, name, created }])
}
