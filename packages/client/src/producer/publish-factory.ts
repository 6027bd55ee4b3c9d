// Hot: checks the arguments of a call and turns them into a publish.

import { withHeaders } from '@tsq/protocol'
import { bodyBytes, type Body } from '../body.ts'
import { ArgumentError } from '../errors.ts'
import { withIds } from './batch-ids.ts'
import { deferredHeadOf, type ExtendedVerb, headOf } from './heads.ts'
import { headerBytes, headersOf, type PublishHeaders, traceContexts } from './publish-headers.ts'
import type { ProducerSettings } from './producer-options.ts'
import {
  ROUTING_KEY,
  type RoutedOptions,
  warnOfInheritedHeaders,
  checkPublishOptions,
  type PlainOptions,
  plainOptions,
  type PublishManyOptions,
  type PublishOptions,
} from './publish-options.ts'
import { Publish } from './publish.ts'

/** Only a pool has `retryUnknown`. */
type FactorySettings = ProducerSettings & { readonly retryUnknown?: boolean }

export class PublishFactory {
  readonly #options: FactorySettings

  constructor(options: FactorySettings) {
    this.#options = options
  }

  /** @throws {ArgumentError} */
  single(
    topic: string,
    body: Body,
    given: PublishOptions | undefined,
    wantsReceipt: boolean,
  ): Publish {
    const options = plainOptions(given)
    const delayMs = options?.delayMs
    const head = delayMs === undefined ? headOf('PUB', topic) : deferredHeadOf(topic, delayMs)
    const plain = new Publish(topic, head, bodyBytes(body, this.#options.maxMessageBytes))
    if (delayMs === undefined) plain.isBatchable = true
    else plain.delayMs = delayMs
    const publish = this.#addHeaders('PUB_EXT', plain, options, wantsReceipt)
    publish.isJoinable = !wantsReceipt && publish.key === undefined
    return publish
  }

  /** @throws {ArgumentError} */
  many(topic: string, bodies: readonly Body[], options: PublishOptions | undefined): Publish {
    const { maxMessageBytes } = this.#options
    const head = headOf('MPUB', topic)
    if (!Array.isArray(bodies)) {
      throw new ArgumentError('ERR_BODY_TYPE', 'a batch must be an array of bodies')
    }
    if (bodies.length === 0) throw new ArgumentError('ERR_BATCH_EMPTY', 'batch is empty')
    // Not `map`, which would skip the holes of a sparse array.
    const all: Uint8Array[] = []
    for (const body of bodies as readonly Body[]) all.push(bodyBytes(body, maxMessageBytes))
    const plain = this.#checkedBatch(new Publish(topic, head, all))
    return this.#addHeaders('MPUB_EXT', plain, plainOptions(options), false)
  }

  #checkedBatch(publish: Publish): Publish {
    const { maxBodyBytes } = this.#options
    if (publish.batchBytes <= maxBodyBytes) return publish
    const text = `batch too big ${publish.batchBytes} > ${maxBodyBytes} (see the option maxBodyBytes)`
    throw new ArgumentError('ERR_BATCH_TOO_BIG', text)
  }

  /** Returns `plain` itself if its messages have no headers. */
  #addHeaders(
    verb: ExtendedVerb,
    plain: Publish,
    options: PlainOptions | undefined,
    wantsReceipt: boolean,
  ): Publish {
    const { inject, optionalHeaders, tracing, retryUnknown = false } = this.#options
    plain.needsIds = retryUnknown
    if (options === undefined && inject === undefined && !wantsReceipt) return plain
    if (options !== undefined) checkPublishOptions(options, verb === 'MPUB_EXT')
    let own = headersOf(options, inject, wantsReceipt, verb === 'MPUB_EXT')
    if (options?.headers !== undefined) warnOfInheritedHeaders(plain.topic, options, own?.values)
    if (idsOf(verb, plain, options) !== undefined)
      own = { values: own?.values ?? {}, isNeeded: true }
    let untraced = plain
    if (own !== undefined) {
      untraced = this.#extend(verb, plain, own.values, options)
      if (optionalHeaders && !own.isNeeded) untraced.fallback = plain
    }
    if (tracing === undefined) return untraced
    // Whether a publish is valid was decided above. A trace context that does not fit is left out.
    for (const trace of traceContexts(options)) {
      try {
        const traced = this.#extend(verb, plain, { ...own?.values, ...trace }, options)
        traced.untraced = untraced
        traced.fallback = own === undefined ? plain : untraced.fallback
        return traced
      } catch (error) {
        if (!(error instanceof ArgumentError)) throw error
      }
    }
    return untraced
  }

  /** @throws {ArgumentError} */
  #extend(
    verb: ExtendedVerb,
    plain: Publish,
    headers: PublishHeaders['values'],
    options: RoutedOptions | undefined,
  ): Publish {
    const { maxMessageBytes } = this.#options
    const { topic, bodies } = plain
    const ids = idsOf(verb, plain, options)
    const shared = headerBytes(headers, options?.delayMs)
    const checked = (bytes: Uint8Array): Uint8Array => {
      if (bytes.length <= maxMessageBytes) return bytes
      const text = `body too big with its headers ${bytes.length} > ${maxMessageBytes} (see the option maxMessageBytes)`
      throw new ArgumentError('ERR_BODY_TOO_BIG', text)
    }
    let extended: Uint8Array | Uint8Array[]
    if (bodies instanceof Uint8Array) extended = checked(withHeaders(shared, bodies))
    else if (ids === undefined) extended = bodies.map((body) => checked(withHeaders(shared, body)))
    else extended = withIds(bodies, ids, headers, options?.delayMs).map(checked)
    const publish = new Publish(topic, headOf(verb, topic), extended)
    publish.hasHeaders = true
    publish.needsIds = plain.needsIds && ids === undefined && headers['##id'] === undefined
    publish.key = options?.key ?? options?.[ROUTING_KEY] ?? options?.id
    publish.hasKey = options?.key !== undefined
    return verb === 'MPUB_EXT' ? this.#checkedBatch(publish) : publish
  }
}

/** @throws {ArgumentError} `ERR_HEADERS`. */
function idsOf(
  verb: ExtendedVerb,
  { messages }: Publish,
  options: PublishManyOptions | undefined,
): readonly string[] | undefined {
  const ids = verb === 'MPUB_EXT' ? options?.ids : undefined
  if (ids === undefined) return undefined
  if (Array.isArray(ids) && ids.length === messages && !ids.includes(undefined)) return ids
  throw new ArgumentError(
    'ERR_HEADERS',
    `ids must have one id for each of the ${messages} messages`,
  )
}
