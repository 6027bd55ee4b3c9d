import { randomUUID } from 'node:crypto'

import type { ResponseBody } from '@tsq/admin/responses'
import {
  confirmChannels,
  PublishFailure,
  type Topic,
  TopicFull,
  type TopicPart,
  whenStored,
} from '@tsq/broker'
import { HttpError, type Route } from '@tsq/daemon'

import { withConfirmationTimeout } from '../admin/save-timeout.ts'
import type { HttpHost } from '../host.ts'
import { checkExisting, paramsOf, topicOf } from '../params.ts'
import { extMessage } from '../publish/headers.ts'
import { contentOf, encodeHeaders, parseBody } from '../publish/json-message.ts'
import { checkDefer, limitsOf } from '../publish/publish-routes.ts'

/** The most that JSON's escapes enlarge a body by. */
const ESCAPE_FACTOR = 6
/** They would contradict the parameters. */
const RESERVED = ['##id', '##replace', '##cancel', '##once', '##defer', '##expects']
const params = paramsOf('POST /message/replace')

type ReplaceHost = Pick<HttpHost, 'broker' | 'options'> &
  Partial<Pick<HttpHost, 'replication' | 'flow'>>

export function replaceRoute(host: ReplaceHost): Route {
  const limits = limitsOf(host)
  return {
    method: 'POST',
    path: '/message/replace',
    quiet: true,
    maxBodyBytes: Math.min(ESCAPE_FACTOR * limits.maxMsgSize, 2 * limits.maxBodySize),
    bodyTooBig: { status: 413, message: 'MSG_TOO_BIG' },
    handle: async (request): Promise<ResponseBody<'Replaced'>> => {
      const topic = topicOf(host, params.topic(request))
      checkExisting(host, topic.name, params.existing(request))
      const own = {
        '##id': params.publish_id(request),
        '##replace': params.token(request) ?? randomUUID(),
        '##after': params.after_run(request) ? 'true' : undefined,
        '##expects': params.if_id(request),
        '##key': params.key(request),
        '##ttl': params.ttl(request),
      }
      const delayMs = params.defer(request)
      checkDefer(delayMs, limits.maxDeferMs(topic.name))
      const { body, headers } = contentOf(parseBody(request.body), RESERVED)
      const given = Object.entries(own).filter(([, value]) => value !== undefined)
      const json = encodeHeaders({ ...headers, ...Object.fromEntries(given) })
      const message = extMessage(json, body, limits, topic.name)
      const isConditional = own['##expects'] !== undefined
      checkTracked(topic)
      try {
        const adopted = topic.parts.filter(({ kind }) => kind === 'adopted')
        const publisher = topic.openPublisher()
        const replacement = publisher.intake.replace(message, delayMs)
        await whenStored(publisher.intake, replacement.from, publisher.endSequence)
        const done = replacement.result()
        if (done === 'replaced' || done === 'duplicate')
          await withConfirmationTimeout(host, topic, confirmRemovals(adopted))
        // A partition's leader on another node does not tell these two apart.
        const result = isConditional && done === 'running' ? 'changed' : done
        const isStored = result === 'added' || result === 'replaced'
        return { result, id: isStored ? publisher.receiptOf(replacement.from)?.id : undefined }
      } catch (error) {
        if (!(error instanceof PublishFailure)) throw error
        host.flow?.refusals.failed(topic.name, error)
        const code = topic.isReplicated ? 'NOT_REPLICATED' : 'EXITING'
        throw new HttpError(
          503,
          error instanceof TopicFull ? 'TOPIC_FULL' : code,
          {},
          error.message,
        )
      }
    },
  }
}

/** The replacement is in another stream than an adopted message, so only the adopted log's checkpoints record its removal. */
async function confirmRemovals(adopted: readonly TopicPart[]): Promise<void> {
  for (const part of adopted) part.durability.check()
  await Promise.all(adopted.map((part) => confirmChannels(part, [...part.channels.values()])))
}

function checkTracked({ intake, name, settings }: Topic): void {
  if (intake.tracked === undefined || settings.forTopic().dedupeBy === 'body')
    throw new HttpError(
      409,
      'IDS_NOT_TRACKED',
      {},
      `topic ${name} needs dedupe_by=id and track_ids=yes`,
    )
}
