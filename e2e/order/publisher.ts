import { encodeMpub, encodePub, type TopicName } from '@tsq/protocol'
import type { Numbered, Random } from '@tsq/testing'

import { Connection } from '../crash/connection.ts'

const TICK_MS = 4
/** Maximum number of unacknowledged commands. */
const WINDOW = 16
const LARGEST_BATCH = 20
const MAX_KEYS = 1_000
const REPEAT_CHANCE = 0.2
/** How far back a repeated command may be. */
const RECENT_COMMANDS = 200

interface PublisherOptions {
  readonly count: number
  /** Of all publishers together. */
  readonly keys: number
  /** Whether they send acknowledged commands again, for a topic with deduplication. */
  readonly repeats?: boolean
}

/** The `id` in a message's body. */
export function idOf({ key, n }: Numbered): number {
  return n * MAX_KEYS + key
}

/** Publishers that share out the keys. */
export function publishersOf(
  topic: TopicName,
  random: Random,
  { count, keys, repeats = false }: PublisherOptions,
): Publisher[] {
  return Array.from({ length: count }, (_, i) => {
    const own = Array.from({ length: keys / count }, (__, j) => j * count + i)
    return new Publisher(topic, random, own, repeats)
  })
}

/** How many messages each key has. */
export function countsOf(publishers: readonly Publisher[]): Map<number, number> {
  return new Map(publishers.flatMap((publisher) => [...publisher.counts]))
}

/** Publishes the messages of its own keys in order. Unacknowledged ones are retried in the same order. */
export class Publisher {
  failure: Error | undefined
  readonly #topic: TopicName
  readonly #random: Random
  readonly #keys: readonly number[]
  readonly #repeats: boolean
  /** How many messages each key has. */
  readonly counts = new Map<number, number>()
  /** Unacknowledged commands, oldest first. */
  #open: (readonly Numbered[])[] = []
  /** The last acknowledged commands. */
  readonly #recent: (readonly Numbered[])[] = []

  constructor(topic: TopicName, random: Random, keys: readonly number[], repeats: boolean) {
    this.#topic = topic
    this.#random = random
    this.#keys = keys
    this.#repeats = repeats
  }

  /** Publishes until the connection is lost, or with `isLast` until everything is acknowledged. */
  async run(port: number, isLast = false): Promise<void> {
    let hasIdentified = false
    const connection = new Connection(
      port,
      {
        response: () => {
          if (hasIdentified) this.#recent.push(this.#open.shift()!)
          if (this.#recent.length > RECENT_COMMANDS) this.#recent.shift()
          hasIdentified = true
        },
        error: (text) => {
          this.failure ??= new Error(`a publisher received ${text}`)
        },
        message: () => {},
      },
      { client_id: 'publisher' },
    )
    for (const messages of this.#open) connection.send(this.#command(messages))
    const timer = setInterval(() => {
      if (isLast && this.#open.length === 0) connection.close()
      if (isLast || this.#open.length >= WINDOW) return
      const messages = this.#next()
      this.#open.push(messages)
      connection.send(this.#command(messages))
    }, TICK_MS)
    await connection.closed
    clearInterval(timer)
  }

  #next(): readonly Numbered[] {
    if (this.#repeats && this.#recent.length > 0 && this.#random.chance(REPEAT_CHANCE)) {
      return this.#random.pick(this.#recent)
    }
    return Array.from({ length: this.#random.between(1, LARGEST_BATCH) }, () => {
      const key = this.#random.pick(this.#keys)
      const n = (this.counts.get(key) ?? 0) + 1
      this.counts.set(key, n)
      return { key, n }
    })
  }

  #command(messages: readonly Numbered[]): Uint8Array {
    const bodies = messages.map((message) =>
      Buffer.from(JSON.stringify({ ...message, id: idOf(message) })),
    )
    return bodies.length > 1 ? encodeMpub(this.#topic, bodies) : encodePub(this.#topic, bodies[0]!)
  }
}
