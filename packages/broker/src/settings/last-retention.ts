import type { TopicSettings } from './topic-settings.ts'

/** A topic's `retain_for` when it was last open. */
export interface LastRetention {
  readonly retainFor: string
  /** Whether it came from `settings.json`, and not from the configuration file. */
  readonly isOverride: boolean
}

/** Undefined if the topic keeps no history. */
export function retentionOf(settings: TopicSettings): LastRetention | undefined {
  const view = settings.view()
  const retainFor = view.settings['retain_for']
  if (typeof retainFor !== 'string') return undefined
  return { retainFor, isOverride: Object.hasOwn(view.own, 'retain_for') }
}

/**
 * Keeps `retain_for` as an override if the file that set it has gone or no longer mentions it. A typo in the configuration or a deleted
 * `settings.json` would otherwise delete the history at the start.
 *
 * @returns a warning if it did.
 */
export function keepLostRetention(
  topic: string,
  settings: TopicSettings,
  last: LastRetention | undefined,
): string | undefined {
  if (last === undefined || settings.isDamaged || settings.mentions('retain_for')) return undefined
  if (last.isOverride && settings.hasOverrides) return undefined
  settings.change({ retain_for: last.retainFor })
  const source = last.isOverride ? 'settings.json is gone' : 'the configuration no longer sets it'
  return `keeping retain_for=${last.retainFor} and the history, although ${source}. To delete the history, run "tsq topic unset ${topic} retain_for"`
}
