import assert from 'node:assert/strict'
import { beforeEach, test } from 'node:test'

import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import {
  CompositePropagator,
  W3CBaggagePropagator,
  W3CTraceContextPropagator,
} from '@opentelemetry/core'
import {
  TracerProvider,
  InMemorySpanExporter,
  type ReadableSpan,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace'
import { until } from '@tsq/testing'

import { Producer } from '../../src/index.ts'
import { tracing } from '../../src/otel.ts'
import { startNsqd } from '../support/tsq.ts'
import { openFixture } from './fixture.ts'

const exporter = new InMemorySpanExporter()
const propagators = [new W3CTraceContextPropagator(), new W3CBaggagePropagator()]
trace.setGlobalTracerProvider(
  new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }),
)
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
propagation.setGlobalPropagator(new CompositePropagator({ propagators }))
const tracer = trace.getTracer('application')

beforeEach(() => exporter.reset())

async function spans(name: string, count = 1): Promise<ReadableSpan[]> {
  const found = () => exporter.getFinishedSpans().filter((span) => span.name === name)
  await until(`${count} of ${name}`, () => found().length >= count)
  return found()
}

function idOf(span: ReadableSpan | undefined): string {
  return span!.spanContext().spanId
}

for (const parent of [false, true]) {
  test(`a handler runs in a span that ${parent ? 'is a child of' : 'links to'} its publish`, async () => {
    await using fixture = await openFixture()
    await using producer = new Producer({ nsqd: fixture.broker, tracing: tracing() })
    const baggage = propagation.createBaggage({ tenant: { value: 't1' } })
    const request = tracer.startSpan('request')
    const inRequest = propagation.setBaggage(trace.setSpan(context.active(), request), baggage)
    const id = await context.with(inRequest, () => producer.publishForId('orders', 'one'))
    let tenant: string | undefined
    tracer.startActiveSpan('startup', () =>
      fixture.consumer({ tracing: tracing({ parent }) }).run(async () => {
        await new Promise(setImmediate)
        tenant = propagation.getActiveBaggage()?.getEntry('tenant')?.value
        tracer.startSpan('query').end()
      }),
    )
    const [[send], [process], [query]] = await Promise.all([
      spans('send orders'),
      spans('process orders'),
      spans('query'),
    ])
    assert.deepEqual([send!.kind, process!.kind], [SpanKind.PRODUCER, SpanKind.CONSUMER])
    assert.equal(send!.parentSpanContext?.spanId, request.spanContext().spanId)
    assert.equal(process!.parentSpanContext?.spanId, parent ? idOf(send) : undefined)
    assert.deepEqual(
      process!.links.map((link) => link.context.spanId),
      [idOf(send)],
    )
    assert.deepEqual([query!.parentSpanContext?.spanId, tenant], [idOf(process), 't1'])
    assert.deepEqual(process!.attributes, {
      'messaging.system': 'nsq',
      'messaging.operation.name': 'process',
      'messaging.operation.type': 'process',
      'messaging.destination.name': 'orders',
      'messaging.consumer.group.name': 'billing',
      'messaging.message.id': id,
      'server.address': fixture.broker.address,
    })
  })
}

test('a batch links to each traced message, and records its failure', async () => {
  await using fixture = await openFixture()
  await using producer = new Producer({ nsqd: fixture.broker, tracing: tracing() })
  await producer.publishManyJson('orders', [1, 2])
  await fixture.producer.publish('orders', '3', { headers: { traceparent: 7 } })
  const consumer = fixture.consumer({ tracing: tracing({ parent: true }) })
  consumer.runBatch(() => Promise.reject(new RangeError('down')), { size: 3 })
  const [[send], [process]] = await Promise.all([spans('send orders'), spans('process orders')])
  assert.deepEqual(
    process!.links.map((link) => link.context.spanId),
    [idOf(send), idOf(send)],
  )
  assert.deepEqual(
    [send, process].map((span) => span!.attributes['messaging.batch.message_count']),
    [2, 3],
  )
  assert.deepEqual(process!.status, { code: SpanStatusCode.ERROR, message: 'down' })
  assert.equal(process!.attributes['error.type'], 'RangeError')
  await until('all are requeued', () => consumer.stats.messagesRequeued === 3)
})

test('in a loop the span lasts until the response', async () => {
  await using fixture = await openFixture()
  await fixture.producer.publish('orders', 'one')
  for await (const message of fixture.consumer({ tracing: tracing() })) {
    await new Promise(setImmediate)
    assert.equal(exporter.getFinishedSpans().length, 0)
    message.deadLetter('unknown')
    break
  }
  const [process] = await spans('process orders')
  assert.deepEqual(
    [process!.attributes['error.type'], process!.status.message],
    ['dead_letter', 'unknown'],
  )
})

test('a failed publish has its error code and its server', async (t) => {
  const nsqd = await startNsqd(t)
  await using producer = new Producer({ nsqd: nsqd.tcpAddress, tracing: tracing() })
  await assert.rejects(producer.publish('orders', ''), { code: 'ERR_BODY_EMPTY' })
  const { attributes } = (await spans('send orders'))[0]!
  assert.equal(attributes['error.type'], 'ERR_BODY_EMPTY')
  assert.equal([attributes['server.address'], attributes['server.port']].join(':'), nsqd.tcpAddress)
})

test('a trace context that does not fit is left out, baggage first', async () => {
  await using fixture = await openFixture({ maxMsgSize: 1_000 })
  const baggage = propagation.createBaggage({ note: { value: 'n'.repeat(500) } })
  const withBaggage = propagation.setBaggage(context.active(), baggage)
  const traced = { nsqd: fixture.broker, tracing: tracing() }
  await using knowing = new Producer({
    ...traced,
    maxMessageBytes: 1_000,
    maxBodyBytes: 1_000,
    batchMaxBytes: 1_000,
  })
  await using unaware = new Producer(traced)
  await context.with(withBaggage, async () => {
    for (const bytes of [10, 600, 1_000]) await knowing.publish('orders', 'x'.repeat(bytes))
    await knowing.publishMany('orders', ['x'.repeat(490), 'x'.repeat(490)])
    await unaware.publish('orders', 'x'.repeat(1_000))
    await unaware.publishMany('orders', ['x'.repeat(950)], { key: 'k' })
  })
  const names: string[] = []
  fixture.consumer({ headers: true }).run(({ headers }) => names.push(Object.keys(headers).join()))
  await until('all messages', () => names.length === 7)
  assert.deepEqual(names, ['traceparent,baggage', 'traceparent', '', '', '', '', '##key'])
})

function broken(): never {
  throw new Error('broken')
}

test('no propagator or span processor can fail a publish or a handler', async (t) => {
  t.mock.method(propagation, 'inject', (_: unknown, headers: Record<string, unknown>) => {
    Object.assign(headers, { 'uberctx-user.id': '7', '##ttl': 'x', count: 1n, kept: 'yes' })
    broken()
  })
  t.mock.method(propagation, 'extract', broken)
  await using fixture = await openFixture()
  for (const hook of ['onStart', 'onEnd']) {
    const processor = Object.assign(new SimpleSpanProcessor({ exporter }), { [hook]: broken })
    const tracerProvider = new TracerProvider({ spanProcessors: [processor] })
    const options = { tracing: tracing({ tracerProvider }) }
    await using producer = new Producer({ nsqd: fixture.broker, ...options })
    await producer.publish('orders', 'x')
    await using consumer = fixture.consumer(options)
    let headers: unknown
    consumer.run((message) => (headers = message.headers))
    await until('it is finished', () => consumer.stats.messagesFinished === 1)
    assert.deepEqual(headers, { kept: 'yes' })
  }
})
