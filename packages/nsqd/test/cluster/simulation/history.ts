// What the clients saw, checked against the guarantees of a partitioned topic.

import { Handlers } from './handlers.ts'

export interface Message {
  readonly number: number
  readonly key: string
  /** Whether it has a deduplication id. Only then does its producer retry it. */
  readonly hasId: boolean
  /** Its consumers on the first channel always requeue it, so it must become a dead letter. */
  readonly isPoison: boolean
  readonly body: string
  readonly sentAt: number
  ackedAt: number
  /** The message id under which it was delivered. */
  id: string | undefined
}

interface ChannelHistory {
  /** Messages sent after this are pending to the channel. */
  readonly createdAt: number
  readonly settled: Set<Message>
  readonly delivered: Set<Message>
  /** By key, the message that was delivered last. */
  readonly last: Map<string, Message>
}

export class History {
  readonly violations: string[] = []
  readonly messages: Message[] = []
  readonly handlers = new Handlers((text) => this.violations.push(text))
  /** The nodes that have refused a publish, until that has been checked. */
  readonly refusers = new Set<object>()
  /** By channel. */
  readonly deliveries = new Map<string, number>()
  readonly #byKey = new Map<string, Message[]>()
  readonly #byId = new Map<string, Message>()
  readonly #channels = new Map<string, ChannelHistory>()
  /** The ids of each message's dead letters. */
  readonly #letters = new Map<Message, Set<string>>()
  /** Orders the clients' events. */
  #tick = 0

  send(key: string, hasId: boolean, isPoison: boolean, padding: number): Message {
    const number = this.messages.length
    const id = hasId ? { id: number } : {}
    const body = JSON.stringify({ number, key, ...id, padding: 'x'.repeat(padding) })
    const sentAt = ++this.#tick
    const message = { number, key, hasId, isPoison, body, sentAt, ackedAt: Infinity, id: undefined }
    this.messages.push(message)
    this.#byKey.set(key, [...(this.#byKey.get(key) ?? []), message])
    return message
  }

  acked(message: Message): void {
    message.ackedAt = ++this.#tick
  }

  /** A SUB was answered. Messages may have arrived before. */
  subscribed(channel: string): void {
    const known = this.#channel(channel)
    this.#channels.set(channel, { ...known, createdAt: Math.min(known.createdAt, ++this.#tick) })
  }

  #channel(name: string): ChannelHistory {
    const empty = { settled: new Set<Message>(), delivered: new Set<Message>(), last: new Map() }
    if (!this.#channels.has(name)) this.#channels.set(name, { ...empty, createdAt: Infinity })
    return this.#channels.get(name)!
  }

  #messageOf(body: string): Message {
    const message = this.messages[JSON.parse(body).number]!
    if (message.body !== body) this.violations.push(`altered: ${message.number}`)
    return message
  }

  delivered(name: string, id: string, body: string): Message {
    const message = this.#messageOf(body)
    const channel = this.#channel(name)
    const what = `${message.number} (${message.key}) on ${name}`
    if ((message.id ??= id) !== id) this.violations.push(`stored twice: ${what}`)
    if ((this.#byId.get(id) ?? message) !== message) this.violations.push(`id reused: ${what}`)
    this.#byId.set(id, message)
    // A producer that retries keeps the order of everything it sends, also of pipelined messages.
    const before = this.#byKey
      .get(message.key)!
      .filter((one) => one.sentAt < message.sentAt && one.sentAt > channel.createdAt)
      .filter((one) => one.ackedAt < message.sentAt || (one.hasId && message.hasId))
    const overtaken = before.find((one) => !channel.settled.has(one))
    if (overtaken !== undefined && !channel.delivered.has(message)) {
      this.violations.push(`out of order: ${what} before ${overtaken.number}`)
    }
    const last = channel.last.get(message.key)
    const isSkipped = (one: Message) => !one.isPoison && last!.ackedAt < one.sentAt
    if (last !== undefined && before.some(isSkipped)) {
      this.violations.push(`replayed with a gap: ${what} after ${last.number}`)
    }
    this.deliveries.set(name, (this.deliveries.get(name) ?? 0) + 1)
    channel.delivered.add(message)
    channel.last.set(message.key, message)
    return message
  }

  /** The consumer has sent its last response. */
  settled(channel: string, message: Message): void {
    this.#channel(channel).settled.add(message)
  }

  /** Those of the messages that are pending to a channel, and that no consumer has settled. */
  unsettled(name: string, messages: readonly Message[]): Message[] {
    const { createdAt, settled } = this.#channel(name)
    return messages.filter((one) => one.sentAt > createdAt && !settled.has(one))
  }

  deadLetter(id: string, body: string): void {
    const message = this.#messageOf(body)
    const letters = this.#letters.get(message) ?? new Set()
    this.#letters.set(message, letters.add(id))
    if (letters.size > 1) this.violations.push(`two dead letters: ${message.number}`)
  }

  /** What has yet to arrive. @param deadChannel where poison messages die. */
  missing(deadChannel: string): string[] {
    const acked = this.messages.filter(({ ackedAt }) => ackedAt < Infinity)
    return [...this.#channels].flatMap(([name, { createdAt, settled }]) =>
      acked
        .filter((one) => one.sentAt > createdAt)
        .filter((one) => !(one.isPoison && name === deadChannel ? this.#letters : settled).has(one))
        .map(({ number }) => `${number} on ${name}`),
    )
  }
}
