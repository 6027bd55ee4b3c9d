// Whether an activity is in a feed, as a last-writer-wins value. It is stored under the `place` keys.
//
//   membership => "+" stamp [ SP origin ]   added; the origin is the feed that it was sent from
//               | "-" stamp [ SP "was" ]    removed; "was" means that a direct addition was seen too, in either order
const STAMP_CHARS = 36
const WAS = ' was'

/** Maximum number of feeds that are read, of those that one activity was added to. */
export const MAX_POSTED = 1_000

/** The stamp of the addition; undefined if the activity is not in the feed. */
export function addedAt(membership: string | undefined): string | undefined {
  return membership?.startsWith('+') === true ? membership.slice(1, STAMP_CHARS + 1) : undefined
}

/** The stamp of the removal; undefined if the activity is in the feed, or no removal is recorded. */
export function removedAt(membership: string | undefined): string | undefined {
  return membership?.startsWith('-') === true ? membership.slice(1, STAMP_CHARS + 1) : undefined
}

/** The feed that it was sent from; empty if it was added directly. */
export function originOf(membership: string): string {
  return membership.slice(STAMP_CHARS + 2)
}

/** Whether it was added directly and then removed. */
export function wasAddedAndRemoved(membership: string): boolean {
  return membership.endsWith(WAS)
}

/** Applies an addition, either direct or sent from `origin`. The later stamp wins. */
export function addedTo(membership: string | undefined, at: string, origin: string): string {
  if (membership === undefined || stampOf(membership) < at)
    return origin === '' ? `+${at}` : `+${at} ${origin}`
  return membership.startsWith('-') && origin === '' && !wasAddedAndRemoved(membership)
    ? membership + WAS
    : membership
}

/** Applies a removal. The later stamp wins. */
export function removedFrom(membership: string | undefined, at: string): string {
  if (membership === undefined) return `-${at}`
  if (stampOf(membership) >= at) return membership
  const was = membership.startsWith('+')
    ? originOf(membership) === ''
    : wasAddedAndRemoved(membership)
  return `-${at}${was ? WAS : ''}`
}

/** The stamp of the addition or removal. */
export function stampOf(membership: string): string {
  return membership.slice(1, STAMP_CHARS + 1)
}
