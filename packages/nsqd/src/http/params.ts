import { type Channel, type PeekLimits, PublishFailure, type Topic } from '@tsq/broker'
import { HttpError, type HttpRequest } from '@tsq/daemon'
import {
  type ChannelName,
  parseBoolean,
  parseChannelName,
  parseCount,
  parseSize,
  parseTopicName,
  type TopicName,
} from '@tsq/protocol'

import type { HttpHost } from './host.ts'
import { BODY_BYTES, LIST_LIMIT, type Range } from './spec/parameters.ts'

const REQUEST_ID = /^[\w-]{1,64}$/

/** What the admin routes need. The embedded broker has it too. */
export type AdminHost = Pick<HttpHost, 'broker' | 'slicer'> & Partial<Pick<HttpHost, 'replication'>>

/** @throws {HttpError} 404 */
export function topicOf({ broker }: Pick<HttpHost, 'broker'>, name: string): Topic {
  const topic = broker.find(name)
  if (topic === undefined) throw new HttpError(404, 'TOPIC_NOT_FOUND')
  return topic
}

/** Creates the topic if necessary. @throws {HttpError} 503 */
export function openTopic({ broker }: Pick<HttpHost, 'broker'>, name: TopicName): Topic {
  try {
    return broker.topic(name)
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

/** @throws {HttpError} 400 `MISSING_ARG_TOPIC` or `INVALID_TOPIC` */
export function topicParam(request: HttpRequest): TopicName {
  const name = parseTopicName(anyTopicParam(request))
  if (name === undefined) throw new HttpError(400, 'INVALID_TOPIC')
  return name
}

/** @throws {HttpError} 400 */
export function requestIdParam({ query }: HttpRequest): string | undefined {
  const id = query.get('request_id')
  if (id === undefined || REQUEST_ID.test(id)) return id
  throw invalidArg('request_id', '1 to 64 letters, digits, "-" or "_"')
}

/** The topic name as given. It is not checked, since an invalid one is simply not found. */
export function anyTopicParam(request: HttpRequest): string {
  const text = request.query.get('topic')
  if (text === undefined) throw new HttpError(400, 'MISSING_ARG_TOPIC')
  return text
}

/** @throws {HttpError} 400, with the texts of the channel endpoints */
export function topicChannelParams(request: HttpRequest): {
  topicName: TopicName
  channelName: ChannelName
} {
  const topicName = parseTopicName(anyTopicParam(request))
  if (topicName === undefined) throw new HttpError(400, 'INVALID_ARG_TOPIC')
  const channelText = request.query.get('channel')
  if (channelText === undefined) throw new HttpError(400, 'MISSING_ARG_CHANNEL')
  const channelName = parseChannelName(channelText)
  if (channelName === undefined) throw new HttpError(400, 'INVALID_ARG_CHANNEL')
  return { topicName, channelName }
}

/** Reads a boolean like Go. Values it does not recognise mean the default. */
export function booleanParam(text: string | undefined, byDefault: boolean): boolean {
  if (text === 'true' || text === '1') return true
  if (text === 'false' || text === '0') return false
  return byDefault
}

/** False if absent. Unlike NSQ's booleans, a value that is not understood is refused. @throws {HttpError} 400 */
export function flagParam({ query }: HttpRequest, name: string): boolean {
  const value = parseBoolean(query.get(name) ?? 'false')
  if (value === undefined) throw invalidArg(name, 'true or false')
  return value
}

/** A number from 1 to the maximum. Only a read takes an empty value for the default. @throws {HttpError} 400 */
export function numberParam(
  { query, method }: HttpRequest,
  name: string,
  range: Range,
  parse = parseCount,
): number {
  const text = query.get(name)
  if (text === undefined || (text === '' && method === 'GET')) return range.default
  const value = parse(text) ?? 0
  if (value < 1 || value > range.maximum) throw invalidArg(name, `from 1 to ${range.maximum}`)
  return value
}

/** `limit` and `max_bytes` of a route that lists messages. */
export function listingParams(request: HttpRequest): PeekLimits {
  return {
    limit: numberParam(request, 'limit', LIST_LIMIT),
    maxBytes: numberParam(request, 'max_bytes', BODY_BYTES, parseSize),
  }
}

export function invalidArg(name: string, expected: string): HttpError {
  return new HttpError(400, `INVALID_ARG_${name.toUpperCase()}`, {}, `${name} must be ${expected}`)
}
