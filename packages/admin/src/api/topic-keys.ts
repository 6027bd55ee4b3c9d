// What topics do with keys and ids, for publishers that must keep an order that nsqd reads from the body.

import { fieldsOf, isBeyondOnePointer, withoutByteOrderMark } from '@tsq/protocol'

import type { Admin } from './admin.ts'
import { AdminError } from './error.ts'
import type { EffectiveSettings } from './types.ts'

/** How long a publisher waits for a topic's settings. It then goes on without them. */
const WAIT_MS = 2_000
/** Older settings are still used while they are read again. */
const FRESH_MS = 10_000
const MAX_TOPICS = 1_000
const POINTER = 'json:'

export interface KeyRules {
  /** Whether the topic or a channel orders by the header `##key`, or shares out by it. */
  readonly usesKey: boolean
  /** The different values of `order_by` that name fields of a message. */
  readonly orderPointers: readonly string[]
  readonly dedupeBy: string
}

/** Has neither field if the topic does not exist. */
export interface KeyReading {
  readonly rules?: KeyRules
  readonly error?: Error
}

interface Entry {
  /** What callers get. It is replaced only once it has resolved, so that they keep their order. */
  reading: Promise<KeyReading>
  last: KeyReading | undefined
  /** Infinity during a request. */
  staleAtMs: number
}

export class TopicKeys {
  readonly #admin: () => Pick<Admin, 'topicSettings'>
  readonly #entries = new Map<string, Entry>()

  constructor(admin: () => Pick<Admin, 'topicSettings'>) {
    this.#admin = admin
  }

  /** Never rejects. Only a topic's first callers wait, and callers resume in the order of their calls. */
  read(topic: string): Promise<KeyReading> {
    const entry = this.#entries.get(topic) ?? this.#add(topic)
    if (performance.now() >= entry.staleAtMs) void this.#refresh(topic, entry)
    return entry.reading
  }

  /** For a topic that a publish has just created. It may have settings from nsqd's configuration file. */
  readCreated(topic: string): Promise<KeyReading> {
    const last = this.#entries.get(topic)?.last
    if (last !== undefined && (last.rules ?? last.error) === undefined) this.#entries.delete(topic)
    return this.read(topic)
  }

  #add(topic: string): Entry {
    const entries = this.#entries
    if (entries.size >= MAX_TOPICS) entries.delete(entries.keys().next().value!)
    let resolve!: (reading: KeyReading) => void
    const first = new Promise<KeyReading>((settle) => (resolve = settle))
    const entry: Entry = { reading: first, last: undefined, staleAtMs: Infinity }
    const timer = setTimeout(() => resolve({ error: new Error('nsqd has not responded') }), WAIT_MS)
    const onRead = (reading: KeyReading): void => {
      clearTimeout(timer)
      resolve(reading)
      update(entry, reading)
    }
    void this.#request(topic).then(onRead)
    entries.set(topic, entry)
    return entry
  }

  /** A failed request leaves the known settings in use. */
  async #refresh(topic: string, entry: Entry): Promise<void> {
    entry.staleAtMs = Infinity
    const fresh = await this.#request(topic)
    update(entry, fresh.error && entry.last?.rules ? entry.last : fresh)
  }

  async #request(topic: string): Promise<KeyReading> {
    try {
      return { rules: rulesOf((await this.#admin().topicSettings(topic)).nodes) }
    } catch (error) {
      const isMissing = error instanceof AdminError && error.code === 'TOPIC_NOT_FOUND'
      return isMissing ? {} : { error: error as Error }
    }
  }
}

function update(entry: Entry, reading: KeyReading): void {
  entry.reading = Promise.resolve(reading)
  entry.last = reading
  entry.staleAtMs = performance.now() + FRESH_MS
}

function rulesOf(nodes: readonly EffectiveSettings[]): KeyRules {
  if (nodes.length === 0) throw new Error('no nsqd has responded')
  const scopes = nodes.flatMap(({ settings, channels }) => [settings, ...Object.values(channels)])
  const orders = new Set(scopes.map((scope) => scope['order_by'] || 'off'))
  orders.delete('off')
  return {
    usesKey: orders.size > 0 || scopes.some((scope) => scope['fair_by'] === 'key'),
    orderPointers: [...orders].filter((source) => fieldsOf(source).length > 0),
    dedupeBy: nodes[0]!.settings['dedupe_by'] || 'off',
  }
}

/**
 * The key or id that a setting such as `json:/customer` reads from a body, as the text of the option
 * `key` or `id` that means the same. Undefined if the body has none, or if the setting names a header or several fields. Integers above 2^53 are rounded.
 */
export function valueInBody(source: string, body: string | Uint8Array): string | undefined {
  if (!source.startsWith(POINTER) || isBeyondOnePointer(source)) return undefined
  let value: unknown
  try {
    value = JSON.parse(
      withoutByteOrderMark(typeof body === 'string' ? body : Buffer.from(body).toString()),
    )
  } catch {
    return undefined
  }
  for (const token of source.slice(POINTER.length).split('/').slice(1)) {
    const name = token.replaceAll('~1', '/').replaceAll('~0', '~')
    value =
      typeof value === 'object' ? (value as Record<string, unknown> | null)?.[name] : undefined
  }
  if (typeof value === 'number') return String(value)
  return typeof value === 'string' && value !== '' ? value : undefined
}
