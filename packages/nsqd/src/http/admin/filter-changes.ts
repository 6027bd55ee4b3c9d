// What a change of `filter` would do to a channel's waiting messages.

import {
  coversFilter,
  type Filter,
  filterOf,
  type FilterPreview,
  previewFilter,
  protectorOf,
  type RawValue,
} from '@tsq/broker'
import { HttpError, type HttpRequest } from '@tsq/daemon'
import type { ChannelName, TopicName } from '@tsq/protocol'

import { grantOf } from '../middleware/require-auth.ts'
import { type AdminHost, channelOf, topicOf } from '../params.ts'
import { protectedError } from './protection.ts'

type Values = Readonly<Record<string, RawValue>>

/** @param values validated. Without `filter` among them, nothing is skipped. @throws {HttpError} 403, 404 */
export async function previewOf(
  nsqd: AdminHost,
  request: HttpRequest,
  name: TopicName,
  channel: ChannelName,
  values: Values,
): Promise<FilterPreview> {
  const topic = topicOf(nsqd, name)
  const current = channelOf(topic, channel).settings.filter
  const filter = filterOf(values['filter'])
  const preview = await nsqd.slicer.run(previewFilter(topic, channel, filter, nsqd.broker.clock))
  if (revealsContent(preview, filter, current)) requireReader(request, name, channel)
  return preview
}

/** Whether a preview's counts depend on what the messages contain. Trying one filter after another would spell that out. */
export function revealsContent(
  { waiting }: FilterPreview,
  filter: Filter,
  current: Filter,
): boolean {
  return waiting > 0 && !coversFilter(filter, current)
}

export function mayRead(request: HttpRequest, topic: string, channel: string): boolean {
  return grantOf(request)?.allows('subscribe', topic, channel) !== false
}

/** @throws {HttpError} 403 */
export function requireReader(request: HttpRequest, topic: string, channel: string): void {
  if (mayRead(request, topic, channel)) return
  throw new HttpError(
    403,
    'UNAUTHORIZED',
    {},
    `trying a filter on the messages of channel ${topic}/${channel} needs the permission "subscribe_only" for it`,
  )
}

/** Refuses a filter that would skip waiting messages of a protected channel. @throws {HttpError} 403, 404, 409 */
export async function checkFilterChange(
  nsqd: AdminHost,
  request: HttpRequest,
  name: TopicName,
  channel: ChannelName,
  values: Values,
): Promise<void> {
  const topic = topicOf(nsqd, name)
  const protector = protectorOf(nsqd.broker, topic, channelOf(topic, channel))
  if (protector === undefined || values['protected'] === 'no') return
  const { skipped, unchecked } = await previewOf(nsqd, request, name, channel, values)
  if (skipped + unchecked > 0) throw protectedError(nsqd, topic, protector, 'filter')
}
