// go-nsq and pynsq with no option but the guide's login.
//
// Each machine has a producer and a consumer, behind a load balancer that prefers that machine. One
// more consumer uses discovery. Every consumer has its own channel, and every partition has a key on
// each machine.

import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

import { type ClientEvent, until } from '@tsq/testing'

import { ClientProcess, type Delivery } from '../clients/client-process.ts'
import type { Programs } from '../clients/programs.ts'
import { TOPIC } from '../topic.ts'
import type { Roles } from './placement.ts'
import type { Balancer } from './site/balancer.ts'
import { PORTS } from './site/site.ts'
import type { Consumer, Key, Message } from './verdict/pauses.ts'

/** The libraries' default delays before they connect again. A go-nsq producer has none. */
const RECONNECT_MS = {
  'go-nsq': { producer: 0, consumer: 60_000, discovery: 60_000 },
  pynsq: { producer: 15_000, consumer: 15_000, discovery: 60_000 },
}
type Library = keyof typeof RECONNECT_MS

/** Row n has three keys that hash to partition n of six. Stored data depends on that hash. */
const CUSTOMERS = [
  [0, 10, 18],
  [1, 8, 19],
  [4, 35, 37],
  [6, 7, 9],
  [12, 13, 24],
  [2, 3, 5],
]
const KEY_INTERVAL_MS = 10_000
const RETRY_MS = 500
/** Makes a message larger than a packet. */
export const PADDING = 'x'.repeat(1_600)

export const CHANNELS = ['faulty', 'peer', 'third', 'discovery'] as const
type Channel = (typeof CHANNELS)[number]

export interface WorkloadOptions {
  readonly roles: Roles
  /** The library on the faulty machine and the third. The other clients use the other one. */
  readonly library: Library
  readonly programs: Programs
  readonly producers: Balancer
  readonly consumers: Balancer
  /** How often each key gets a message. */
  readonly keyIntervalMs?: number
  /** Leaves the channel `discovery` without a consumer until {@link Workload.startDiscovery}. */
  readonly discoversLater?: boolean
  /** Gives the clients options with which they connect again within a second. */
  readonly reconnectsQuickly?: boolean
}

interface SentMessage extends Message {
  acknowledgedMs: number
  readonly finishedMs: Map<string, number>
}

interface PublishedKey extends Key {
  readonly messages: SentMessage[]
  readonly client: ClientProcess
  readonly address: string
  isPublishing: boolean
  /** Whether another message follows the one that is being published. */
  isDue: boolean
}

export class Workload {
  readonly history: (ClientEvent & { readonly timeMs: number })[] = []
  readonly keys: PublishedKey[] = []
  readonly consumers: Consumer[] = []
  readonly #options: WorkloadOptions
  readonly #clients: ClientProcess[] = []
  readonly #messages = new Map<string, SentMessage>()
  /** By channel, the handler that waits for {@link withMessagesInFlight}. */
  #held: Map<string, () => void> | undefined
  #ticker: NodeJS.Timeout | undefined

  static async start(options: WorkloadOptions): Promise<Workload> {
    const workload = new Workload(options)
    await workload.#addClients()
    if (options.discoversLater !== true) await workload.startDiscovery()
    const { keys } = workload
    const { keyIntervalMs = KEY_INTERVAL_MS } = options
    let turn = 0
    const tick = (): void => void workload.#publishNext(keys[turn++ % keys.length]!)
    workload.#ticker = setInterval(tick, keyIntervalMs / keys.length)
    return workload
  }

  private constructor(options: WorkloadOptions) {
    this.#options = options
  }

  async startDiscovery(): Promise<void> {
    const name = 'discovery'
    // pynsq sends no secret with a lookup, so the guide writes the secret into each address.
    const login =
      this.#libraryOf(name) === 'pynsq' ? `${readFileSync('app/secret', 'utf8').trim()}@` : ''
    const urls = Object.values(this.#options.roles).map(
      ({ host }) => `https://${login}${host}:${PORTS.https}`,
    )
    await this.#startClient(name, [urls.join()])
    this.consumers.push({ name, reconnectMs: RECONNECT_MS[this.#libraryOf(name)].discovery })
  }

  /** Sends a message of every key. */
  publishAll(): void {
    for (const key of this.keys) void this.#publishNext(key)
  }

  /** Sends a message of every key. Returns whether every channel has finished them in time. */
  async flows(timeoutMs: number): Promise<boolean> {
    const awaited = this.keys.map(({ messages }) => messages.length)
    this.publishAll()
    const isDone = (): boolean =>
      this.keys.every(({ messages }, i) => this.#isFinished(messages[awaited[i]!]))
    return this.#within(timeoutMs, isDone)
  }

  /** Injects a fault while every consumer handles a message, and then sends a message of every key. */
  async withMessagesInFlight<T>(inject: () => Promise<T>): Promise<T> {
    const held = (this.#held = new Map<string, () => void>())
    await this.#until('every consumer has a message', () => held.size === CHANNELS.length)
    const result = await inject()
    this.#held = undefined
    for (const finish of held.values()) finish()
    this.publishAll()
    return result
  }

  /** Stops publishing, and waits until everything is finished. */
  async drain(timeoutMs: number): Promise<void> {
    clearInterval(this.#ticker)
    await this.#within(timeoutMs, () =>
      [...this.#messages.values()].every((one) => this.#isFinished(one)),
    )
  }

  #isFinished(message: Message | undefined): boolean {
    return message?.finishedMs.size === this.consumers.length && message.acknowledgedMs < Infinity
  }

  #libraryOf(channel: Channel): Library {
    const { library } = this.#options
    if (CHANNELS.indexOf(channel) % 2 === 0) return library
    return library === 'pynsq' ? 'go-nsq' : 'pynsq'
  }

  async #addClients(): Promise<void> {
    const { roles, producers, consumers } = this.#options
    for (const [i, name] of CHANNELS.entries()) {
      if (name === 'discovery') continue
      const library = this.#libraryOf(name)
      const delays = RECONNECT_MS[library]
      const way = await consumers.entrance(`${library} consumer ${name}`, roles[name])
      const client = await this.#startClient(name, [way.address, '--nsqd'])
      this.consumers.push({ name, absences: way.absences, reconnectMs: delays.consumer })
      const { address, absences } = await producers.entrance(
        `${library} producer ${name}`,
        roles[name],
      )
      const producer = { name, absences, reconnectMs: delays.producer }
      for (const customers of CUSTOMERS) {
        const state = { messages: [], isPublishing: false, isDue: false }
        this.keys.push({ name: `c${customers[i]}`, producer, client, address, ...state })
      }
    }
  }

  /** Clients start one at a time, because go-nsq allows its TLS handshake only a second. */
  async #startClient(channel: Channel, source: readonly string[]): Promise<ClientProcess> {
    const { programs, reconnectsQuickly = false } = this.#options
    const flags = reconnectsQuickly ? ['--login'] : ['--defaults', '--login']
    const client = new ClientProcess(
      channel,
      [...programs.clients[this.#libraryOf(channel)]!, TOPIC, channel, ...source, ...flags],
      `client-${channel}.log`,
      (delivery) => this.#consume(channel, delivery),
    )
    this.#clients.push(client)
    await this.#until(`the client for ${channel} starts`, () => client.isReady)
    return client
  }

  /** A key has one publish at a time, which is retried until it is acknowledged. */
  async #publishNext(key: PublishedKey): Promise<void> {
    key.isDue = true
    if (key.isPublishing) return
    key.isPublishing = true
    while (key.isDue) {
      key.isDue = false
      await this.#publish(key)
    }
    key.isPublishing = false
  }

  async #publish({ name: key, client, address, messages }: PublishedKey): Promise<void> {
    const id = `${key}/${messages.length}`
    const message: SentMessage = {
      sentMs: performance.now(),
      acknowledgedMs: Infinity,
      finishedMs: new Map(),
    }
    messages.push(message)
    this.#messages.set(id, message)
    const body = JSON.stringify({ id, customer: key, padding: PADDING })
    const node = client.name
    for (;;) {
      this.#record({ type: 'sent', id, key, node })
      const reason = await client.publish(address, body)
      if (reason === undefined) break
      this.#record({ type: 'failed', id, node, reason })
      await sleep(RETRY_MS)
    }
    message.acknowledgedMs = performance.now()
    this.#record({ type: 'acknowledged', id, node })
  }

  #consume(channel: string, { node, messageId, body, finish }: Delivery): void {
    const { id } = JSON.parse(body) as { readonly id: string }
    this.#record({ type: 'delivered', id, channel, messageId, node })
    const complete = (): void => {
      this.#record({ type: 'finished', id, channel })
      const finishedMs = this.#messages.get(id)?.finishedMs
      if (finishedMs?.has(channel) === false) finishedMs.set(channel, performance.now())
      finish()
    }
    if (this.#held?.has(channel) === false) this.#held.set(channel, complete)
    else complete()
  }

  #record(event: ClientEvent): void {
    this.history.push({ timeMs: Date.now(), ...event })
  }

  #until(what: string, holds: () => boolean): Promise<void> {
    const check = (): boolean => {
      for (const client of this.#clients) client.process.assertRunning()
      return holds()
    }
    return until(what, check, { timeoutMs: 300_000, everyMs: 100 })
  }

  async #within(timeoutMs: number, holds: () => boolean): Promise<boolean> {
    const endMs = performance.now() + timeoutMs
    await this.#until('the clients are done', () => holds() || performance.now() > endMs)
    return holds()
  }
}
