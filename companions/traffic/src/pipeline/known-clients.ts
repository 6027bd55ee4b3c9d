// The names of clients that connected before the capture began, from nsqd's `/stats`.

import { getOnce } from '@tsq/daemon'

import type { KnownClient } from '../sniffer.ts'
import { addressOf } from '../tcp/address.ts'
import type { Connection } from '../tcp/stream.ts'

const EVERY_MS = 10_000
/** Request timeouts for an nsqd that the user named, and for a guessed local one. */
const NAMED_TIMEOUT_MS = 5_000
const GUESSED_TIMEOUT_MS = 1_000
/** The clients seen longest ago are forgotten beyond this. */
const MAX_CLIENTS = 200_000

type Fields = Readonly<Record<string, unknown>>

export interface LookupOptions {
  /** HTTP addresses, host:port. */
  readonly addresses: readonly string[]
  /** Whether the addresses are a guess, so that failures are not reported. */
  readonly isGuessed: boolean
  readonly onUpdate: () => void
  readonly warn: (text: string) => void
}

export class KnownClients implements Disposable {
  /** Clients that have left stay, because their packets may still be on the way. */
  readonly #byAddress = new Map<string, KnownClient>()
  readonly #failing = new Set<string>()
  readonly #stop = new AbortController()
  #timer: NodeJS.Timeout | undefined

  /** Asks now, and then periodically until it is disposed of. */
  async start(options: LookupOptions): Promise<void> {
    if (options.addresses.length === 0) return
    await Promise.all(options.addresses.map((address) => this.#request(address, options)))
    if (this.#stop.signal.aborted) return
    options.onUpdate()
    this.#timer = setTimeout(() => void this.start(options), EVERY_MS).unref()
  }

  find({ client }: Connection): KnownClient | undefined {
    return this.#byAddress.get(addressOf(client))
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#timer)
    this.#stop.abort()
  }

  async #request(address: string, { isGuessed, warn }: LookupOptions): Promise<void> {
    try {
      const timeoutMs = isGuessed ? GUESSED_TIMEOUT_MS : NAMED_TIMEOUT_MS
      const url = `${address.includes('://') ? '' : 'http://'}${address}/stats?format=json`
      const { status, text } = await getOnce(url, timeoutMs, this.#stop.signal)
      if (status !== 200) throw new Error(`HTTP status ${status}`)
      this.#read(JSON.parse(text) as Fields)
      this.#failing.delete(address)
    } catch (error) {
      if (isGuessed || this.#stop.signal.aborted || this.#failing.has(address)) return
      this.#failing.add(address)
      const { message } = error as Error
      warn(`cannot look up client names at ${address}: ${message}`)
    }
  }

  #read(stats: Fields): void {
    for (const producer of listIn(stats, 'producers')) this.#add({}, {}, producer)
    for (const topic of listIn(stats, 'topics')) {
      for (const channel of listIn(topic, 'channels')) {
        for (const client of listIn(channel, 'clients')) this.#add(topic, channel, client)
      }
    }
    for (const address of this.#byAddress.keys()) {
      if (this.#byAddress.size <= MAX_CLIENTS) break
      this.#byAddress.delete(address)
    }
  }

  #add(topic: Fields, channel: Fields, client: Fields): void {
    const address = textIn(client, 'remote_address')
    const readyCount = client['ready_count']
    this.#byAddress.delete(address)
    this.#byAddress.set(address, {
      topic: textIn(topic, 'topic_name'),
      channel: textIn(channel, 'channel_name'),
      readyCount: typeof readyCount === 'number' ? readyCount : Number.NaN,
      clientId: textIn(client, 'client_id'),
      hostname: textIn(client, 'hostname'),
      userAgent: textIn(client, 'user_agent'),
    })
  }
}

function listIn(fields: Fields, name: string): readonly Fields[] {
  const list = fields[name]
  if (!Array.isArray(list)) return []
  return list.filter((one): one is Fields => typeof one === 'object' && one !== null)
}

function textIn(fields: Fields, name: string): string {
  const value = fields[name]
  return typeof value === 'string' ? value : ''
}
