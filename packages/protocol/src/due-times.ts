// A due time that a publisher has stated. See docs/dev/jobs.md#an-id-and-its-content.

/** The due time, in Unix ms. */
export const DUE_HEADER = '##due'
/** How far ahead that time was when the publisher stated it, in ms. Negative if it had passed. */
export const DUE_IN_HEADER = '##due_in'

/** A caller may compute its due time a while before the call. */
export const DUE_TOLERANCE_MS = 60_000

export function dueHeaders(dueMs: number, nowMs: number): Record<string, string> {
  return { [DUE_HEADER]: String(dueMs), [DUE_IN_HEADER]: String(Math.ceil(dueMs - nowMs)) }
}

/**
 * Whether a call means another due time than the one that holds its id. A retry states either the same
 * time again, or a time that is as far ahead. The arguments are the two headers of each, or NaN for a missing one.
 */
export function isOtherDueTime(
  dueMs: number,
  dueInMs: number,
  heldDueMs: number,
  heldDueInMs: number,
): boolean {
  // A time that has passed means "at once", which also suits a holder that is due by then.
  if (dueInMs <= 0) return Math.min(heldDueInMs, heldDueMs - (dueMs - dueInMs)) > DUE_TOLERANCE_MS
  const aheadApartMs = Math.abs(dueInMs - Math.max(heldDueInMs, 0))
  return Math.min(Math.abs(dueMs - heldDueMs), aheadApartMs) > DUE_TOLERANCE_MS
}
