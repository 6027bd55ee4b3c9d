// Publishes the events of a bus, through the node that keeps each key's order.

import { randomUUID } from 'node:crypto'

import { type KeyReading, type KeyRules, TopicKeys, valueInBody } from '@tsq/admin/api'
import { ArgumentError, type Body, type TypedTopic } from '@tsq/client'
import { dueHeaders, fallbackIdOf, isBeyondOnePointer, parseExactJson } from '@tsq/protocol'
import { jsonText, type PlainTimes } from '@tsq/protocol/calls'

import { delayMsOf, plainDelay } from '../arguments/delay.ts'
import { ROUTING_KEY } from '../connection/client-symbols.ts'
import { type Clients, type ConnectorEvents, QueueConnector } from '../connector.ts'
import { asEventError } from '../taken-ids.ts'
import { checkEventOptions, checkTopic, labelOf } from './arguments.ts'
import type { EventBusOptions, EventOptions } from './types.ts'

const MAX_WARNINGS = 1_000

export class EventPublisher {
  readonly connector: QueueConnector
  readonly #keys = new TopicKeys(() => this.#clients!.admin)
  /** The topics that have had their warning. */
  readonly #warned = new Set<string>()
  #clients: Clients | undefined
  /** Resolves once the servers are known. All calls share it, so that they keep their order. */
  #connecting: Promise<Clients> | undefined

  constructor(options: PlainTimes<EventBusOptions>, events: ConnectorEvents) {
    this.connector = new QueueConnector('', options, events, { declaration: undefined })
  }

  async publish(target: string | TypedTopic, value: unknown, given: EventOptions): Promise<void> {
    const topic = checkTopic(target)
    checkEventOptions(given)
    const [id, key] = [labelOf('id', given.id), labelOf('key', given.key)]
    const delay = plainDelay(given.delay)
    const delayMs = delay === undefined ? 0 : delayMsOf(delay, this.connector.nowMs)
    const due =
      delay instanceof Date ? dueHeaders(delay.getTime(), this.connector.nowMs) : undefined
    const headers = (given.headers ?? due) && { ...given.headers, ...due }
    const isTyped = typeof target !== 'string'
    const body = !isTyped && isBody(value) ? value : jsonText('the event', value, invalidBody)

    const { producers } = (this.#clients = await this.#connect())
    const reading = await this.#keys.read(topic)
    const options = {
      // The producer repeats a publish whose connection has failed, and nsqd must recognize that.
      id: id ?? (headers?.['##id'] === undefined ? fallbackIdOf(randomUUID()) : undefined),
      skipIfTaken: given.skipIfTaken,
      key,
      headers,
      delayMs: delayMs || undefined,
      [ROUTING_KEY]: key ?? routingKeyOf(reading.rules, { topic, id, body }),
    }
    const parsed = isTyped ? parseExactJson(body as string) : undefined
    await producers!
      .use((producer) =>
        isTyped
          ? producer.publishJson(target, parsed, options)
          : producer.publish(topic, body, options),
      )
      .catch((error: unknown) => Promise.reject(asEventError(error)))

    if (id !== undefined)
      this.#checkId(topic, reading.rules ? reading : await this.#keys.readCreated(topic))
  }

  #connect(): Promise<Clients> {
    if (this.#connecting === undefined) {
      this.#connecting = this.connector.ready()
      this.#connecting.catch(() => (this.#connecting = undefined))
    }
    return this.#connecting
  }

  /** The event is published all the same, because an operator's change must not stop a service. */
  #checkId(topic: string, { rules, error }: KeyReading): void {
    const text = rules
      ? whyIdIsIgnored(topic, rules)
      : `cannot check that topic ${topic} uses the option id: ${error?.message ?? 'it was not found'}`
    const name = `${topic} ${rules === undefined}`
    if (text === undefined || this.#warned.has(name) || this.#warned.size >= MAX_WARNINGS) return
    this.#warned.add(name)
    this.connector.warn(text)
  }
}

function whyIdIsIgnored(topic: string, { dedupeBy }: KeyRules): string | undefined {
  if (dedupeBy !== 'off' && dedupeBy !== 'body') return undefined
  return `the option id prevents no duplicate, because topic ${topic} has dedupe_by=${dedupeBy}; set dedupe_by = "id" in its topology file, or run "tsq topic set ${topic} dedupe_by=id"`
}

/**
 * What the pool chooses the node by, for an event without the option `key`. Undefined stands for its id.
 * Unless the event's key is known, all events of the topic take one connection, which keeps any order.
 */
function routingKeyOf(
  rules: KeyRules | undefined,
  { topic, id, body }: { topic: string; id: string | undefined; body: Body },
): string | undefined {
  if (rules === undefined || rules.orderPointers.length > 1) return topic
  const [pointer] = rules.orderPointers
  if (isBeyondOnePointer(pointer ?? (id === undefined ? rules.dedupeBy : 'id'))) return topic
  return (pointer && valueInBody(pointer, body)) ?? id ?? valueInBody(rules.dedupeBy, body)
}

function isBody(value: unknown): value is Body {
  return typeof value === 'string' || value instanceof Uint8Array
}

function invalidBody(text: string): Error {
  return new ArgumentError('ERR_BODY_TYPE', text)
}
