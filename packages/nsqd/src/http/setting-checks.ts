// The checks that every route applies to a change of settings.

import {
  type ChannelValues,
  checkFilterable,
  checkProtectable,
  checkSettings,
  checkStorable,
  parseSettingsJson,
  effectWarnings,
  isDeadLetterTopic,
  KEPT,
  type RawValue,
  type SettingLimits,
  SettingsError,
  type Topic,
} from '@tsq/broker'
import { bodyText, HttpError, nearest } from '@tsq/daemon'
import { type ChannelName, isEphemeralName } from '@tsq/protocol'
import { lacksZone, typographyHint } from '@tsq/protocol/values'

import type { AdminHost } from './params.ts'

type Values = Readonly<Record<string, RawValue>>

interface Target {
  readonly topic: string
  readonly channel: string | undefined
  /** `topic` also accepts the settings of a channel. */
  readonly of: 'topic' | 'channel'
}

/** Returns the values in canonical form. @throws {HttpError} 400 `INVALID_SETTING` */
export function checkChange(
  given: Readonly<Record<string, unknown>>,
  { topic, channel, of }: Target,
  limits: SettingLimits,
): Values {
  try {
    const values = checkSettings(given, of, limits)
    checkZone(given)
    checkProtectable(values, topic, channel)
    checkStorable(values, topic)
    checkFilterable(values, topic, channel)
    return values
  } catch (error) {
    if (!(error instanceof SettingsError)) throw error
    throw new HttpError(400, `INVALID_SETTING ${error.explain(nearest).join('; ')}`)
  }
}

/** The sender's zone may differ from nsqd's. */
function checkZone(given: Readonly<Record<string, unknown>>): void {
  for (const time of [given['hold_until'], given['hold-until']]) {
    if (typeof time !== 'string' || !lacksZone(time)) continue
    const problem = `hold_until=${JSON.stringify(time)}: add a zone, as in 2026-01-31T07:00:00Z`
    throw new SettingsError([problem], [])
  }
}

/** The channels whose settings a change is for. Without any, `undefined` stands for a new one. */
function channelsUnder(
  { name, channels }: Topic,
  channel: ChannelName | undefined,
): (ChannelName | undefined)[] {
  if (channel !== undefined) return [channel]
  if (isDeadLetterTopic(name)) return [KEPT]
  const durable = [...channels.keys()].filter((one) => !isEphemeralName(one))
  return durable.length > 0 ? durable : [undefined]
}

/** The settings in effect on each channel that a change is for. */
export function settingsUnder(topic: Topic, channel: ChannelName | undefined): ChannelValues[] {
  return channelsUnder(topic, channel).map((name) => topic.settings.forChannel(name))
}

/**
 * Names the values of an applied change that lack their effect.
 *
 * @param knowsNodeCount true for a queue, which is on one node unless it is replicated.
 */
export function warningsAfter(
  { broker }: AdminHost,
  topic: Topic,
  channel: ChannelName | undefined,
  values: Values,
  knowsNodeCount = false,
): string[] {
  const { name, settings, isReplicated } = topic
  const flags = broker.topicRules.limits
  const channels = settingsUnder(topic, channel)
  const hasNodeCount = (one: ChannelName | undefined): boolean => {
    const { own, from } = settings.view(one)
    return 'rate_nodes' in own || 'rate_nodes' in from
  }
  const warnings = effectWarnings(values, {
    name,
    topic: settings.forTopic(),
    channels,
    flags,
    knowsNodeCount:
      knowsNodeCount || isReplicated || channelsUnder(topic, channel).every(hasNodeCount),
  })
  return 'durability' in values ? [...warnings, ...levelWarnings(topic)] : warnings
}

function levelWarnings({ name, own, settings }: Topic): string[] {
  if (own.level.refusal !== undefined)
    return [`publishes are refused here: ${own.level.refusal.message}`]
  const { durability } = settings.forTopic()
  if (!own.isOfCluster || durability === 'unset' || durability === 'replicated') return []
  return [`durability=${durability} is only the minimum: topic ${name} stays replicated`]
}

export function settingsIn(body: Buffer): Readonly<Record<string, unknown>> {
  const text = bodyText(body, 'INVALID_SETTING')
  try {
    const given = parseSettingsJson(text)
    if (typeof given === 'object' && given !== null && !Array.isArray(given)) return { ...given }
  } catch {
    // Refused below.
  }
  throw new HttpError(400, `INVALID_SETTING the body must be a JSON object${typographyHint(text)}`)
}
