// What one node tells another about the topics and channels that were created for all nodes.

import type { ResponseBody } from '@tsq/admin/responses'
import {
  type SettingsCopy,
  settingsCopyIn,
  type SharedPauses,
  sharedPausesIn,
  type Topic,
} from '@tsq/broker'
import {
  type ChannelName,
  isEphemeralName,
  isObject,
  parseChannelName,
  parseTopicName,
  type TopicName,
} from '@tsq/protocol'

import type { SharedNames } from './shared-names.ts'

export const OFFERS_PATH = '/topic/shared'

export interface Offer {
  readonly topic: TopicName
  /** False if only some of its channels were created for all nodes. */
  readonly isShared: boolean
  readonly channels: readonly ChannelName[]
  /** Undefined if that node's settings are damaged. */
  readonly copy: SettingsCopy | undefined
  readonly pauses: SharedPauses | undefined
}

export function offersOf(
  topics: readonly Topic[],
  names: SharedNames,
): ResponseBody<'SharedTopics'> {
  return {
    topics: topics.flatMap(({ name, channels, settings, isUnlisted, sharedPauses }) => {
      const shared = [...channels.keys()].filter((channel) => names.has(name, channel))
      if (!names.has(name) && shared.length === 0) return []
      return {
        topic_name: name,
        for_all_nodes: names.has(name),
        channels: shared,
        ...(!settings.isDamaged && { settings: settings.copy() }),
        // NSQ's tools cannot see an unlisted node, so its pause may have outlived the others.
        ...(sharedPauses && !isUnlisted && { pauses: sharedPauses }),
      }
    }),
  }
}

/** Empty for NSQ and for releases without the route. @throws {Error} if the response is invalid. */
export function offersIn({ status, text }: { status: number; text: string }): Offer[] {
  if (status === 404) return []
  if (status !== 200) throw new Error(`status ${status}`)
  const json: unknown = JSON.parse(text)
  if (!isObject(json) || !Array.isArray(json['topics'])) throw new Error('invalid response')
  return json['topics'].map(offerIn)
}

function offerIn(json: unknown): Offer {
  if (!isObject(json) || !Array.isArray(json['channels'])) throw new Error('invalid response')
  const topic = durableName(json['topic_name'], parseTopicName)
  const { settings } = json
  return {
    topic,
    isShared: json['for_all_nodes'] === true,
    channels: json['channels'].map((name) => durableName(name, parseChannelName)),
    copy: isObject(settings) ? settingsCopyIn(settings) : undefined,
    pauses: sharedPausesIn(json['pauses']),
  }
}

function durableName<T extends string>(value: unknown, parse: (text: string) => T | undefined): T {
  const name = typeof value === 'string' ? parse(value) : undefined
  if (name === undefined || isEphemeralName(name)) throw new Error('invalid name in the response')
  return name
}
