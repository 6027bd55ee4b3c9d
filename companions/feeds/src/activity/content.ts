// The stored value of an activity. It keeps enough history to apply commands in any order:
//
//   content => stamp LF activity                          as added or replaced
//            | stamp SP {"base", "changes"} LF activity   with later partial updates
//            | stamp LF                                   tombstone: removed from all feeds at that time
//
// The activity is JSON, ready to be sent. It is empty if partial updates arrived before it. The path `to.<feed>` adds or
// removes one target, so that concurrent changes to different targets all take effect. A full update leaves `to` as it is,
// so after one, "targetsAt" beside "base" has the older stamp of that field.

import { parseJson } from '@tsq/daemon/json'
import { isObject } from '@tsq/protocol'

import type { FeedId } from '../feed-id.ts'
import type { Activity } from './activity.ts'

/** A field that was set, or unset if `value` is absent. */
interface Change {
  readonly at: string
  readonly path: string
  readonly value?: unknown
}

interface Content {
  /** Older commands are ignored. */
  readonly at: string
  /** Takes the place of `at` for the field `to`. */
  readonly targetsAt?: string | undefined
  readonly base: Activity | undefined
  /** Oldest first. */
  readonly changes: readonly Change[]
}

/** Beyond this number, the oldest changes are merged into the base. */
const MAX_CHANGES = 100
const TARGET_PATH = 'to.'
const NONE: Content = { at: '', base: undefined, changes: [] }

/** The activity as JSON, if there is one. */
export function textOf(content: string | undefined): string | undefined {
  return content?.slice(content.indexOf('\n') + 1) || undefined
}

/** Returns a tombstone for an activity that left its last feed at `at`, unless it has changed since. */
export function tombstoned(content: string | undefined, at: string): string | undefined {
  // Content without a text is waiting for its `add` command.
  if (content === undefined || textOf(content) === undefined) return content
  const old = read(content)
  return [old, ...old.changes].every((one) => one.at < at) ? `${at}\n` : content
}

/** Applies an addition. */
export function replaced(content: string | undefined, activity: Activity, at: string): string {
  const old = read(content)
  const changes = old.changes.filter((change) => change.at > at)
  if (old.at < at || old.base === undefined) return write({ at, base: activity, changes })
  if ((old.targetsAt ?? old.at) >= at) return content!
  return write({ at: old.at, targetsAt: at, base: withTargetsOf(activity, old.base), changes })
}

/** Applies a full update. Unlike a late addition, a late update does not bring back deleted content. */
export function updated(
  content: string | undefined,
  activity: Activity,
  at: string,
  keepsTargets = false,
): string {
  const old = read(content)
  if (old.at >= at && (keepsTargets || old.base === undefined)) return content!
  if (!keepsTargets) return replaced(content, activity, at)
  return write({
    at,
    targetsAt: old.targetsAt ?? old.at,
    base: withTargetsOf(old.base, activity),
    changes: old.changes.filter((change) => change.at > at || isOfTargets(change)),
  })
}

function withTargetsOf(source: Activity | undefined, activity: Activity): Activity {
  return withChanges(activity, [{ path: 'to', value: source?.to }])
}

function isOfTargets({ path }: Change): boolean {
  return `${path}.`.startsWith(TARGET_PATH)
}

/** Applies a partial update. */
export function changed(
  content: string | undefined,
  set: Readonly<Record<string, unknown>>,
  unset: readonly string[],
  at: string,
): string {
  const old = read(content)
  if ((old.targetsAt ?? old.at) >= at) return content!
  const changes = [
    ...Object.entries(set).map(([path, value]) => ({ at, path, value })),
    ...unset.map((path) => ({ at, path })),
  ].filter((change) => at > old.at || isOfTargets(change))
  const all = [...old.changes.filter((change) => change.at !== at), ...changes]
  return write({ ...old, changes: effectiveChanges(all) })
}

/** Sorts changes by time, and drops those that a later one overwrites. */
function effectiveChanges(changes: readonly Change[]): Change[] {
  const sorted = changes.toSorted(
    (left, right) => Number(left.at > right.at) - Number(left.at < right.at),
  )
  return sorted.filter(
    ({ at, path }) =>
      !sorted.some((later) => later.at > at && `${path}.`.startsWith(`${later.path}.`)),
  )
}

function read(content: string | undefined): Content {
  if (content === undefined) return NONE
  const end = content.indexOf('\n')
  const space = content.indexOf(' ')
  if (space === -1 || space > end) {
    const text = content.slice(end + 1)
    const base = text === '' ? undefined : (parseJson(text) as Activity)
    return { at: content.slice(0, end), base, changes: [] }
  }
  const rest = parseJson(content.slice(space, end)) as Omit<Content, 'at'>
  return { at: content.slice(0, space), ...rest }
}

function write({ at, targetsAt, base, changes }: Content): string {
  if (changes.length === 0 && targetsAt === undefined)
    return `${at}\n${base === undefined ? '' : JSON.stringify(base)}`
  if (changes.length > MAX_CHANGES && base !== undefined) {
    const surplus = changes.slice(0, -MAX_CHANGES)
    const included = withChanges(base, surplus)
    const lastAt = surplus.at(-1)!.at
    return write({
      at: lastAt > at ? lastAt : at,
      base: included,
      changes: changes.slice(-MAX_CHANGES),
    })
  }
  const text = base === undefined ? '' : JSON.stringify(withChanges(base, changes))
  return `${at} ${JSON.stringify({ base, changes, targetsAt })}\n${text}`
}

/** Returns a copy with the changes applied. A change without a value unsets its field. */
export function withChanges(
  base: Activity,
  changes: readonly { readonly path: string; readonly value?: unknown }[],
): Activity {
  const activity = parseJson(JSON.stringify(base)) as Activity
  for (const { path, value } of changes) {
    if (path.startsWith(TARGET_PATH)) setTarget(activity, path.slice(TARGET_PATH.length), value)
    else setField(activity, path.split('.'), value)
  }
  return activity
}

/**
 * The fields of a `change` command for these changes to `to`.
 *
 * @param removed undefined for all others
 */
export function targetChanges(
  added: readonly FeedId[],
  removed: readonly FeedId[] | undefined,
): { set: Record<string, unknown>; unset: string[] } {
  if (removed === undefined) {
    return added.length === 0 ? { set: {}, unset: ['to'] } : { set: { to: added }, unset: [] }
  }
  return {
    set: Object.fromEntries(added.map((feed) => [TARGET_PATH + feed, true])),
    unset: removed.map((feed) => TARGET_PATH + feed),
  }
}

function setTarget(activity: Activity, feed: string, value: unknown): void {
  const old: readonly string[] = activity.to ?? []
  const to = value === undefined ? old.filter((one) => one !== feed) : [...new Set([...old, feed])]
  setField(activity, ['to'], to.length === 0 ? undefined : to)
}

function setField(target: Record<string, unknown>, path: readonly string[], value: unknown): void {
  const [name = '', ...rest] = path
  const inner = Object.hasOwn(target, name) ? target[name] : undefined
  if (rest.length > 0) {
    if (!isObject(inner) && value === undefined) return
    const next = isObject(inner) ? inner : {}
    setField(next, rest, value)
    define(target, name, next)
  } else if (value === undefined) {
    delete target[name]
  } else {
    define(target, name, value)
  }
}

/** As an assignment, but `__proto__` is a field like any other. */
function define(target: object, name: string, value: unknown): void {
  Object.defineProperty(target, name, {
    value,
    configurable: true,
    enumerable: true,
    writable: true,
  })
}
