// Warnings about valid settings that lack their effect, because of another setting, a flag or the
// kind of topic. The configuration file, the settings route and declarations all use them.

import { formatDuration, isEphemeralName, parseDuration } from '@tsq/protocol'

import { isDeadLetterTopic, isKeptTopic, KEPT } from '../base/dead-letter-names.ts'
import { type SettingOverrides, SettingsError } from './overrides.ts'
import type { ChannelValues, TopicValues } from './table.ts'
import { maxDeferMs, maxInFlightMs, type TimeFlags } from './values/time-limits.ts'

/** What a change applies to, with the change in effect. */
export interface SettingsScope {
  /** The topic's name, or a pattern of the configuration file. */
  readonly name: string
  readonly topic: TopicValues
  readonly channel: ChannelValues
  readonly flags: TimeFlags
  /** Whether something other than the change provides the node count for `rate_scope=cluster`. */
  readonly knowsNodeCount: boolean
}

/** Warns only about the settings that `change` names, so that an unrelated change is quiet. */
export function effectWarnings(change: SettingOverrides, scope: SettingsScope): string[] {
  const { name, topic, channel, flags, knowsNodeCount } = scope
  const names = (...settings: string[]): boolean => settings.some((one) => one in change)
  const isLimited = channel.maxDepth.messages < Infinity || channel.maxDepth.bytes < Infinity
  const checks: readonly (readonly [applies: boolean, text: string])[] = [
    [
      names('fair_by', 'max_per_key', 'fair_weights') &&
        channel.fairBy === 'off' &&
        (channel.maxPerKey > 0 || channel.fairWeights.length > 0),
      'max_per_key and fair_weights have no effect without fair_by',
    ],
    [
      names('max_depth', 'when_full') &&
        isDeadLetterTopic(name) &&
        isLimited &&
        channel.whenFull === 'refuse',
      'max_depth does not refuse dead letters; set when_full=drop_oldest to limit them',
    ],
    [
      names('force_retry', 'retry') &&
        channel.forceRetry &&
        channel.retry === 'off' &&
        !channel.messageRetries,
      'force_retry has no effect without retry',
    ],
    [
      change['rate_scope'] === 'cluster' && !knowsNodeCount && !names('rate_nodes'),
      'the topic is not replicated, so rate_scope=cluster needs the number of nodes in rate_nodes',
    ],
    [
      names('track_ids', 'dedupe_by') && topic.trackIds && topic.dedupeBy === 'off',
      'track_ids has no effect without dedupe_by',
    ],
    [
      names('keep_finished') && channel.keepFinished !== 'off' && isEphemeralName(name),
      'keep_finished has no effect on an ephemeral topic',
    ],
  ]
  return [
    ...checks.filter(([applies]) => applies).map(([, text]) => text),
    ...ceilingWarnings(change, flags),
  ]
}

/** Names the flags that keep these values from having their full effect. */
function ceilingWarnings(change: SettingOverrides, flags: TimeFlags): string[] {
  const delayFlag = flags.maxDeferTimeoutMs === undefined ? 'max-req-timeout' : 'max-defer-timeout'
  const ceilings = [
    ['max_delay', delayFlag, maxDeferMs],
    ['max_run_time', 'max-msg-timeout', maxInFlightMs],
  ] as const
  return ceilings.flatMap(([name, flag, limitOf]) => {
    const wantedMs = parseDuration(String(change[name])) ?? 0
    const limitMs = limitOf(flags, wantedMs)
    if (wantedMs <= limitMs) return []
    return `${name}=${change[name]} is limited to ${formatDuration(limitMs)} by nsqd's --${flag}`
  })
}

/** Refuses a protection that cannot hold. @throws {SettingsError} */
export function checkProtectable(change: SettingOverrides, topic: string, channel = ''): void {
  if (change['protected'] !== 'yes' || ![topic, channel].some(isEphemeralName)) return
  const problem =
    'protected: an ephemeral topic or channel is deleted when its last consumer leaves'
  throw new SettingsError([problem], [])
}

/**
 * Refuses a filter where it would discard messages that nobody meant it for: on a topic, whose every
 * channel would inherit it, and on the channel that keeps dead letters or records.
 *
 * @throws {SettingsError}
 */
export function checkFilterable(change: SettingOverrides, topic: string, channel?: string): void {
  if ((change['filter'] ?? 'off') === 'off') return
  if (channel === undefined)
    throw new SettingsError(['filter: can only be set on a channel, not on a topic'], [])
  if (isKeptTopic(topic) && channel === KEPT)
    throw new SettingsError(
      ['filter: this channel keeps all dead letters or records; add another'],
      [],
    )
}
