import { type Channel, PublishFailure, type Topic } from '@tsq/broker'
import { HttpError, type HttpRequest } from '@tsq/daemon'
import type { ChannelName, TopicName } from '@tsq/protocol'
import { whereWarnings } from '@tsq/protocol/values'

import type { ScheduleService } from '../schedules/service.ts'
import type { HttpHost } from './host.ts'
import { ENDPOINTS, type Table } from './spec/endpoints.ts'
import { type Readers, readersOf } from './spec/parameter.ts'

type RouteName = { [Section in keyof Table]: keyof Table[Section] }[keyof Table]
type EndpointAt<Name> = {
  [Section in keyof Table]: Name extends keyof Table[Section] ? Table[Section][Name] : never
}[keyof Table]

/** The readers of the parameters that the table declares for a route. A handler gets its arguments only from these. */
export function paramsOf<Name extends RouteName>(route: Name): Readers<EndpointAt<Name>> {
  return readersOf(ENDPOINTS.get(route)!) as Readers<EndpointAt<Name>>
}

/** What the admin routes need. The embedded broker has it too. */
export type AdminHost = Pick<HttpHost, 'broker' | 'slicer'> &
  Partial<Pick<HttpHost, 'replication' | 'sharedNames'>> & {
    readonly schedules?: ScheduleService
    readonly lookupds?: Partial<HttpHost['lookupds']>
  }

/** @throws {HttpError} 404 */
export function topicOf({ broker }: Pick<HttpHost, 'broker'>, name: string): Topic {
  const topic = broker.find(name)
  if (topic === undefined) throw new HttpError(404, 'TOPIC_NOT_FOUND')
  return topic
}

/** Creates the topic if necessary, as an operator's deliberate act. @throws {HttpError} 503 */
export function openTopic(
  { broker }: Pick<HttpHost, 'broker'>,
  name: TopicName,
  isUnlisted = false,
): Topic {
  try {
    const isNew = broker.find(name) === undefined
    const topic = broker.topic(name, isUnlisted)
    if (isNew) broker.formerSettings.forget(name)
    return topic
  } catch (error) {
    throw error instanceof PublishFailure ? new HttpError(503, 'EXITING') : error
  }
}

/** @throws {HttpError} 404 */
export function channelOf(topic: Topic, name: ChannelName): Channel {
  const channel = topic.channels.get(name)
  if (channel === undefined) throw new HttpError(404, 'CHANNEL_NOT_FOUND')
  return channel
}

/** The field `warnings` of a response, if the request's `where` calls for one. */
export function filterWarningsOf({ query }: HttpRequest): { warnings?: string[] } {
  const warnings = whereWarnings(query.get('where'))
  return warnings.length === 0 ? {} : { warnings }
}

/** @throws {HttpError} 409 `IDS_NOT_TRACKED` unless a queue has declared the topic. */
export function checkDeclared({ broker }: Pick<HttpHost, 'broker'>, name: TopicName): void {
  if (broker.find(name)?.settings.isDeclared === true) return
  const detail = `topic ${name} lacks track_ids on this nsqd, until a queue declares it`
  throw new HttpError(409, 'IDS_NOT_TRACKED', {}, detail)
}

/**
 * @param channels separated by commas. Without any, nothing is checked.
 * @throws {HttpError} 404 unless the topic exists with all of them.
 */
export function checkExisting(
  { broker }: Pick<HttpHost, 'broker'>,
  name: TopicName,
  channels: string | undefined,
): void {
  if (!channels) return
  const topic = broker.find(name)
  if (topic === undefined) throw new HttpError(404, 'TOPIC_NOT_FOUND')
  if (channels.split(',').every((channel) => topic.channels.has(channel as ChannelName))) return
  throw new HttpError(404, 'CHANNEL_NOT_FOUND', {}, 'a channel that "existing" lists is missing')
}
