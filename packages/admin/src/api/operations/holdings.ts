// What a node holds for a topic apart from unfinished messages, in words for an operator.

import { isEphemeralName, isObject } from '@tsq/protocol'

import { readAs } from '../../responses/fields.ts'
import { SETTINGS } from '../../responses/settings.ts'
import type { TopicSnapshot } from '../../responses/stats/index.ts'
import type { Operation } from '../operation.ts'

const OFF = new Set<unknown>(['', 0, '0', '0s', 'off', 'no'])
/** The phrase for the schedules that a queue stores in its topic. */
export const STORED_SCHEDULES = "the queue's schedules"

export interface Holdings {
  readonly channels: readonly string[]
  /** `the topic`, or the names of channels. */
  readonly pauses: readonly string[]
  /** The overrides, as `name` or `channel/name`. */
  readonly settings: readonly string[]
  readonly hasHistory: boolean
  readonly hasIds: boolean
  /** Those that the queue stores, on this node. */
  readonly hasSchedules: boolean
  /** Set if the node has settings and did not show them. */
  readonly isUnknown: boolean
}

/** @param channel limits the result to what belongs to this channel alone. */
export async function holdingsOf(
  { transport }: Operation,
  node: string,
  topic: TopicSnapshot,
  channel?: string,
): Promise<Holdings> {
  const isWanted = (name: string): boolean =>
    channel === undefined ? !isEphemeralName(name) : name === channel
  const channels = topic.channels.filter(({ channel_name: name }) => isWanted(name))
  const isTopic = channel === undefined
  const request = {
    method: 'GET',
    path: '/topic/settings',
    params: { topic: topic.topic_name },
  } as const
  const hasSettings = topic.settings_fingerprint !== undefined
  // A subscriber may delete its channel, but not read the topic's settings.
  const view = hasSettings
    ? await transport
        .request(node, request)
        .then((json) => readAs(SETTINGS, json))
        .catch(() => undefined)
    : undefined
  const isOn = (name: string): boolean => isTopic && !OFF.has(view?.settings[name] ?? '')
  return {
    channels: isTopic ? channels.map(({ channel_name: name }) => name) : [],
    pauses: [
      ...(isTopic && topic.paused ? ['the topic'] : []),
      ...channels.filter(({ paused }) => paused).map(({ channel_name: name }) => name),
    ],
    settings: [
      // Every replicated topic has one partition.
      ...Object.keys((isTopic && view?.own) || {}).filter(
        (name) => name !== 'partitions' || Number(view!.own[name]) > 1,
      ),
      ...Object.entries(view?.channels ?? {}).flatMap(([name, own]) =>
        isWanted(name) && isObject(own) ? Object.keys(own).map((one) => `${name}/${one}`) : [],
      ),
    ],
    hasHistory: isOn('retain_for'),
    // By default ids are kept for minutes, which is not worth naming.
    hasIds:
      isOn('track_ids') || (isOn('dedupe_by') && 'dedupe_by' in { ...view!.from, ...view!.own }),
    hasSchedules: isTopic && topic.schedule_count !== undefined,
    isUnknown: hasSettings && view === undefined,
  }
}

/** One phrase for each kind of state that any of the nodes has. */
export function describeHoldings(all: readonly Holdings[]): string[] {
  const listed = (what: string, field: 'channels' | 'pauses' | 'settings'): string[] => {
    const names = [...new Set(all.flatMap((one) => one[field]))].toSorted()
    return names.length === 0 ? [] : [`${what} (${names.join(', ')})`]
  }
  const flagged = (
    what: string,
    field: 'hasHistory' | 'hasIds' | 'hasSchedules' | 'isUnknown',
  ): string[] => (all.some((one) => one[field]) ? [what] : [])
  return [
    ...listed('channels', 'channels'),
    ...listed('pauses', 'pauses'),
    ...listed('settings', 'settings'),
    ...flagged(STORED_SCHEDULES, 'hasSchedules'),
    ...flagged('history', 'hasHistory'),
    ...flagged('ids for deduplication', 'hasIds'),
    ...flagged('any settings, which could not be read', 'isUnknown'),
  ]
}
