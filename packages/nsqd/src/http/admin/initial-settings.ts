// The settings with which `/channel/create` and `/topic/settings` create channels.

import type { ResolvedPosition, Topic } from '@tsq/broker'
import { HttpError, type HttpRequest } from '@tsq/daemon'
import {
  type ChannelName,
  isEphemeralName,
  isObject,
  parseChannelName,
  type TopicName,
} from '@tsq/protocol'

import type { Values } from '../../declare/merge.ts'
import { initialValuesIn } from '../jobs/declare-route.ts'
import { grantOf } from '../middleware/require-auth.ts'
import { type AdminHost, paramsOf } from '../params.ts'
import { checkChange, settingsIn } from '../setting-checks.ts'
import { invalidArg } from '../spec/parameter.ts'

const params = paramsOf('POST /channel/create')

type GivenChannels = [ChannelName, Record<string, unknown>][]
export type InitialSettings = ReadonlyMap<ChannelName, Values>

/** Undefined without the parameter `with`. @throws {HttpError} 400, 403, 409 */
export function initialSettingsIn(
  nsqd: AdminHost,
  request: HttpRequest,
  topic: Topic,
): InitialSettings | undefined {
  const kind = params.with(request)
  if (params.events(request) && kind !== 'declaration')
    throw invalidArg('events', 'false without with=declaration')
  if (kind === undefined) return undefined
  const { settings } = topic
  if (settings.isDamaged) throw new HttpError(409, `SETTINGS_DAMAGED ${settings.damageReport}`)
  if (kind === 'declaration') {
    const name = params.channel(request)
    return new Map([[name, topic.channels.has(name) ? {} : initialValuesIn(nsqd, request)]])
  }
  return checkInitial(nsqd, topic.name, channelsIn(request))
}

/** @throws {HttpError} 400 */
export function checkInitial(
  nsqd: AdminHost,
  topicName: TopicName,
  channels: GivenChannels,
): InitialSettings {
  const topic = nsqd.broker.find(topicName)
  const initial = new Map<ChannelName, Values>()
  for (const [channel, given] of channels) {
    const target = { topic: topicName, channel, of: 'channel' } as const
    const values = Object.entries(checkChange(given, target, nsqd.broker.topicRules.limits))
    // A channel of this node may be new to the catalog, which then gets only the values that it has.
    const own = topic?.channels.has(channel) ? topic.settings.view(channel).own : undefined
    const kept = values.filter(
      ([name, value]) => value !== null && (own === undefined || own[name] === value),
    )
    initial.set(channel, Object.fromEntries(kept))
  }
  return initial
}

/** The channels that the body names, with their unchecked settings. @throws {HttpError} 400, 403 */
export function channelsIn(request: HttpRequest): GivenChannels {
  if (params.with(request) !== 'settings') return []
  return permittedChannels(request, settingsIn(request.body), params.channel(request))
}

/** Checks the names of an object with settings by channel. @throws {HttpError} 400 */
export function namedChannels(byName: unknown): GivenChannels {
  if (!isObject(byName)) throw new HttpError(400, 'INVALID_SETTING channels: must be an object')
  return Object.entries(byName).map(([text, given]) => {
    const channel = parseChannelName(text)
    if (channel === undefined || !isObject(given))
      throw new HttpError(
        400,
        `INVALID_SETTING ${JSON.stringify(text)}: expected a channel's name with an object of settings`,
      )
    return [channel, given]
  })
}

/** @param named the channel that the request itself names. @throws {HttpError} 400, 403 */
export function permittedChannels(
  request: HttpRequest,
  byName: unknown,
  named = '',
): GivenChannels {
  const channels = namedChannels(byName)
  for (const [channel] of channels) {
    if (channel !== named && (request.query.has('from') || [channel, named].some(isEphemeralName)))
      throw new HttpError(
        400,
        `INVALID_SETTING ${channel}: only durable channels without a position can be created together`,
      )
    if (grantOf(request)?.allows('subscribe', params.topic(request), channel) === false)
      throw new HttpError(
        403,
        'UNAUTHORIZED',
        {},
        `creating channel ${channel} needs the permission "subscribe_only" for it`,
      )
  }
  return channels
}

/** Creates those of the channels that this node lacks. They begin with the same message. */
export function createChannels(
  topic: Topic,
  name: ChannelName | undefined,
  initial: InitialSettings | undefined,
  start?: ResolvedPosition,
): void {
  for (const [channel, values] of initial ?? []) {
    if (!topic.channels.has(channel) && Object.keys(values).length > 0)
      topic.changeSettings(values, channel)
  }
  const names = new Set(initial?.keys())
  if (name !== undefined) names.add(name)
  const suspends = names.size > 1 && !topic.own.fanout.isSuspended
  if (suspends) topic.suspendFanout()
  try {
    for (const channel of names) topic.channel(channel, start)
  } finally {
    if (suspends) topic.resumeFanout()
  }
}
