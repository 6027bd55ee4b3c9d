// Node's side of features.test.ts: program <feature> <url or file> <topic>

import { setTimeout as sleep } from 'node:timers/promises'

import { propagation, trace } from '@opentelemetry/api'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { TracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace'
import { until } from '@tsq/testing'
import { EventBus, openBroker, Outbox, Queue } from 'tsq'
import { tracing } from 'tsq/otel'

import { PATIENT } from '../driver.ts'

const [feature, connection, topic] = process.argv.slice(2) as [string, string, string]
const say = (value: unknown): void => console.log(`= ${JSON.stringify(value)}`)
const reach = (condition: () => boolean) => until('the condition', condition, PATIENT)
const numberOf = (message: { json(): unknown }): number => (message.json() as { n: number }).n

const query = (text: string, values?: unknown[]) => {
  say({ text, values })
  return Promise.resolve({ rows: [] })
}

function recordSpans(): InMemorySpanExporter {
  const exporter = new InMemorySpanExporter()
  const spanProcessors = [new SimpleSpanProcessor({ exporter })]
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors }))
  propagation.setGlobalPropagator(new W3CTraceContextPropagator())
  return exporter
}

const FEATURES: Record<string, () => Promise<unknown>> = {
  async publish() {
    await using bus = new EventBus({ connection })
    const publish = (n: number, source = 'a') => bus.publish(topic, { n }, { headers: { source } })
    await Promise.all(Array.from({ length: 200 }, (_, n) => publish(n)))
    await publish(0)
    await publish(0, 'b')
    say(null)
  },

  async transaction() {
    const options = { id: 'e1', key: 'k', headers: { source: 'shop' } }
    const exporter = recordSpans()
    await new Outbox({ tracing: tracing() }).publish({ query }, topic, '{"n":1}', options)
    const [span] = exporter.getFinishedSpans()
    say({ name: span?.name, id: span?.spanContext().spanId })
  },

  batches() {
    const bus = new EventBus({ connection })
    bus.consumeBatch(
      topic,
      'c',
      (messages) => {
        if (messages.map(numberOf).includes(4)) throw new Error('four')
        for (const message of messages) {
          if (numberOf(message) === 7) message.deadLetter('seven')
          else say({ n: numberOf(message), size: messages.length })
        }
      },
      { size: 10, waitMs: 200 },
    )
    return bus.ready()
  },

  async control() {
    const bus = new EventBus({ connection })
    let count = 0
    const consumer = bus.consume(
      topic,
      'c',
      async ({ topic: name, channel, publishedAt }) => {
        if (++count === 1) say({ topic: name, channel, ms: publishedAt.getTime() })
        else await reach(() => count === 4)
      },
      { from: 'beginning' },
    )
    await reach(() => count === 1 && consumer.isConnected)
    consumer.pause()
    for (const n of [1, 2, 3]) await bus.publish(topic, { n })
    await sleep(300)
    say(count)
    consumer.concurrency = 3
    consumer.resume()
    await reach(() => count === 4)
    consumer.pause()
    say(count - 1)
    await reach(() => !consumer.isConnected)
    say('disconnected')
  },

  async tracing() {
    const exporter = recordSpans()
    const bus = new EventBus({ connection, tracing: tracing() })
    const queue = new Queue(`${topic}-jobs`, { connection, tracing: tracing() })
    for (const name of [topic, `${topic}-batch`, `${topic}-batch`]) await bus.publish(name, 1)
    await queue.add(1)
    bus.consume(topic, 'c', (message) => message.deadLetter('no'))
    bus.consumeBatch(`${topic}-batch`, 'c', () => {}, { size: 2, waitMs: 20_000 })
    queue.work(() => {})
    await reach(() => exporter.getFinishedSpans().length === 7)
    const spans = exporter.getFinishedSpans()
    const names = new Map(spans.map((span) => [span.spanContext().spanId, span.name]))
    for (const { name, attributes, links } of spans)
      say({ name, attributes, links: links.map(({ context }) => names.get(context.spanId)) })
  },

  async double() {
    await using broker = await openBroker({ inMemory: true, topology: connection })
    await using bus = new EventBus({ connection: broker })
    const seen: number[] = []
    for (const n of [0, 1, 2, 3]) await bus.publish(topic, { n })
    bus.consume(topic, 'c', (message) => void seen.push(numberOf(message)))
    await reach(() => seen.includes(3))
    say(seen)
  },
}

await FEATURES[feature]!()
