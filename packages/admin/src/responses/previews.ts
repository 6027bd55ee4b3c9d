// Adds up and words what the nodes say that a change of settings would discard.

import type { TypeOf } from './fields.ts'
import type { SETTINGS } from './settings.ts'

export type Preview = Pick<TypeOf<typeof SETTINGS>, 'discards' | 'filters'>
type Discard = NonNullable<Preview['discards']>[number]
type Trial = NonNullable<Preview['filters']>[number]

/** For each limit that nsqd reports: what it discards, and the settings that decide that. */
export const LIMITS: Readonly<Record<string, readonly [noun: string, ...settings: string[]]>> = {
  filter: ['unfinished message', 'filter'],
  ttl: ['unfinished message', 'ttl', 'when_expired'],
  max_depth: ['waiting message', 'max_depth', 'when_full'],
  retain_for: ['retained message', 'retain_for'],
  retain_bytes: ['retained message', 'retain_bytes'],
  max_dead: ['dead letter', 'max_dead'],
  keep_dead_for: ['dead letter', 'keep_dead_for'],
  keep_finished: ['record', 'keep_finished', 'keep_results'],
}
const LIMIT_SETTINGS = new Set(Object.values(LIMITS).flatMap(([, ...names]) => names))

/** Whether a change of this setting may discard what is stored. */
export function isLimitSetting(name: string): boolean {
  return LIMIT_SETTINGS.has(name.replaceAll('-', '_'))
}

/** The settings of a change that make a limit discard. */
export function causesOf(limit: string, change: object): string[] {
  // `keep_results` only gives `keep_finished` its default.
  if (limit === 'keep_finished' && limit in change) return [limit]
  const [, ...names] = LIMITS[limit] ?? ['', limit]
  return names.filter((name) => name in change)
}

interface DescribedDiscard {
  readonly setting: string
  readonly channel?: string | undefined
  readonly count: number
  readonly unchecked: number
  /** Why nothing could be counted, if so. */
  readonly doubt?: string
}

/** Such as `discards 3 dead letters of channel billing`. */
export function describeDiscard(
  { setting, channel, count, unchecked, doubt }: DescribedDiscard,
  { item, dead } = { item: 'message', dead: 'dead letter' },
): string {
  // A later release may report further limits.
  const [kind] = LIMITS[setting] ?? ['message']
  const noun = kind.replace('message', item).replace('dead letter', dead)
  const place = channel === undefined ? '' : ` of channel ${channel}`
  if (doubt !== undefined) return `may discard ${noun}s${place} that were not counted (${doubt})`
  const lost = `${count.toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'}`
  const more = unchecked === 0 ? '' : `, and perhaps some of the ${unchecked} that were not checked`
  return `discards ${lost}${place}${more}`
}

export function mergePreviews(previews: readonly Preview[]): {
  discards: Discard[]
  filters: Trial[]
} {
  const discards = new Map<string, Discard>()
  for (const one of previews.flatMap((preview) => preview.discards ?? [])) {
    const key = `${one.setting} ${one.channel ?? ''}`
    const { count = 0, unchecked = 0 } = discards.get(key) ?? {}
    discards.set(key, { ...one, count: count + one.count, unchecked: unchecked + one.unchecked })
  }
  const filters = new Map<string, Trial>()
  for (const { channel, checked, has_match } of previews.flatMap((one) => one.filters ?? [])) {
    const before = filters.get(channel)
    filters.set(channel, {
      channel,
      checked: checked + (before?.checked ?? 0),
      has_match: has_match || before?.has_match === true,
    })
  }
  return { discards: [...discards.values()], filters: [...filters.values()] }
}
