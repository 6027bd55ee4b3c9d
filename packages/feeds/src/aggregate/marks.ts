// What the reader of a notification feed has seen and read. A mark says up to when: a group that gets something later is new again.

import { timeOfId } from '../activity/ids.ts'

/** A group of activities, or one, and when it got something last. */
export interface Marked {
  readonly id: string
  readonly updatedAt: string
}

/** Up to which stamp all groups are marked, and some groups beyond that, by id. */
export interface Mark {
  readonly all: string
  readonly groups: Readonly<Record<string, string>>
}

export interface Marks {
  readonly seen: Mark
  readonly read: Mark
}

export const NO_MARK: Mark = { all: '', groups: {} }
/** Groups marked one by one. The oldest marks are forgotten. */
const MAX_GROUPS = 1_000
/** How long an activity may be on its way to a feed while later ones overtake it. */
const UNDER_WAY_MS = 3_600_000

export function markOfEach(groups: readonly Marked[]): Mark {
  return { all: '', groups: Object.fromEntries(groups.map(({ id, updatedAt }) => [id, updatedAt])) }
}

/** Marks all groups of a feed, given newest first. Recent ones are marked one by one, so that what they overtook is new when it comes. */
export function markOfAll(groups: readonly Marked[], nowMs: number): Mark {
  const recent = groups
    .slice(0, MAX_GROUPS)
    .filter(({ updatedAt }) => timeOfId(updatedAt) / 1_000 > nowMs - UNDER_WAY_MS)
  return { ...markOfEach(recent), all: groups[recent.length]?.updatedAt ?? '' }
}

export function readMarks(value: string | undefined): Marks {
  return value === undefined ? { seen: NO_MARK, read: NO_MARK } : (JSON.parse(value) as Marks)
}

/** Of two marks the later one counts, so their order doesn't. */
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

/** Whether a group that got something last at `updatedAt` is marked. */
export function isMarked(mark: Mark, { id, updatedAt }: Marked): boolean {
  return updatedAt <= mark.all || updatedAt <= (mark.groups[id] ?? '')
}
