import { HttpError, type HttpRequest, isSelectorName } from '@tsq/daemon'
import {
  type ChannelName,
  parseBoolean,
  parseChannelName,
  parseTopicName,
  type TopicName,
} from '@tsq/protocol'

/**
 * A parameter that must be present but may be empty. It is looked up literally: `*` matches nothing, since no topic
 * has that name.
 *
 * @throws {HttpError} 400, such as `MISSING_ARG_TOPIC`
 */
export function anyParam(request: HttpRequest, name: 'topic' | 'channel' | 'node'): string {
  const text = request.query.get(name)
  if (text === undefined) throw new HttpError(400, `MISSING_ARG_${name.toUpperCase()}`)
  return text
}

/** Refuses a parameter such as `dry_run` that was meant to narrow a removal. @throws {HttpError} 400 `UNSUPPORTED_ARG` */
export function refuseSelectors({ query }: HttpRequest, known: readonly string[]): void {
  for (const name of query.names()) {
    if (known.includes(name) || !isSelectorName(name) || query.get(name) === '') continue
    if (/^dry.?run$/i.test(name) && parseBoolean(query.get(name)!) === false) continue
    const detail = `parameter "${name}" is not supported here; this route takes ${known.join(', ')}`
    throw new HttpError(400, 'UNSUPPORTED_ARG', {}, detail)
  }
}

/** @throws {HttpError} 400 `MISSING_ARG_TOPIC` or `INVALID_ARG_TOPIC` */
export function topicParam(request: HttpRequest): TopicName {
  const name = parseTopicName(anyParam(request, 'topic'))
  if (name === undefined) throw new HttpError(400, 'INVALID_ARG_TOPIC')
  return name
}

/**
 * Checks the topic before the channel.
 *
 * @throws {HttpError} 400 `MISSING_ARG_…` or `INVALID_ARG_…`
 */
export function topicChannelParams(request: HttpRequest): {
  topicName: TopicName
  channelName: ChannelName
} {
  const topicName = topicParam(request)
  const channelName = parseChannelName(anyParam(request, 'channel'))
  if (channelName === undefined) throw new HttpError(400, 'INVALID_ARG_CHANNEL')
  return { topicName, channelName }
}
