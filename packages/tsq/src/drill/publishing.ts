import { setTimeout as sleep } from 'node:timers/promises'

import { Producer } from '@tsq/client'

/** Each key has one publish waiting for its OK. */
const KEYS_PER_NODE = 500
const MIN_MESSAGES_PER_KEY = 20
const RETRY_MS = 20
/** After this long without a single OK it is not one node that is missing. */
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
  /** A node, named by its place, has answered OK. */
  readonly onAcked: (number: number, node: number) => void
}

/**
 * Publishes numbered messages over all nodes in turn. What a node does not acknowledge is published again at the next one, as
 * applications do it.
 *
 * @throws when no node acknowledges anything any more.
 */
export async function publishAll(publishing: Publishing): Promise<void> {
  const { topic, nodes, messages, keys, signal, onAcked } = publishing
  const producers = nodes.map((nsqd) => {
    const producer = new Producer({ nsqd, offlineQueue: false, keepConnected: true })
    // A publish that fails reports it by itself.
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
