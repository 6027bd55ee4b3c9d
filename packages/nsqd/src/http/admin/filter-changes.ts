// What a change of `filter` would do to a channel's waiting messages.

import {
  filterOf,
  type FilterPreview,
  previewFilter,
  protectorOf,
  type RawValue,
} from '@tsq/broker'
import type { ChannelName, TopicName } from '@tsq/protocol'

import { type AdminHost, channelOf, topicOf } from '../params.ts'
import { protectedError } from './protection.ts'

type Values = Readonly<Record<string, RawValue>>

/** @param values validated. Without `filter` among them, nothing is skipped. @throws {HttpError} 404 */
export function previewOf(
  nsqd: AdminHost,
  name: TopicName,
  channel: ChannelName,
  values: Values,
): Promise<FilterPreview> {
  const topic = topicOf(nsqd, name)
  channelOf(topic, channel)
  return nsqd.slicer.run(
    previewFilter(topic, channel, filterOf(values['filter']), nsqd.broker.clock),
  )
}

/** Refuses a filter that would skip waiting messages of a protected channel. @throws {HttpError} 404, 409 */
export async function checkFilterChange(
  nsqd: AdminHost,
  name: TopicName,
  channel: ChannelName,
  values: Values,
): Promise<void> {
  const topic = topicOf(nsqd, name)
  const protector = protectorOf(nsqd.broker, topic, channelOf(topic, channel))
  if (protector === undefined || values['protected'] === 'no') return
  const { skipped, unchecked } = await previewOf(nsqd, name, channel, values)
  if (skipped + unchecked > 0) throw protectedError(nsqd, topic, protector, 'filter')
}
