import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClientEvent, Random } from '@tsq/testing'
import type { ReplicatedCluster } from '@tsq/testing/cluster'
import { ClientProcess, type Delivery } from './clients/client-process.ts'
import type { Programs } from './clients/programs.ts'
import { TOPIC } from './topic.ts'

const KEYS_PER_CLIENT = 8
/** Well below `--quorum-timeout`, so that a retry races with the publish that it replaces. */
const PUBLISH_TIMEOUT_MS = 3_000
const RETRY_DELAY_MS = 200
/** How often an acknowledged message is sent again, as if its `OK` had been lost. */
const RESEND_PROBABILITY = 0.1
/** Only messages this recent are sent again. `dedupe_for` is five minutes. */
const RESEND_WITHIN_MS = 60_000
const MAX_HANDLING_MS = 40
/** Unfinished messages per key on a held channel: one in flight and one waiting. */
const BACKLOG_PER_KEY = 2
/** A message counts as lost after this long without any delivery. It exceeds nsqd's message timeout. */
const QUIET_MS = 90_000
/** Ends a run that is stuck. Nothing is expected to take nearly this long. */
const STUCK_MS = 240_000

export interface SlowHandlers {
  /** Handlers that run when a fault begins go on for up to this long. */
  readonly maxMs: number
  /** The chance that any other handler takes up to that long. */
  readonly probability: number
}

export interface LoadOptions {
  readonly cluster: ReplicatedCluster
  readonly clients: Programs['clients']
  readonly folder: string
  /** By all clients together, while nothing fails. */
  readonly perSecond: number
  readonly random: Random
  readonly slowHandlers: SlowHandlers | undefined
}

interface Key {
  readonly name: string
  readonly client: ClientProcess
  /** When each acknowledged message was first sent. Message n has the id `<key>/<n>`, from 0. */
  readonly sentMs: number[]
  attempts: number
}

/**
 * Each client publishes its own keys, one message of a key at a time, with every attempt going to the next nsqd. Each
 * also consumes all keys on a channel named after it.
 */
export class Load implements AsyncDisposable {
  readonly history: (ClientEvent & { readonly timeMs: number })[] = []
  /** Set while operators, and no fault, change the cluster. */
  isPlanned = false
  /** The longest time from a message's first attempt to its `OK`. The caller may reset it. */
  longestPublishMs = 0
  /** The longest that `untilFlowing` has taken. The caller may reset it. */
  longestFlowMs = 0
  readonly #options: LoadOptions
  readonly #clients: readonly ClientProcess[]
  readonly #keys: readonly Key[]
  readonly #publishing: Promise<unknown>
  /** By channel: the ids that it has finished. */
  readonly #finished = new Map<string, Set<string>>()
  /** By channel: the work that waits while it is held. */
  readonly #held = new Map<string, (() => void)[]>()
  #lastDeliveryMs = 0
  #isStopping = false
  #isDisposed = false

  constructor(options: LoadOptions) {
    const { cluster, clients, folder } = options
    this.#options = options
    this.#clients = Object.entries(clients).map(([name, program]) => {
      const words = [...program, TOPIC, name, cluster.lookupd.httpAddress]
      const command = cluster.clientLocation.commandFor(words)
      const onDelivery = (delivery: Delivery): void => this.#consume(name, delivery)
      const client = new ClientProcess(name, command, join(folder, `${name}.log`), onDelivery)
      this.#finished.set(name, new Set())
      return client
    })
    this.#keys = this.#clients.flatMap((client) =>
      Array.from({ length: KEYS_PER_CLIENT }, (_, i) => {
        return { name: `${client.name}-${i}`, client, sentMs: [], attempts: i }
      }),
    )
    this.#publishing = Promise.all(this.#keys.map((key) => this.#publishKey(key)))
  }

  /** @throws as soon as any process crashes, or when the run is stuck. */
  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const check = (): boolean | Promise<boolean> => {
      for (const client of this.#clients) client.process.assertRunning()
      return holds()
    }
    await this.#options.cluster.until(what, check, STUCK_MS)
  }

  /** Waits until a message of every key that is first sent from now on has been finished on every channel. */
  async untilFlowing(): Promise<void> {
    const startMs = performance.now()
    const ids = this.#keys.map((key) => idOf(key, key.sentMs.length + 1))
    await this.#untilNone('new messages are finished', () => this.#unfinished(ids))
    this.longestFlowMs = Math.max(this.longestFlowMs, performance.now() - startMs)
  }

  /** Waits until every client has had a new `OK` from every member, and messages flow. */
  async untilRecovered(): Promise<void> {
    const start = this.history.length
    await this.#untilNone('every nsqd acknowledges', () => {
      const acks = this.history.slice(start).filter((event) => event.type === 'acknowledged')
      return this.#clients.flatMap(({ name }) =>
        this.#addresses
          .filter(
            (address) => !acks.some(({ id, node }) => node === address && id.startsWith(name)),
          )
          .map((address) => `${name} at ${address}`),
      )
    })
    await this.untilFlowing()
  }

  /** Injects a fault while every key has messages in flight and waiting on all channels but one. */
  async withBacklog<T>(inject: () => T | Promise<T>): Promise<T> {
    const live = this.#options.random.pick(this.#clients)
    for (const client of this.#clients) if (client !== live) this.#held.set(client.name, [])
    try {
      const goals = this.#keys.map((key) => ({ key, count: key.sentMs.length + BACKLOG_PER_KEY }))
      await this.#untilNone('a backlog builds up', () =>
        goals.filter(({ key, count }) => key.sentMs.length < count).map(({ key }) => key.name),
      )
      return await inject()
    } finally {
      const waiting = [...this.#held.values()].flat()
      this.#held.clear()
      for (const finish of waiting) setTimeout(finish, this.#slowMs())
    }
  }

  /** Stops publishing, and waits until everything is finished or deliveries have ceased. */
  async drain(): Promise<void> {
    let isPublishing = true
    this.#isStopping = true
    void this.#publishing.then(() => (isPublishing = false))
    await this.until('the last publishes are acknowledged', () => !isPublishing)
    const ids = this.#keys.flatMap((key) => key.sentMs.map((_, number) => idOf(key, number)))
    const isQuiet = (): boolean => performance.now() - this.#lastDeliveryMs > QUIET_MS
    await this.until('deliveries end', () => this.#unfinished(ids).length === 0 || isQuiet())
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true
    this.#isDisposed = true
    await Promise.all(this.#clients.map((client) => client.process.kill()))
  }

  get #addresses(): string[] {
    return this.#options.cluster.addresses
  }

  #record(event: ClientEvent): void {
    this.history.push({ timeMs: Date.now(), ...event })
  }

  /** A key ends with a new message, so that its delivery shows that any second copy has been delivered too. */
  async #publishKey(key: Key): Promise<void> {
    const { random, perSecond } = this.#options
    const meanIntervalMs = (1_000 * KEYS_PER_CLIENT * this.#clients.length) / perSecond
    while (!this.#isStopping) {
      await sleep(meanIntervalMs * (0.5 + random.next()))
      if (!key.client.isReady) continue
      const recent = key.sentMs.findIndex((ms) => performance.now() - ms < RESEND_WITHIN_MS)
      if (recent >= 0 && random.chance(RESEND_PROBABILITY)) {
        await this.#publish(key, random.between(recent, key.sentMs.length - 1))
      }
      const sentMs = performance.now()
      await this.#publish(key, key.sentMs.length)
      key.sentMs.push(sentMs)
    }
  }

  async #publish(key: Key, number: number): Promise<void> {
    const id = idOf(key, number)
    const body = JSON.stringify({ id, customer: key.name })
    const startMs = performance.now()
    while (!this.#isDisposed) {
      const addresses = this.#addresses
      const node = addresses[key.attempts++ % addresses.length]!
      this.#record({ type: 'sent', id, key: key.name, node })
      const timeout = sleep(PUBLISH_TIMEOUT_MS, 'timeout')
      const reason = await Promise.race([key.client.publish(node, body), timeout])
      if (reason === undefined) {
        this.#record({ type: 'acknowledged', id, node })
        this.longestPublishMs = Math.max(this.longestPublishMs, performance.now() - startMs)
        return
      }
      this.#record({ type: 'failed', id, node, reason })
      await sleep(RETRY_DELAY_MS)
    }
  }

  #consume(channel: string, { node, messageId, body, finish }: Delivery): void {
    const { id } = JSON.parse(body) as { readonly id: string }
    this.#record({ type: 'delivered', id, channel, messageId, node, isPlanned: this.isPlanned })
    this.#lastDeliveryMs = performance.now()
    const complete = (): void => {
      this.#record({ type: 'finished', id, channel })
      this.#finished.get(channel)!.add(id)
      finish()
    }
    const waiting = this.#held.get(channel)
    const { random, slowHandlers } = this.#options
    const isSlow = random.chance(slowHandlers?.probability ?? 0)
    if (waiting !== undefined) waiting.push(complete)
    else setTimeout(complete, isSlow ? this.#slowMs() : random.below(MAX_HANDLING_MS))
  }

  #slowMs(): number {
    const { random, slowHandlers } = this.#options
    return random.next() * (slowHandlers?.maxMs ?? 0)
  }

  #unfinished(ids: readonly string[]): string[] {
    return [...this.#finished].flatMap(([channel, finished]) =>
      ids.filter((id) => !finished.has(id)).map((id) => `${id} on ${channel}`),
    )
  }

  /** Like `until`, but its error says what was outstanding. */
  async #untilNone(what: string, outstanding: () => readonly string[]): Promise<void> {
    try {
      await this.until(what, () => outstanding().length === 0)
    } catch (cause) {
      const { message } = cause as Error
      throw new Error(`${message}; waiting for ${outstanding().join(', ')}`, { cause })
    }
  }
}

function idOf(key: Key, number: number): string {
  return `${key.name}/${number}`
}
