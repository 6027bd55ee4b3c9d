import { EventEmitter } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'

import { DeliveryChecker } from '@tsq/testing'
import type { ReplicatedCluster } from '@tsq/testing/cluster'

import { timeUntil } from '../cluster/time-until.ts'
import { startCluster } from './cluster.ts'
import { Consuming, type Delivered, Publishing } from './load.ts'
import { LocalLoad } from './local-load.ts'
import type { ScenarioOptions } from './scenario.ts'

export const TOPIC = 'orders'
export const CHANNELS = ['billing', 'archive']
const START_MS = 60_000
/** Failover takes 20 s, the adopter may die too, and the machine may be slow. */
const DELIVERY_MS = 120_000
const POLL_MS = 250
const MAX_NAMED = 10

interface LoadEvents {
  delivered: [Delivered]
  acked: [number: number, node: number]
  refused: [number: number, node: number]
}

interface LoadOptions {
  /** Whether refused publishes are retried. */
  readonly repeats?: boolean
}

/** A cluster under load, into which a scenario injects faults. */
export class LoadedCluster extends EventEmitter<LoadEvents> implements AsyncDisposable {
  readonly cluster: ReplicatedCluster
  readonly checker = new DeliveryChecker(CHANNELS)
  readonly publishing: Publishing
  readonly consuming: Consuming
  readonly #local: LocalLoad
  readonly #note: (text: string) => void
  /** By round: when it ended, and the messages published until then. */
  readonly #marks: { readonly ms: number; readonly count: number }[] = []

  static async start(
    options: ScenarioOptions,
    { repeats = false }: LoadOptions,
  ): Promise<LoadedCluster> {
    // Some scenarios add a topic with the name of each node.
    const cluster = await startCluster(options.adoptAfterS, `--replicated-topics=${TOPIC},nsqd-*`)
    try {
      await cluster.createTopic(TOPIC, CHANNELS)
      const load = new LoadedCluster(cluster, options, repeats)
      await load.connected()
      return load
    } catch (error) {
      await cluster[Symbol.asyncDispose]()
      throw error
    }
  }

  private constructor(cluster: ReplicatedCluster, options: ScenarioOptions, repeats: boolean) {
    super()
    this.cluster = cluster
    this.#note = options.note
    this.#local = new LocalLoad(cluster)
    const job = { topic: TOPIC, nodes: cluster.addresses, checker: this.checker }
    this.consuming = new Consuming({
      ...job,
      channels: CHANNELS,
      onDelivered: (delivered) => this.emit('delivered', delivered),
    })
    this.publishing = new Publishing({
      ...job,
      perSecond: options.perSecond,
      repeats,
      onAcked: (number, node) => this.emit('acked', number, node),
      onRefused: (number, node) => this.emit('refused', number, node),
    })
  }

  /** Waits until every channel has a connection to every node. */
  async connected(): Promise<void> {
    const { nodes } = this.cluster
    await timeUntil('consumers are connected', START_MS, () => {
      return this.consuming.connections === nodes.length
    })
  }

  /**
   * Resolves with the time it takes until another node delivers what this one had.
   *
   * @param since the first message that counts. Older ones may still come from an earlier stream of the node.
   */
  async untilTakeoverDelivers(index: number, since: number, limitMs: number): Promise<number> {
    let hasHappened = false
    const listener = ({ number, node }: Delivered): void => {
      hasHappened ||= number >= since && node !== index && this.publishing.nodeOf[number] === index
    }
    this.on('delivered', listener)
    try {
      const what = `another node delivers what node ${index + 1} had`
      return await timeUntil(what, limitMs, () => hasHappened)
    } finally {
      this.off('delivered', listener)
    }
  }

  /** Resolves with the time it takes until the node acknowledges a message that is published from now on. */
  async acknowledges(index: number, limitMs: number): Promise<number> {
    const { count } = this.checker
    let hasHappened = false
    const listener = (number: number, node: number): void => {
      hasHappened ||= node === index && number >= count
    }
    this.on('acked', listener)
    try {
      return await timeUntil(`node ${index + 1} acknowledges`, limitMs, () => hasHappened)
    } finally {
      this.off('acked', listener)
    }
  }

  /** Waits until the node has a new replica stream that is fully synced. */
  async untilNewStream(index: number, old: string | null, limitMs: number): Promise<number> {
    const node = this.cluster.nodes[index]!
    return timeUntil(`${node.name} has a new stream`, limitMs, async () => {
      const now = await node.replication()
      return now?.state === 'open' && now.home !== old
    })
  }

  /** Ends a round: logs its result, and checks that no message of earlier rounds is overdue. */
  async endRound(round: number, text: string): Promise<void> {
    const ended = this.cluster.nodes.find((node) => !node.isRunning)
    if (ended !== undefined) throw new Error(`${ended.name} exited unexpectedly`)
    const now = performance.now()
    const old = this.#marks.findLast(({ ms }) => now - ms > DELIVERY_MS)
    if (old !== undefined && this.checker.missingCount(0, old.count) > 0) {
      // On a held channel they may wait behind others.
      this.consuming.release()
      await this.allDelivered(old.count)
    }
    this.#marks.push({ ms: now, count: this.checker.count })
    const { acknowledged, redelivered } = this.checker
    const { refused } = this.publishing
    this.#note(
      `round ${round}: ${text}; ${acknowledged} acknowledged, ${refused} refused, ${redelivered} redelivered, ` +
        `${this.checker.missingCount()} pending`,
    )
  }

  /** Waits until every acknowledged message below `count` has been delivered. */
  async allDelivered(count = this.checker.count): Promise<void> {
    const { checker } = this
    const limit = performance.now() + DELIVERY_MS
    while (checker.missingCount(0, count) > 0) {
      if (performance.now() > limit) {
        throw new Error(`messages are missing: ${this.#describeMissing(count)}`)
      }
      await sleep(POLL_MS)
    }
  }

  #describeMissing(count: number): string {
    return CHANNELS.map((channel) => {
      const missing = this.checker.missing(channel, 0, count)
      const named = missing
        .slice(0, MAX_NAMED)
        .map((number) => `${number} (node ${this.publishing.nodeOf[number]! + 1})`)
      const more = missing.length > MAX_NAMED ? ` … ${missing.at(-1)}` : ''
      return `${channel}: ${missing.length} missing ${named.join(', ')}${more}`
    }).join('; ')
  }

  /** Stops publishing, waits until everything has been delivered, and returns the numbers of the run. */
  async finish(): Promise<{
    acknowledged: number
    refused: number
    redelivered: number
    missing: 0
  }> {
    await this.publishing.close()
    this.consuming.release()
    await this.allDelivered()
    await this.#local.close()
    this.#local.check()
    const { acknowledged, redelivered } = this.checker
    const { refused } = this.publishing
    return { acknowledged, refused, redelivered, missing: 0 }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.publishing.close()
    await this.consuming.close()
    await Promise.all([this.#local.close(), this.cluster[Symbol.asyncDispose]()])
  }
}

/** Runs a scenario on its own cluster. An error includes the last log lines of every nsqd. */
export async function underLoad<T>(
  options: ScenarioOptions,
  run: (load: LoadedCluster) => Promise<T>,
  loadOptions: LoadOptions = {},
): Promise<T> {
  await using load = await LoadedCluster.start(options, loadOptions)
  return await load.cluster.withLogs(() => run(load))
}
