import type { ResponseBody } from '@tsq/admin/responses'
import { storedSequenceOf, TakenIds } from '@tsq/broker'
import {
  bodyText,
  HttpError,
  HttpReply,
  type HttpRequest,
  JSON_TYPE,
  type Route,
} from '@tsq/daemon'
import { ID_TAKEN, isObject, SKIP_HEADER } from '@tsq/protocol'

import { publishExtMessage } from '../../session/ext-message.ts'
import type { HttpHost } from '../host.ts'
import { checkDeclared, checkExisting, paramsOf } from '../params.ts'
import { defer as deferParameter } from '../spec/parameters.ts'
import { extMessage, type PublishLimits } from './headers.ts'
import { contentOf, encodeHeaders, hasTooManyValues } from './json-message.ts'
import { checkKeyUse } from './keys.ts'
import { checkOptionUse, type OptionHeaders, settingsNeededBy } from './options.ts'
import {
  acknowledged,
  checkDefer,
  limitsOf,
  orRefuse,
  refusalRecorder,
  topicFor,
} from './publish-routes.ts'
import { takenIdsDetail } from './taken-ids.ts'

const MAX_MESSAGES = 1_000
/** Over three times what the most messages with the most headers have, since a header may be a list or an object. */
const MAX_VALUES = 250_000
/** These have fields of their own, or results that this route cannot report. */
const RESERVED = ['##id', '##defer', '##replace', '##cancel', '##expects']
const params = paramsOf('POST /pub/batch')

/** `POST /pub/batch`: what several requests to `/pub` would do, with one wait for the disk. */
export function batchRoute(nsqd: HttpHost): Route {
  const limits = limitsOf(nsqd)
  return {
    method: 'POST',
    path: '/pub/batch',
    quiet: true,
    maxBodyBytes: limits.maxBodySize,
    bodyTooBig: { status: 413, message: 'BODY_TOO_BIG' },
    onError: refusalRecorder(nsqd),
    handle: async (request): Promise<ResponseBody<'PublishedBatch'> | HttpReply> => {
      const name = params.topic(request)
      const hasEvents = params.durable(request)
      if (params.declared(request)) checkDeclared(nsqd, name)
      checkExisting(nsqd, name, params.existing(request))
      const entries = entriesOf(request)
      const messages = entries.map((entry) => messageOf(request, entry, limits, name))
      if (messages.length === 0) return { results: [] }
      const hasKeys = !params.declared(request) && entries.some(({ key }) => key !== undefined)
      const checking = hasKeys ? checkKeyUse(nsqd, name) : undefined
      if (checking !== undefined) await checking
      if (hasEvents && !params.declared(request)) {
        // `messageOf` has validated the headers.
        const needed = entries.flatMap(({ headers }) => settingsNeededBy(headers as OptionHeaders))
        const waiting = checkOptionUse(nsqd, name, [...new Set(needed)])
        if (waiting !== undefined) await waiting
      }
      const topic = topicFor(nsqd, name, hasEvents)
      const full = topic.intake.fullFilters?.()
      for (const { bytes } of full === undefined || messages.length === 1 ? [] : messages) {
        const reason = full!.refusalOf(bytes, 0, bytes.length, true)
        orRefuse(nsqd, name, () => topic.intake.refuseIf!(reason, messages.length))
      }
      let from = Infinity
      const taken = new TakenIds()
      const sequences = orRefuse(nsqd, name, () =>
        messages.map(({ bytes, delayMs }) => {
          const next = topic.endSequence
          from = Math.min(from, publishExtMessage(topic, bytes, 0, bytes.length, delayMs))
          taken.note(topic)
          return storedSequenceOf(topic, next)
        }),
      )
      await acknowledged(nsqd, topic, from)
      const results = sequences.map((sequence) => {
        const id = sequence === undefined ? undefined : topic.receiptOf(sequence)?.id
        return { duplicate: id === undefined, id }
      })
      const indexes = taken.indexes()
      return indexes.length === 0 ? { results } : refusalOf(results, indexes)
    },
  }
}

/** The field is not called `results`, by which clients know a request that they must repeat. */
function refusalOf(results: readonly object[], indexes: readonly number[]): HttpReply {
  const messages = [...results]
  for (const index of indexes) messages[index] = { duplicate: false, taken: true }
  const body = JSON.stringify({ message: ID_TAKEN, detail: takenIdsDetail(indexes), messages })
  return new HttpReply({ status: 409, contentType: JSON_TYPE, body })
}

function entriesOf(request: HttpRequest): Readonly<Record<string, unknown>>[] {
  const json = bodyText(request.body)
  if (hasTooManyValues(json, MAX_VALUES))
    throw invalidBody(
      `too many JSON values: a batch may have ${MAX_VALUES}, in up to ${MAX_MESSAGES} messages`,
    )
  let fields: unknown
  try {
    fields = JSON.parse(json)
  } catch (error) {
    throw invalidBody(`the body is not valid JSON: ${(error as Error).message}`)
  }
  const { messages, ...others } = isObject(fields) ? fields : {}
  if (!Array.isArray(messages) || !messages.every(isObject) || Object.keys(others).length > 0)
    throw invalidBody('expected {"messages":[{"body":"..."}]}')
  if (messages.length > MAX_MESSAGES)
    throw invalidBody(`too many messages: ${messages.length} > ${MAX_MESSAGES}`)
  return messages
}

function messageOf(
  request: HttpRequest,
  {
    id,
    key,
    defer = 0,
    skip_if_taken: skips = false,
    ...content
  }: Readonly<Record<string, unknown>>,
  limits: PublishLimits,
  topic: string,
): { bytes: Buffer; delayMs: number } {
  if ([id, key].some((one) => one !== undefined && typeof one !== 'string'))
    throw invalidBody("a message's id and key must be strings")
  if (typeof skips !== 'boolean') throw invalidBody('skip_if_taken must be true or false')
  const isScalar = typeof defer === 'string' || typeof defer === 'number'
  const delayMs = isScalar ? deferParameter.parse(`${defer}`, 'defer', request) : Number.NaN
  if (delayMs !== 0) checkDefer(delayMs, limits.maxDeferMs(topic))
  const { body, headers } = contentOf(content, RESERVED)
  const json = encodeHeaders({
    ...headers,
    ...(key !== undefined && { '##key': key }),
    ...(skips && { [SKIP_HEADER]: 'true' }),
    '##id': id,
  })
  return { bytes: extMessage(json, body, limits, topic), delayMs }
}

function invalidBody(detail: string): HttpError {
  return new HttpError(400, 'INVALID_BODY', {}, detail)
}
