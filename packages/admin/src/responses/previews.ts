// Adds up what several nodes say that a change of settings would discard.

import type { TypeOf } from './fields.ts'
import type { SETTINGS } from './settings.ts'

export type Preview = Pick<TypeOf<typeof SETTINGS>, 'discards' | 'filters'>
type Discard = NonNullable<Preview['discards']>[number]
type Trial = NonNullable<Preview['filters']>[number]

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
