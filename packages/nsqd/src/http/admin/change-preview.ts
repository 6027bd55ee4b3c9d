// `PUT /topic/settings` with `preview` and `with_channels`: what a change of a topic and its channels would discard.

import type { ResponseBody } from '@tsq/admin/responses'
import { filterOf, previewChange } from '@tsq/broker'
import { HttpError, type HttpRequest } from '@tsq/daemon'
import type { ChannelName, TopicName } from '@tsq/protocol'

import { tryKeysHere } from '../../declare/key-check.ts'
import type { Values } from '../../declare/merge.ts'
import { type AdminHost, topicOf } from '../params.ts'
import { checkChange, settingsIn } from '../setting-checks.ts'
import { requireReader } from './filter-changes.ts'
import { namedChannels } from './initial-settings.ts'

/** The validated values of the request. @throws {HttpError} 400, 403 */
export function changeIn(
  { broker }: Pick<AdminHost, 'broker'>,
  request: HttpRequest,
  topic: TopicName,
): { topic: Values; channels: Map<ChannelName, Values> } {
  const { limits } = broker.topicRules
  const { channels: byName, ...given } = settingsIn(request.body)
  const channels = new Map<ChannelName, Values>()
  for (const [channel, own] of namedChannels(byName)) {
    const values = checkChange(own, { topic, channel, of: 'channel' }, limits)
    if (filterOf(values['filter']).length > 0) requireReader(request, topic, channel)
    channels.set(channel, values)
  }
  return { topic: checkChange(given, { topic, channel: undefined, of: 'topic' }, limits), channels }
}

/** @throws {HttpError} 400, 403, 404, 409 */
export async function previewOfChange(
  nsqd: AdminHost,
  request: HttpRequest,
  name: TopicName,
): Promise<Pick<ResponseBody<'Settings'>, 'discards' | 'filters' | 'key_fields'>> {
  const { broker, slicer } = nsqd
  const change = changeIn(nsqd, request, name)
  const topic = topicOf(nsqd, name)
  if (topic.settings.refuses(change.topic))
    throw new HttpError(409, `SETTINGS_DAMAGED ${topic.settings.damageReport}`)
  const { discards, filters } = await slicer.run(previewChange(broker, topic, change, broker.clock))
  const fixesKeys = Number(change.topic['partitions']) > 1 && !topic.settings.isDamaged
  return {
    ...(fixesKeys && { key_fields: await tryKeysHere(nsqd, name, change.topic) }),
    discards,
    filters: filters.map(({ hasMatch, ...others }) => ({ ...others, has_match: hasMatch })),
  }
}
