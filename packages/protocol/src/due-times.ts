// A due time that a publisher has stated. See docs/dev/jobs.md#an-id-and-its-content.

/** The due time, in Unix ms. */
export const DUE_HEADER = '##due'
/** How far ahead that time was when the publisher stated it, in ms. */
export const DUE_IN_HEADER = '##due_in'

/** A caller may compute its due time a while before the call. */
export const DUE_TOLERANCE_MS = 60_000

export function dueHeaders(due: Date, delayMs: number): Record<string, string> {
  return { [DUE_HEADER]: String(due.getTime()), [DUE_IN_HEADER]: String(delayMs) }
}

/**
 * Whether two calls mean different due times. A retry states either the same time again, or a time
 * that is as far ahead. Each argument is the difference between their values, or NaN if one lacks it.
 */
export function isOtherDueTime(dueApartMs: number, dueInApartMs: number): boolean {
  return Math.abs(dueApartMs) > DUE_TOLERANCE_MS && Math.abs(dueInApartMs) > DUE_TOLERANCE_MS
}
