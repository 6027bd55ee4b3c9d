// Keeps the order of rows without a `key`, for a topic that reads its key from the body.
// See docs/dev/jobs.md#the-outbox.

import { isBeyondOnePointer } from '@tsq/protocol'
import { valueInBody } from '@tsq/admin/api'

import type { Row } from '../sql/table.ts'

/** The client's private option, in its `publish-options.ts`. */
export const ROUTING_KEY = Symbol.for('tsq.routingKey')
/** An integer that `JSON.parse` may round. */
const LONG_INTEGER = /^-?[1-9]\d{15,}$/

/** What the relay can find out about a topic. */
export interface TopicFacts {
  /** Its values of `order_by` that name fields of a message. Empty if they cannot be read. Never rejects. */
  orderPointersOf(topic: string): Promise<readonly string[]>
  /** False until a publish has been acknowledged. */
  isPartitioned(topic: string): boolean
}

export class RowOrder {
  readonly #facts: TopicFacts | undefined
  /** The key in the body of each row without a `key`, where it is known. */
  readonly #bodyKeys = new Map<Row, string>()
  /** The topics that are known to be ordered by one field of the body. */
  readonly #keyedTopics = new Set<string>()
  readonly #firstPublishes = new Map<string, Promise<unknown>>()

  constructor(facts: TopicFacts | undefined) {
    this.#facts = facts
  }

  /** Reads the keys in the bodies of a batch. */
  async prepare(rows: readonly Row[]): Promise<void> {
    const keyless = rows.filter(({ key }) => key === null)
    const read = async (topic: string): Promise<void> => {
      const [pointer, ...others] = (await this.#facts?.orderPointersOf(topic)) ?? []
      if (pointer === undefined || others.length > 0 || isBeyondOnePointer(pointer)) return
      this.#keyedTopics.add(topic)
      for (const row of keyless) {
        const key = row.topic === topic && valueInBody(pointer, row.body ?? row.bytes ?? '')
        if (key) this.#bodyKeys.set(row, key)
      }
    }
    await Promise.all(Array.from(new Set(keyless.map(({ topic }) => topic)), read))
  }

  /** Rows of a topic with the same result must be published one after the other. */
  readonly keyOf = (row: Row): string | null => {
    const { key, topic } = row
    if (key === null) return this.#bodyKeys.get(row) ?? null
    return this.#keyedTopics.has(topic) && LONG_INTEGER.test(key) ? String(Number(key)) : key
  }

  /**
   * Publishes a row through the node that keeps its order.
   *
   * @param send gets what the pool should choose the node by, in place of the row's id.
   */
  publish<T>(row: Row, send: (routingKey: string | undefined) => Promise<T>): Promise<T> {
    const { topic } = row
    const facts = this.#facts
    if (facts === undefined || row.key !== null) return send(undefined)
    if (this.#keyedTopics.has(topic)) return send(this.#bodyKeys.get(row))
    // The topic may have an order that the relay cannot see. Any node serves a partitioned topic, and
    // one connection keeps the order of all rows. The first acknowledgement tells whether it is one.
    const routed = (): Promise<T> => send(facts.isPartitioned(topic) ? topic : undefined)
    const first = this.#firstPublishes.get(topic)
    if (first !== undefined) return first.then(routed, routed)
    if (facts.isPartitioned(topic)) return routed()
    const sent = routed()
    this.#firstPublishes.set(topic, sent)
    return sent
  }
}
