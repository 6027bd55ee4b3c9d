// OpenTelemetry spans by the semantic conventions for messaging. Only this module loads
// `@opentelemetry/api`.

import {
  type Attributes,
  context,
  type Context,
  diag,
  INVALID_SPAN_CONTEXT,
  isSpanContextValid,
  type Link,
  propagation,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  type SpanOptions,
  SpanStatusCode,
  type TextMapGetter,
  trace,
  type Tracer,
  type TracerProvider,
} from '@opentelemetry/api'
import { asError, VERSION } from '@tsq/protocol'

import { expecting, RULES, checkCall } from '@tsq/protocol/calls'
import { invalidArgument } from '../api/constructors.ts'
import { NsqError } from '../errors.ts'
import { flag, custom, resolveOptions } from '../options.ts'
import { isThenable } from '../thenable.ts'
import type { TracedDelivery, TracedMessage, TracedPublish, Tracing } from './hooks.ts'

/** @category Tracing */
export interface TracingOptions {
  /**
   * Make a handler's span a child of its message's `send` span. By default it starts a new trace
   * that links to it. The span of a batch always uses links.
   */
  readonly parent?: boolean | undefined
  /** The provider of the tracer; the global one by default. */
  readonly tracerProvider?: TracerProvider | undefined
}

const OPTIONS = {
  parent: flag({ default: false }),
  tracerProvider: custom<TracerProvider | undefined>({
    default: undefined,
    is: (given) => typeof (given as Partial<TracerProvider> | null)?.getTracer === 'function',
    kind: 'a TracerProvider',
  }),
}

/**
 * Creates the value of the option `tracing` of producers and consumers. The trace context travels
 * in message headers, in the format of the global propagator.
 *
 * @throws {OptionError} for an invalid option.
 * @category Tracing
 */
export function tracing(options: TracingOptions = {}): Tracing {
  const parameters = [expecting('options', RULES.object, { isOptional: true })]
  checkCall({ name: 'tracing', parameters }, arguments, invalidArgument)
  const { parent, tracerProvider = trace.getTracerProvider() } = resolveOptions(
    OPTIONS,
    options ?? {},
  )
  const tracer = tracerProvider.getTracer('@tsq/client', VERSION)
  return {
    kind: 'tsq tracing',
    send: (publish, send) => traceSend(tracer, publish, send),
    process: (delivery, handle) => traceProcess(tracer, parent, delivery, handle),
  }
}

/**
 * Runs code of the application's propagator, sampler or span processor. Its failure must not fail a
 * publish or a handler.
 */
function safely<R>(call: () => R): R | undefined {
  try {
    return call()
  } catch (error) {
    diag.error('@tsq/client: tracing failed', error)
    return undefined
  }
}

function startSpan(tracer: Tracer, name: string, options: SpanOptions, parent: Context): Span {
  return (
    safely(() => tracer.startSpan(name, options, parent)) ??
    trace.wrapSpanContext(INVALID_SPAN_CONTEXT)
  )
}

function traceSend<R>(
  tracer: Tracer,
  { topic, address, batchSize }: TracedPublish,
  send: (headers: Record<string, string>) => Promise<R>,
): Promise<R> {
  const attributes = attributesOf('send', topic, address, batchSize)
  const options = { kind: SpanKind.PRODUCER, attributes }
  const span = startSpan(tracer, `send ${topic}`, options, context.active())
  const headers: Record<string, string> = {}
  safely(() => propagation.inject(trace.setSpan(context.active(), span), headers))
  const onStored = (id: R): R => {
    if (typeof id === 'string') span.setAttribute('messaging.message.id', id)
    safely(() => span.end())
    return id
  }
  return send(headers).then(onStored, (error: unknown) => endFailed(span, error))
}

function traceProcess(
  tracer: Tracer,
  isChild: boolean,
  { topic, channel, messages, isBatch }: TracedDelivery,
  handle: () => unknown,
): unknown {
  const first = messages[0]!
  const address = messages.every((one) => one.address === first.address) ? first.address : undefined
  const attributes = attributesOf('process', topic, address, isBatch ? messages.length : undefined)
  attributes['messaging.consumer.group.name'] = channel
  if (!isBatch) attributes['messaging.message.id'] = first.id
  // The span that was active when the consumer started is no parent: its trace would never end.
  const ambient = trace.deleteSpan(context.active())
  const sent = messages.map((message) => extract(isBatch ? ROOT_CONTEXT : ambient, message))
  const links = messages.flatMap((message, i) => linksTo(sent[i]!, message))
  let parent = isBatch ? ambient : sent[0]!
  if (!isChild) parent = trace.deleteSpan(parent)
  const options = { kind: SpanKind.CONSUMER, attributes, links }
  const span = startSpan(tracer, `process ${topic}`, options, parent)
  const onHandled = (): void => endHandled(span, messages)
  const onFailed = (error: unknown): never => endFailed(span, error)
  let result: unknown
  try {
    result = context.with(trace.setSpan(parent, span), handle)
  } catch (error) {
    onFailed(error)
  }
  return isThenable(result) ? Promise.resolve(result).then(onHandled, onFailed) : onHandled()
}

/** Headers may hold any JSON, and propagators expect strings. */
const STRINGS: TextMapGetter<TracedMessage['headers']> = {
  keys: (headers) => Object.keys(headers),
  get: (headers, name) => (typeof headers[name] === 'string' ? headers[name] : undefined),
}

function extract(base: Context, message: TracedMessage): Context {
  return safely(() => propagation.extract(base, message.headers, STRINGS)) ?? base
}

function linksTo(sent: Context, { id }: TracedMessage): Link[] {
  const found = trace.getSpanContext(sent)
  if (found === undefined || !isSpanContextValid(found)) return []
  return [{ context: found, attributes: { 'messaging.message.id': id } }]
}

function attributesOf(
  operation: 'send' | 'process',
  topic: string,
  address: string | undefined,
  batchSize: number | undefined,
): Attributes {
  const attributes: Attributes = {
    'messaging.system': 'nsq',
    'messaging.operation.name': operation,
    'messaging.operation.type': operation,
    'messaging.destination.name': topic,
  }
  if (batchSize !== undefined) attributes['messaging.batch.message_count'] = batchSize
  if (address === undefined) return attributes
  const [, host = address, port] = /^\[?([^/]*?)\]?:(\d+)$/.exec(address) ?? []
  attributes['server.address'] = host
  if (port !== undefined) attributes['server.port'] = Number(port)
  return attributes
}

function endHandled(span: Span, messages: readonly TracedMessage[]): void {
  const message = messages.find((one) => one.deadLetterReason !== undefined)?.deadLetterReason
  if (message !== undefined) {
    span.setAttribute('error.type', 'dead_letter')
    span.setStatus({ code: SpanStatusCode.ERROR, message })
  }
  safely(() => span.end())
}

/** Throws the error again. */
function endFailed(span: Span, thrown: unknown): never {
  const error = asError(thrown)
  span.setAttribute('error.type', error instanceof NsqError ? error.code : error.name)
  safely(() => span.recordException(error))
  span.setStatus({ code: SpanStatusCode.ERROR, message: error.message })
  safely(() => span.end())
  throw thrown
}
