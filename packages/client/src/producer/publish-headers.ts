import { checkHeaders, encodeHeaders, HeaderError, isFallbackId, SKIP_HEADER } from '@tsq/protocol'

import { ArgumentError } from '../errors.ts'
import { type PlainOptions, TRACE_HEADERS } from './publish-options.ts'

/** Adds headers to those of a publish. */
export type Inject = (headers: Record<string, unknown>) => void

export interface PublishHeaders {
  readonly values: Readonly<Record<string, unknown>>
  /** Whether nsqd itself acts on some of them, so that the message cannot be sent without them. */
  readonly isNeeded: boolean
}

/**
 * Collects the headers of a publish, apart from its trace context. Returns undefined if it has
 * none, so that any nsqd accepts it.
 *
 * @param wantsReceipt whether nsqd should respond with the message id.
 * @param isBatch whether they apply to several messages. MPUB has no delay, so a delayed batch
 *   needs headers.
 * @throws {ArgumentError} `ERR_HEADERS`.
 */
export function headersOf(
  options: PlainOptions | undefined,
  inject: Inject | undefined,
  wantsReceipt: boolean,
  isBatch: boolean,
): PublishHeaders | undefined {
  const { key, id, ttlMs, delayMs } = options ?? {}
  const values: Record<string, unknown> = { ...options?.headers }
  // A library's own id stands for the one publish that it was made for. With the headers of a
  // received message, it would make all but the first of the messages that follow from it duplicates.
  if (isOwnId(values['##id'])) delete values['##id']
  inject?.(values)
  if (key !== undefined) values['##key'] = key
  if (id !== undefined) values['##id'] = id
  if (options?.skipIfTaken === true) values[SKIP_HEADER] = 'true'
  if (ttlMs !== undefined) values['##ttl'] = String(ttlMs)
  if (wantsReceipt) values['##trace_id'] = '1'
  const isDelayedBatch = isBatch && delayMs !== undefined && delayMs !== 0
  if (Object.keys(values).length === 0 && !isDelayedBatch) return undefined
  if (isBatch && values['##id'] !== undefined) {
    throw new ArgumentError('ERR_HEADERS', 'an id is for a single message, not for a batch')
  }
  const isNeeded =
    isDelayedBatch || wantsReceipt || [key, id, ttlMs].some((given) => given !== undefined)
  return { values, isNeeded }
}

function isOwnId(id: unknown): boolean {
  return typeof id === 'string' && isFallbackId(Buffer.from(id), 0, id.length)
}

/** @throws {ArgumentError} `ERR_HEADERS`. */
export function headerBytes(values: PublishHeaders['values'], delayMs: number | undefined): Buffer {
  const all = delayMs === undefined ? values : { ...values, '##defer': String(delayMs) }
  const json = Buffer.from(encodeHeaders(all))
  try {
    checkHeaders(json, 0, json.length)
  } catch (error) {
    if (error instanceof HeaderError) throw new ArgumentError('ERR_HEADERS', error.message)
    throw error
  }
  return json
}

/**
 * Baggage, in the formats of W3C, Jaeger and OpenTracing. It is the only part of a trace context
 * that can be large.
 */
const BAGGAGE = /^(?:baggage$|uberctx-|ot-baggage-)/i

/**
 * The forms of a publish's trace context to try: all that has a valid header name, then that
 * without baggage.
 */
export function traceContexts(
  options: (PlainOptions & { readonly [TRACE_HEADERS]?: object }) | undefined,
): Record<string, unknown>[] {
  const all = Object.entries(options?.[TRACE_HEADERS] ?? {}).filter(
    ([name, value]) => /^[\w-]+$/.test(name) && typeof value === 'string',
  )
  const short = all.filter(([name]) => !BAGGAGE.test(name))
  const forms = short.length < all.length ? [all, short] : [all]
  return forms.filter((form) => form.length > 0).map((form) => Object.fromEntries(form))
}
