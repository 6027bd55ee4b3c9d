import {
  type AckWaiter,
  doAll,
  DurabilityUnavailable,
  maxDeferMs,
  type Publisher,
  PublishFailure,
  type Steps,
  storedSequenceOf,
  Switchover,
  TakenIds,
  TopicFull,
} from '@tsq/broker'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'
import { type ChannelName, ID_TAKEN, SKIP_HEADER, type TopicName } from '@tsq/protocol'

import { excessiveDelay } from '../../options/time-limits.ts'
import { publishExtMessage } from '../../session/ext-message.ts'
import { SIZE_BYTES } from '../../session/input.ts'
import { MAX_PUBLISHED_AT_ONCE, skipMessages } from '../../session/mpub-walk.ts'
import {
  ExtBatch,
  extMessage,
  type HeaderParameter,
  type PublishLimits,
  withHeadersOf,
} from './headers.ts'
import type { HttpHost } from '../host.ts'
import { type Batch, checkBinary, splitLines } from './mpub-body.ts'
import { channelOf, checkDeclared, checkExisting, paramsOf, topicOf } from '../params.ts'
import { invalidArg } from '../spec/parameter.ts'
import { takenIdError } from './taken-ids.ts'

const pub = paramsOf('POST /pub')
const mpub = paramsOf('POST /mpub')
const PUB_HEADERS: readonly HeaderParameter[] = [
  { read: pub.headers_json },
  { header: '##key', read: pub.key },
  { header: '##id', read: pub.id },
  { header: SKIP_HEADER, read: (request) => (pub.skip_if_taken(request) ? 'true' : undefined) },
  { header: '##ttl', read: pub.ttl },
  { header: '##priority', read: (request) => pub.priority(request) || undefined },
]
const MPUB_HEADERS: readonly HeaderParameter[] = [
  { header: '##key', read: mpub.key },
  { header: '##ttl', read: mpub.ttl },
  { header: '##priority', read: (request) => mpub.priority(request) || undefined },
]
/** A batch of up to this many bytes is published at once, a larger one in time slices. */
const SHORT_BYTES = 64 * 1024

export function publishRoutes(nsqd: HttpHost): Route[] {
  const { options } = nsqd
  const limits = limitsOf(nsqd)
  const onError = refusalRecorder(nsqd)
  return [
    {
      method: 'POST',
      path: '/pub',
      quiet: true,
      isCounted: true,
      maxBodyBytes: options.maxMsgSize,
      bodyTooBig: { status: 413, message: 'MSG_TOO_BIG' },
      onError,
      handle: (request) => {
        const { body } = request
        if (body.length === 0) throw new HttpError(400, 'MSG_EMPTY')
        const name = pub.topic(request)
        const hasEvents = pub.durable(request)
        if (pub.declared(request)) checkDeclared(nsqd, name)
        checkExisting(nsqd, name, pub.existing(request))
        const delayMs = delayOf(request)
        if (delayMs !== 0) checkDefer(delayMs, limits.maxDeferMs(name))
        const keepsTrace = nsqd.broker.keepsTraces(name)
        const extended = withHeadersOf(
          request,
          PUB_HEADERS,
          keepsTrace,
          body,
          limits,
          name,
          extMessage,
        )
        const wantsId = pub.answer(request) === true
        const channel = pub.channel(request)
        if (channel !== undefined) {
          if (delayMs > 0) throw new HttpError(400, 'INVALID_DEFER')
          return publishToChannel(nsqd, request, name, channel, extended)
        }
        const topic = topicFor(nsqd, name, hasEvents)
        const next = topic.endSequence
        const from = orRefuse(nsqd, name, () =>
          extended === undefined
            ? topic.intake.publish(body, 0, body.length, delayMs)
            : publishExtMessage(topic, extended, 0, extended.length, delayMs || undefined),
        )
        const sequence = wantsId ? storedSequenceOf(topic, next) : undefined
        const mayBeTaken = topic.intake.wasTaken || topic.isTaken !== undefined
        const taken = extended !== undefined && mayBeTaken ? TakenIds.ofLast(topic) : undefined
        return acknowledged(nsqd, topic, from, sequence, taken)
      },
    },
    {
      method: 'POST',
      path: '/mpub',
      quiet: true,
      isCounted: true,
      maxBodyBytes: options.maxBodySize,
      bodyTooBig: { status: 413, message: 'BODY_TOO_BIG' },
      onError,
      handle: (request) => {
        const name = mpub.topic(request)
        const publishing = publishBody(nsqd, limits, name, request)
        return request.body.length > SHORT_BYTES
          ? nsqd.slicer.run(publishing).then((outcome) => outcome)
          : doAll(publishing)
      },
    },
  ]
}

export function refusalRecorder(nsqd: HttpHost): NonNullable<Route['onError']> {
  return (request, status, message) => {
    // A failure of nsqd itself has already been recorded, with its cause, by `refusal`.
    if (status >= 500) return
    // This is not a lost publish. The client asked for the check, and will declare its queue again
    // and retry.
    if (message === 'IDS_NOT_TRACKED') return
    // Nor is a taken id a fault of the node or the client. It is an answer, like a duplicate.
    if (message === ID_TAKEN) return
    const reason = status === 401 || status === 403 ? 'unauthorized' : 'invalid'
    nsqd.flow.refusals.rejected(requestedTopic(request), reason, message)
  }
}

/** Reads `defer`, or else `delay`, which is what the consumers' routes call it. */
function delayOf(request: HttpRequest): number {
  const delayMs = pub.delay(request)
  if (delayMs === undefined) return pub.defer(request)
  if (request.query.has('defer')) throw invalidArg('delay', 'omitted beside defer')
  return delayMs
}

/** The topic that the request names; empty if it names none, or its query is malformed. */
function requestedTopic(request: HttpRequest): string {
  try {
    return request.query.get('topic') ?? ''
  } catch {
    return ''
  }
}

/** Publishes a message to a single channel of the topic. */
function publishToChannel(
  nsqd: HttpHost,
  request: HttpRequest,
  topicName: TopicName,
  channelName: ChannelName,
  extended: Buffer | undefined,
): Promise<string> {
  const known = topicOf(nsqd, topicName)
  channelOf(known, channelName)
  const topic = orRefuse(nsqd, topicName, () => known.openPublisher())
  const message = extended ?? request.body
  const sequence = orRefuse(nsqd, topicName, () =>
    topic.intake.publishFor(channelName, message, extended !== undefined),
  )
  return acknowledged(nsqd, topic, sequence, pub.answer(request) ? sequence : undefined)
}

export function limitsOf({ options, broker }: Pick<HttpHost, 'options' | 'broker'>): PublishLimits {
  return {
    maxMsgSize: options.maxMsgSize,
    maxBodySize: options.maxBodySize,
    maxDeferMs: (topic) => maxDeferMs(options, broker.maxDelayOf(topic)),
  }
}

export function checkDefer(delayMs: number, limitMs: number): void {
  if (Number.isNaN(delayMs)) throw new HttpError(400, 'INVALID_DEFER')
  if (delayMs <= limitMs) return
  throw new HttpError(400, 'INVALID_DEFER', {}, excessiveDelay(limitMs))
}

/** Creates the topic if necessary. If that fails on disk, the publish is refused. */
export function topicFor(nsqd: HttpHost, name: TopicName, hasEvents = false): Publisher {
  const { broker } = nsqd
  return orRefuse(nsqd, name, () =>
    (hasEvents ? broker.topicForEvents(name) : broker.topicForClient(name)).openPublisher(),
  )
}

export function orRefuse<T>(nsqd: HttpHost, topic: TopicName, publish: () => T): T {
  try {
    return publish()
  } catch (error) {
    // `awaitSwitchover` waits, and then runs the request again.
    const isRefusal = error instanceof PublishFailure && !(error instanceof Switchover)
    throw isRefusal ? refusal(nsqd, topic, error) : error
  }
}

/**
 * Records a failed publish, and returns its HTTP error. Any local failure gets NSQ's code
 * `EXITING`, since clients compare the text. Only features that NSQ lacks have other codes.
 */
function refusal(
  { broker, replication, flow }: HttpHost,
  topic: TopicName,
  failure: PublishFailure,
): HttpError {
  flow.refusals.failed(topic, failure)
  if (failure instanceof TopicFull) return new HttpError(503, 'TOPIC_FULL', {}, failure.message)
  if (failure instanceof DurabilityUnavailable)
    return new HttpError(503, 'DURABILITY_UNAVAILABLE', {}, failure.message)
  if (failure.reason === 'no_topic')
    return new HttpError(404, 'TOPIC_NOT_FOUND', {}, failure.message)
  const isHealthy = broker.refusal === undefined && broker.failure() === undefined
  const isPartitioned = broker.find(topic)?.settings.isPartitioned === true
  if (isHealthy && isPartitioned) return new HttpError(503, 'NOT_REPLICATED', {}, failure.message)
  const isNotReplicated = isHealthy && replication?.isReplicated(topic) === true
  // Add the disk's error, because `EXITING` alone would look like a shutdown.
  const detail = failure.reason === 'disk' ? failure.message : undefined
  if (!isNotReplicated) return new HttpError(503, 'EXITING', {}, detail)
  return new HttpError(503, 'NOT_REPLICATED', {}, replication.error || failure.message)
}

/** Publishes the messages in the body, and returns the response. */
function* publishBody(
  nsqd: HttpHost,
  limits: PublishLimits,
  name: TopicName,
  request: HttpRequest,
): Steps<string | Promise<string>> {
  const { options } = nsqd
  const { body } = request
  const batch = mpub.binary(request)
    ? checkBinary(body, options)
    : yield* splitLines(body, options.maxMsgSize)
  const keepsTrace = nsqd.broker.keepsTraces(name)
  const extended = withHeadersOf(request, MPUB_HEADERS, keepsTrace, batch, limits, name, extBatch)
  const topic = topicFor(nsqd, name, mpub.durable(request))
  if (batch.count === 0) return 'OK'
  const from = yield* publishBatch(nsqd, topic, batch, extended)
  // Only a batch of one message can have an id.
  const mayHaveId = extended !== undefined && batch.count === 1
  return acknowledged(nsqd, topic, from, undefined, mayHaveId ? TakenIds.ofLast(topic) : undefined)
}

/**
 * Publishes ten thousand messages per step, so that other clients are served in between. Returns the lowest position that
 * must be acknowledged.
 */
function* publishBatch(
  nsqd: HttpHost,
  topic: Publisher,
  { source, start, count }: Batch,
  extended: ExtBatch | undefined,
): Steps<number> {
  const full = topic.intake.fullFilters?.()
  if (full !== undefined) {
    const reason =
      extended === undefined
        ? full.refusalOfAny(source, start, count, false)
        : extended.refusalBy(full, start, count)
    orRefuse(nsqd, topic.name, () => topic.intake.refuseIf!(reason, count))
  }
  let lowest = Infinity
  let at = start
  for (let left = count; left > 0;) {
    const stepCount = Math.min(left, MAX_PUBLISHED_AT_ONCE)
    const first = at
    at = skipMessages(source, first, stepCount)
    const bodyBytes = at - first - stepCount * SIZE_BYTES
    const isContinued = left < count
    const from = orRefuse(nsqd, topic.name, () =>
      extended === undefined
        ? topic.intake.publishMany(source, first, stepCount, bodyBytes, isContinued)
        : extended.publish(topic, first, at, isContinued),
    )
    lowest = Math.min(lowest, from)
    left -= stepCount
    if (left > 0) yield
  }
  return lowest
}

function extBatch(headers: Buffer, batch: Batch, limits: PublishLimits, topic: string): ExtBatch {
  return new ExtBatch(batch, headers, limits, topic)
}

/**
 * Resolves to the response once everything published since `from` is as durable as the topic asks.
 *
 * @param idSequence the sequence number of the message whose id replaces `OK`.
 * @param taken for a single message that is refused if its id belongs to other content.
 */
export function acknowledged(
  nsqd: HttpHost,
  topic: Publisher,
  from: number,
  idSequence?: number,
  taken?: TakenIds,
): Promise<string> {
  const to = topic.endSequence
  return new Promise((resolve, reject) => {
    const waiter: AckWaiter = {
      acked: () => {
        const outcome = topic.intake.outcomeOf(from, to)
        if (outcome === 'pending') topic.intake.awaitAck(waiter)
        else if (outcome !== 'acknowledged') reject(refusal(nsqd, topic.name, outcome))
        else if (taken !== undefined && taken.indexes().length > 0) reject(takenIdError())
        else
          resolve((idSequence === undefined ? undefined : topic.receiptOf(idSequence)?.id) ?? 'OK')
      },
    }
    // Check at once. A duplicate appends nothing, so no commit may follow that would wake the
    // waiter.
    waiter.acked()
  })
}
