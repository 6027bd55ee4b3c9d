/** Something that an operator should know about a cluster. `tsq status` and the web UI show the same ones. */
export interface Finding {
  /** The kind of finding, for programs. */
  readonly code: string
  /**
   * - `error`: messages are refused, stuck or lost.
   * - `warning`: a part has failed, and the cluster copes for now.
   * - `notice`: a change in progress, or a state that may be intended.
   * - `done`: a problem has been resolved.
   */
  readonly level: 'error' | 'warning' | 'notice' | 'done'
  readonly cause: string
  /** What to do. Empty if there is nothing to say. */
  readonly next: string
  /** A path in the web UI with details. */
  readonly link?: string
}

export const HOUR_MS = 3_600_000
export const DAY_MS = 24 * HOUR_MS

/** How many nodes a sentence names. */
export const MAX_NAMED = 5

export function sentenceOf({ cause, next }: Finding): string {
  return next === '' ? cause : `${cause.replace(/\.$/, '')}. ${next}`
}

export function nodeLink(address: string): string {
  return `/nodes/${encodeURIComponent(address)}`
}

export function topicLink(topic: string): string {
  return `/topics/${encodeURIComponent(topic)}`
}

/** `a, b and c` */
export function listed(names: readonly string[]): string {
  const shown = names.slice(0, MAX_NAMED)
  if (names.length > shown.length) shown.push(`${names.length - shown.length} more`)
  return [shown.slice(0, -1).join(', '), shown.at(-1)].filter(Boolean).join(' and ')
}

export function countText(count: number): string {
  return count.toLocaleString('en-US')
}

export function waitText(ms: number): string {
  if (ms >= 2 * DAY_MS) return `${Math.floor(ms / DAY_MS)} days`
  if (ms >= 2 * HOUR_MS) return `${Math.floor(ms / HOUR_MS)} hours`
  const seconds = Math.round(ms / 1_000)
  return seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`
}

export function groupBy<T, K>(items: readonly T[], keyOf: (item: T) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>()
  for (const item of items) {
    const group = groups.get(keyOf(item))
    if (group === undefined) groups.set(keyOf(item), [item])
    else group.push(item)
  }
  return groups
}

/** A check that could not be made. It does not count against the cluster's health, and never passes for a good result. */
export function notChecked(what: string, why: string, next: string): Finding {
  return { code: 'NOT_CHECKED', level: 'notice', cause: `Not checked: ${what}. ${why}`, next }
}
