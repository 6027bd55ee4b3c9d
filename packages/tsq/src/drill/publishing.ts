import { setTimeout as sleep } from 'node:timers/promises'

import { Producer } from '@tsq/client'

/** Each key has one publish waiting for its OK. */
const KEYS_PER_NODE = 500
const MIN_MESSAGES_PER_KEY = 20
const RETRY_MS = 20
/** After this long without any OK, more than one node must be down. */
const GIVE_UP_MS = 60_000

/** The settings that order and deduplicate the messages of {@link publishAll}. */
export const KEYED_SETTINGS = { order_by: 'json:/key', dedupe_by: 'json:/id' } as const

interface Publishing {
  readonly topic: string
  /** `host:port` of each node. */
  readonly nodes: readonly string[]
  readonly messages: number
  /** Message `n` has the key `n % keys`, and waits for the OK of the key's previous message. */
  readonly keys: number
  readonly signal: AbortSignal
  /** Called when the node with this index has acknowledged a message. */
  readonly onAcked: (number: number, node: number) => void
}

/**
 * Publishes numbered messages to all nodes in turn. A failed publish is retried on the next node, as an application
 * would.
 *
 * @throws if no node acknowledges anything within the timeout.
 */
export async function publishAll(publishing: Publishing): Promise<void> {
  const { topic, nodes, messages, keys, signal, onAcked } = publishing
  const producers = nodes.map((nsqd) => {
    const producer = new Producer({ nsqd, offlineQueue: false, keepConnected: true })
    // Failures are reported by the publish itself.
    producer.on('error', () => {})
    return producer
  })
  let ackedMs = performance.now()
  const publish = async (number: number): Promise<void> => {
    const key = number % keys
    const body = JSON.stringify({ id: number, key })
    const first = (key + Math.floor(number / keys)) % nodes.length
    for (let node = first; ; node = (node + 1) % nodes.length) {
      try {
        await producers[node]!.publish(topic, body)
      } catch (error) {
        if (performance.now() - ackedMs > GIVE_UP_MS) throw error
        await sleep(RETRY_MS)
        continue
      }
      ackedMs = performance.now()
      onAcked(number, node)
      return
    }
  }
  const publishKey = async (key: number): Promise<void> => {
    for (let number = key; number < messages; number += keys) {
      signal.throwIfAborted()
      await publish(number)
    }
  }
  try {
    await Promise.all(producers.map((producer) => producer.connect()))
    await Promise.all(Array.from({ length: keys }, (_, key) => publishKey(key)))
  } finally {
    await Promise.all(producers.map((producer) => producer.close()))
  }
}

/** The number of a message made by {@link publishAll}. */
export function numberIn(body: string): number {
  return (JSON.parse(body) as { readonly id: number }).id
}

/** Enough keys to keep the nodes busy, but few enough that each has a sequence to check. */
export function keyCount(messages: number, nodes: number): number {
  return Math.min(KEYS_PER_NODE * nodes, Math.ceil(messages / MIN_MESSAGES_PER_KEY))
}
