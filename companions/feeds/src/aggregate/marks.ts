// The seen and read state of a notification feed. A mark is a stamp, so a group with a later activity is unmarked again.

import { timeOfId } from '../activity/ids.ts'

/** A group or a single activity, with the stamp of its latest addition. */
export interface Marked {
  readonly id: string
  readonly updatedAt: string
}

/** All groups are marked up to the stamp `all`. `groups` has later stamps for single groups, by id. */
export interface Mark {
  readonly all: string
  readonly groups: Readonly<Record<string, string>>
}

export interface Marks {
  readonly seen: Mark
  readonly read: Mark
}

export const NO_MARK: Mark = { all: '', groups: {} }
/** Maximum number of groups marked individually. The oldest marks are dropped. */
const MAX_GROUPS = 1_000
/** How long the fan-out of an activity may take, while later activities overtake it. */
const MAX_FAN_OUT_DELAY_MS = 3_600_000

export function markOfEach(groups: readonly Marked[]): Mark {
  return { all: '', groups: Object.fromEntries(groups.map(({ id, updatedAt }) => [id, updatedAt])) }
}

/** Marks all groups, given newest first. Recent ones are marked individually, so that a delayed activity arrives unmarked. */
export function markOfAll(groups: readonly Marked[], nowMs: number): Mark {
  const recent = groups
    .slice(0, MAX_GROUPS)
    .filter(({ updatedAt }) => timeOfId(updatedAt) / 1_000 > nowMs - MAX_FAN_OUT_DELAY_MS)
  return { ...markOfEach(recent), all: groups[recent.length]?.updatedAt ?? '' }
}

export function readMarks(value: string | undefined): Marks {
  return value === undefined ? { seen: NO_MARK, read: NO_MARK } : (JSON.parse(value) as Marks)
}

/** Merges marks into the stored value. The later stamp wins, so the order of merges does not matter. */
export function withMarks(value: string | undefined, { seen, read }: Marks): string {
  const old = readMarks(value)
  return JSON.stringify({ seen: merged(old.seen, seen), read: merged(old.read, read) })
}

function merged(left: Mark, right: Mark): Mark {
  const all = left.all > right.all ? left.all : right.all
  const groups = new Map(Object.entries(left.groups))
  for (const [id, at] of Object.entries(right.groups)) {
    if (at > (groups.get(id) ?? '')) groups.set(id, at)
  }
  const kept = [...groups]
    .filter(([, at]) => at > all)
    .toSorted(([, one], [, other]) => (one < other ? 1 : -1))
    .slice(0, MAX_GROUPS)
  return { all, groups: Object.fromEntries(kept) }
}

export function isMarked(mark: Mark, { id, updatedAt }: Marked): boolean {
  return updatedAt <= mark.all || updatedAt <= (mark.groups[id] ?? '')
}
