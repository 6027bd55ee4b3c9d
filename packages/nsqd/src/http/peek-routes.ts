import {
  type Channel,
  type ChannelLog,
  peekChannel,
  type Peeked,
  type PeekLimits,
  peekTopic,
  type Steps,
  type Topic,
} from '@tsq/broker'
import { goJson, HttpError, HttpReply, type HttpRequest, JSON_TYPE, type Route } from '@tsq/daemon'
import { isRecordTopic } from '@tsq/protocol'

import { clientName } from '../jobs/host.ts'
import type { HttpHost } from './host.ts'
import { channelOf, paramsOf, topicOf } from './params.ts'
import { missingArg } from './spec/parameter.ts'

/** How many requests may run at once. Each may read from disk. */
const MAX_CONCURRENT = 4

const params = paramsOf('GET /peek')

/** `GET /peek`: shows messages without consuming them. */
export function peekRoutes(nsqd: HttpHost): Route[] {
  let inProgress = 0
  return [
    {
      method: 'GET',
      path: '/peek',
      handle: async (request) => {
        if (inProgress >= MAX_CONCURRENT) throw new HttpError(503, 'TOO_MANY_PEEKS')
        inProgress += 1
        try {
          return messagesReply(await peekMessages(nsqd, request))
        } finally {
          inProgress -= 1
        }
      },
    },
  ]
}

export function messagesReply(
  response: Peeked | { readonly messages: Peeked['messages']; readonly left: number },
): HttpReply {
  return new HttpReply({ contentType: JSON_TYPE, body: messagesJson(response) })
}

/** Encodes an object that has messages and at least one more field. */
export function messagesJson({ messages, ...rest }: Pick<Peeked, 'messages'>): string {
  return `{"messages":[${messages.map(withHeadersJson).join(',')}],${goJson(rest).slice(1)}`
}

/** Copies the headers, which are JSON text, verbatim, so that no number is rounded. */
export function withHeadersJson({
  headers,
  ...rest
}: {
  readonly headers?: string | undefined
}): string {
  return headers === undefined ? goJson(rest) : `${goJson(rest).slice(0, -1)},"headers":${headers}}`
}

async function peekMessages(nsqd: HttpHost, request: HttpRequest): Promise<Peeked> {
  const { topic, channel } = targetOf(nsqd, request)
  const state = params.state(request)
  const areRecords = isRecordTopic(topic.name)
  const limits = { limit: params.limit(request), maxBytes: params.max_bytes(request), areRecords }
  if (channel === undefined) {
    if (state !== 'waiting') return { messages: [], complete: true }
    const parts = topic.listedParts
    return nsqd.slicer.run(peekAll(parts, limits, ({ log }, rest) => peekTopic(log, rest)))
  }
  const clientOf = (owner: number): string | undefined => clientName(nsqd, owner)
  const channels = [...channel.logs.slice(1), channel.own]
  const peek = (one: ChannelLog, rest: PeekLimits): Steps<Peeked> =>
    peekChannel(one.view(), state, rest, clientOf)
  return nsqd.slicer.run(peekAll(channels, limits, peek))
}

/** Peeks at each source in turn until the limit is reached. */
function* peekAll<T>(
  all: readonly T[],
  limits: PeekLimits,
  peek: (one: T, rest: PeekLimits) => Steps<Peeked>,
): Steps<Peeked> {
  const messages: Peeked['messages'][number][] = []
  let complete = true
  for (const one of all) {
    const limit = limits.limit - messages.length
    if (limit === 0) break
    const found = yield* peek(one, { ...limits, limit })
    messages.push(...found.messages)
    complete &&= found.complete
  }
  return { messages, complete }
}

/** The channel to peek at, or only the topic if it has no channels yet. */
function targetOf(
  nsqd: HttpHost,
  request: HttpRequest,
): { readonly topic: Topic; readonly channel: Channel | undefined } {
  const topicName = params.topic(request)
  const channelName = params.channel(request)
  const topic = topicOf(nsqd, topicName)
  if (channelName === undefined && !topic.isUnclaimed) throw missingArg('channel')
  return { topic, channel: channelName && channelOf(topic, channelName) }
}
