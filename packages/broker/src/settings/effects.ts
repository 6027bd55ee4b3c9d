// Warnings about valid settings that lack their effect, because of another setting, a flag or the
// kind of topic. The configuration file, the settings route and declarations all use them.
// This file also has the checks that refuse a setting on some kinds of topic or channel.

import { formatDuration, isEphemeralName, parseDuration } from '@tsq/protocol'

import { isDeadLetterTopic, isKeptTopic, KEPT } from '../base/dead-letter-names.ts'
import { CLIENT_MAX_ATTEMPTS, type SettingOverrides, SettingsError } from './overrides.ts'
import type { ChannelValues, TopicValues } from './table.ts'
import { maxDeferMs, maxInFlightMs, type TimeFlags } from './values/time-limits.ts'

/** What a change applies to, with the change in effect. */
export interface SettingsScope {
  /** The topic's name, or a pattern of the configuration file. */
  readonly name: string
  readonly topic: TopicValues
  /** The channels that the change is for, or what a new one would have. At least one. */
  readonly channels: readonly ChannelValues[]
  readonly flags: TimeFlags
  /** Whether `rate_scope=cluster` has its node count, or needs none. */
  readonly knowsNodeCount: boolean
}

/**
 * Warns only about the settings that `change` names, so that an unrelated change is quiet. A setting
 * lacks its effect only if it does so on every channel, while a loss on one channel is enough.
 */
export function effectWarnings(change: SettingOverrides, scope: SettingsScope): string[] {
  const { name, topic, channels, knowsNodeCount } = scope
  const names = (...settings: string[]): boolean => settings.some((one) => one in change)
  const checks: readonly (readonly [applies: boolean, text: string])[] = [
    [
      names('fair_by', 'max_per_key', 'fair_weights') &&
        channels.every(({ fairBy }) => fairBy === 'off') &&
        channels.some(({ maxPerKey, fairWeights }) => maxPerKey > 0 || fairWeights.length > 0),
      'max_per_key and fair_weights have no effect without fair_by',
    ],
    [
      names('max_depth', 'when_full') &&
        isDeadLetterTopic(name) &&
        channels.some(
          ({ maxDepth, whenFull }) =>
            whenFull === 'refuse' && (maxDepth.messages < Infinity || maxDepth.bytes < Infinity),
        ),
      'max_depth does not refuse dead letters; set when_full=drop_oldest to limit them',
    ],
    [
      names('force_retry', 'retry') &&
        channels.some(({ forceRetry }) => forceRetry) &&
        channels.every((one) => !one.forceRetry || (one.retry === 'off' && !one.messageRetries)),
      'force_retry has no effect without retry',
    ],
    [
      change['rate_scope'] === 'cluster' && !knowsNodeCount,
      'the topic is local, so rate_scope=cluster needs the number of nodes in rate_nodes',
    ],
    [
      names('track_ids', 'dedupe_by') && topic.trackIds && topic.dedupeBy === 'off',
      'track_ids has no effect with dedupe_by=off',
    ],
    [
      names('keep_results', 'keep_finished') &&
        channels.some(({ keepResults, keepFinished }) => keepResults && keepFinished === 'off'),
      'keep_results has no effect with keep_finished=off',
    ],
    [
      names('keep_finished') &&
        channels.some(({ keepFinished }) => keepFinished !== 'off') &&
        isEphemeralName(name),
      'keep_finished has no effect on an ephemeral topic',
    ],
  ]
  return [
    ...attemptsWarning(change, channels),
    ...checks.filter(([applies]) => applies).map(([, text]) => text),
    ...ceilingWarnings(change, scope),
  ]
}

/** Warns if a stated `max_reported_attempts` lets NSQ's clients discard a message before its last attempt. */
export function attemptsWarning(
  change: SettingOverrides,
  channels: readonly Pick<ChannelValues, 'maxAttempts' | 'maxReportedAttempts'>[],
): string[] {
  const isRaised = Number(change['max_attempts']) > CLIENT_MAX_ATTEMPTS
  if (!isRaised && !('max_reported_attempts' in change)) return []
  const exposed = channels.find(
    ({ maxAttempts, maxReportedAttempts: highest }) =>
      maxAttempts > CLIENT_MAX_ATTEMPTS && (highest === 0 || highest > CLIENT_MAX_ATTEMPTS),
  )
  if (exposed === undefined) return []
  return [
    `max_attempts=${exposed.maxAttempts}: go-nsq and pynsq finish a message unprocessed after ${CLIENT_MAX_ATTEMPTS} attempts by default, so it is lost instead of dead-lettered. Unset max_reported_attempts, or raise the clients' limit`,
  ]
}

/** Names the flags that keep these values from having their full effect. Another value may hide one. */
function ceilingWarnings(
  change: SettingOverrides,
  { topic, channels, flags }: SettingsScope,
): string[] {
  const delayFlag = flags.maxDeferTimeoutMs === undefined ? 'max-req-timeout' : 'max-defer-timeout'
  const runTimeMs = Math.max(...channels.map(({ maxRunTimeMs }) => maxRunTimeMs))
  const ceilings = [
    ['max_delay', topic.maxDelayMs, delayFlag, maxDeferMs],
    ['max_run_time', runTimeMs, 'max-msg-timeout', maxInFlightMs],
  ] as const
  return ceilings.flatMap(([name, effectiveMs, flag, limitOf]) => {
    const wantedMs = parseDuration(String(change[name])) ?? 0
    const limitMs = limitOf(flags, wantedMs)
    if (Math.min(wantedMs, effectiveMs) <= limitMs) return []
    return `${name}=${change[name]} is limited to ${formatDuration(limitMs)} by nsqd's --${flag}`
  })
}

/** Refuses a level of durability that cannot hold. @throws {SettingsError} */
export function checkStorable(change: SettingOverrides, topic: string): void {
  if (change['durability'] && isEphemeralName(topic))
    throw new SettingsError(['durability: an ephemeral topic exists only in memory'], [])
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
