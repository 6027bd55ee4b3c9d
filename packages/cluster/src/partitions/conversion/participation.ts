import assert from 'node:assert/strict'

import { PublishFailure, Switchover, type TopicPart } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { pause, retryForever } from '../../replication/retry.ts'
import type { Settings } from '../catalog/changes.ts'
import { allPartitions, type Layout } from '../catalog/entry.ts'
import type { ShardAccess } from '../shards/shard-leader.ts'
import { REQUEST_MS } from '../shards/times.ts'
import type { ParticipantContext } from './context.ts'
import { cancelConversion } from './entry-changes.ts'
import type { Destination, StepRequest } from './messages.ts'
import { relatedTo } from './sources.ts'
import { Transfer } from './transfer.ts'

const CHECK_MS = 50
const ASK_AGAIN_MS = 250
/** How long the node waits for a shard that no leader is handing over to it. */
const SHARD_MS = 30_000
/** Publishes and requests wait this long for a switchover. Then they are refused until it ends. */
const MAX_WAIT_MS = 20_000
/** How long a switchover waits for the requests that were reading or changing the topic's messages. */
const RUNNING_REQUESTS_MS = 10_000

/** For a node that takes on no shards. */
export function whyNoShard({ isLeaving, isFailing }: ParticipantContext['shards']): string {
  if (!isLeaving) return 'it cannot take a shard because of a fault: see "tsq status"'
  return isFailing
    ? 'it cannot take a shard while it is much slower than the other nodes: reduce its load, for example by stopping the applications, and try again a minute later'
    : 'it cannot take a shard while it is stopping, draining or tombstoned'
}

/** One node's share of one conversion. */
export class Participation {
  readonly topic: TopicName
  readonly id: string
  /** When the node that runs the conversion last sent a request. */
  heardMs: number
  failure: string | undefined
  /** The step that is running. It never rejects. */
  work: Promise<void> | undefined
  /** By source. */
  readonly transfers = new Map<number, Transfer>()
  readonly #context: ParticipantContext
  readonly #stopping = new AbortController()
  #step: StepRequest['step'] = 'join'
  #endPause: (() => void) | undefined
  #destinations: readonly Destination[] = []

  constructor(context: ParticipantContext, topic: TopicName, id: string) {
    this.#context = context
    this.topic = topic
    this.id = id
    this.heardMs = context.clock.now()
  }

  /** From the pause on, the conversion may be committed, so only the catalog can end it here. */
  get isPaused(): boolean {
    return this.#endPause !== undefined
  }

  /** Starts a step, unless it has been started before. @param hasRequests see {@link RUNNING_REQUESTS_MS}. */
  advance(
    { step, destinations = [], settings = {} }: StepRequest,
    hasRequests: () => boolean,
  ): void {
    if (this.failure !== undefined || this.work !== undefined) return
    let work: Promise<void>
    if (step === 'copy' && this.#step === 'join') work = this.#copy(destinations)
    else if (step === 'catch up' && this.#step === 'copy') work = this.#catchUp()
    else if (step === 'pause' && this.#step === 'catch up') work = this.#quiesce(hasRequests)
    else if (step === 'seal' && this.#step === 'pause') work = this.#seal(settings)
    else return
    this.#step = step
    this.work = work
      .catch((error: unknown) => this.fail((error as Error).message))
      .finally(() => (this.work = undefined))
  }

  #related<T extends { readonly name: string }>(logs: readonly T[]): T[] {
    const { broker } = this.#context
    return relatedTo(this.topic, logs, (name) => broker.find(name)?.channels.keys() ?? [])
  }

  #partsOf(source: number): TopicPart[] {
    return this.#related(this.#context.earlierLogs.all.get(source) ?? [])
  }

  async #copy(destinations: readonly Destination[]): Promise<void> {
    const { topic } = this
    const { signal } = this.#stopping
    assert(!this.isPaused && this.transfers.size === 0, `topic ${topic} is copied twice`)
    this.#destinations = destinations
    for (const { source, shard, idPrefix } of destinations) {
      await this.#lead(shard, (access) => {
        const sources = (): TopicPart[] => this.#partsOf(source)
        this.transfers.set(source, new Transfer(access, { topic, idPrefix, sources, signal }))
      })
      await this.transfers.get(source)!.catchUp()
    }
  }

  async #catchUp(): Promise<void> {
    for (const transfer of this.transfers.values()) await transfer.catchUp()
  }

  /** Asks for a shard until this node leads it. The handover of a large one takes as long as reading it. */
  async #lead(shard: number, onLeading: (access: ShardAccess) => void): Promise<void> {
    const { clock, peers, requests, shards } = this.#context
    const { signal } = this.#stopping
    this.#context.useShard(shard)
    for (let endMs = clock.now() + SHARD_MS; clock.now() < endMs;) {
      signal.throwIfAborted()
      if (!shards.isAvailable) throw new Error(whyNoShard(shards))
      const access = shards.reserve(shard)
      if (access !== undefined) return onLeading(access)
      const leader = peers.leaderOf(shard)?.node
      if (leader !== undefined && leader.id !== peers.self.id) {
        if (leader.isMoving) endMs = clock.now() + SHARD_MS
        // The next round asks again.
        await requests
          .send(leader.id, 'give', shard, Buffer.from(peers.self.id), REQUEST_MS)
          .catch(() => undefined)
      }
      await pause(clock, ASK_AGAIN_MS, signal)
    }
    throw new Error(`it could not take over shard ${shard}`)
  }

  /** Makes the topic's publishes and requests wait. Consumers go on. */
  pause(): void {
    if (this.isPaused) return
    const { broker, clock } = this.#context
    const names = [this.topic, ...this.#related(broker.list()).map(({ name }) => name)]
    const text = `topic ${this.topic} is moving into its partitions; retry`
    const { promise: woken, resolve: wake } = Promise.withResolvers<void>()
    const switchover = new Switchover(text, woken)
    for (const name of names) broker.replicated.switchovers.set(name, switchover)
    const cancel = clock.after(MAX_WAIT_MS, () => {
      for (const name of names)
        broker.replicated.switchovers.set(name, new PublishFailure('maintenance', text))
      wake()
    })
    this.#endPause = () => {
      cancel()
      for (const name of names) broker.replicated.switchovers.delete(name)
      wake()
    }
  }

  async #quiesce(hasRequests: () => boolean): Promise<void> {
    const { clock } = this.#context
    assert.equal(
      this.transfers.size,
      this.#destinations.length,
      `topic ${this.topic} pauses before every log is copied`,
    )
    this.pause()
    for (const endMs = clock.now() + RUNNING_REQUESTS_MS; hasRequests();) {
      if (clock.now() > endMs) throw new Error("a long request is working on the topic's messages")
      await pause(clock, CHECK_MS, this.#stopping.signal)
    }
    await this.#replicated()
  }

  async #seal(settings: Settings): Promise<void> {
    // A frozen log would otherwise fail the topic's publishes, and `fail` would not ask the catalog.
    assert(this.isPaused, `topic ${this.topic} is sealed without a pause`)
    if (this.transfers.size === 0) return
    const sources = (): TopicPart[] =>
      [...this.transfers.keys()].flatMap((one) => this.#partsOf(one))
    // This may create a log of records, so the logs are listed again.
    for (const part of sources()) part.flushRecords()
    const parts = sources()
    this.#context.leaseInFlight(parts)
    for (const part of parts) part.freeze(this.topic, this.id)
    for (const transfer of this.transfers.values()) await transfer.seal(settings)
    // Whoever continues a source after a failure must find its mark.
    await this.#replicated()
  }

  async #replicated(): Promise<void> {
    if (!(await this.#context.written())) throw new Error('NATS does not acknowledge its writes')
  }

  /** Gives up. If the conversion may have been committed, this asks the catalog to decide. */
  fail(reason: string): void {
    if (this.#stopping.signal.aborted) return
    const { catalog, clock, logger, signal } = this.#context
    this.failure = reason
    this.#stopping.abort(new Error(reason))
    if (!this.isPaused) return
    const cancel = (): Promise<void> =>
      catalog.update(this.topic, (entry) => cancelConversion(entry, this.id, clock.wallMs()))
    const warn = ({ message }: Error): void =>
      logger.warn(`topic ${this.topic} waits for the catalog - ${message}`, { about: 'cluster' })
    // It rejects only at a shutdown. The logs keep their marks, so the next start asks again.
    retryForever(clock, signal, cancel, warn).catch(() => undefined)
  }

  /**
   * Gives up if another change has put a partition into a shard of a copy. Call before the shard
   * creates that partition, which needs the folder of the unfinished copy.
   */
  yieldTo(layout: Layout | undefined): void {
    const taken = new Set(allPartitions(layout).map(({ shard }) => shard))
    if (!this.#destinations.some(({ shard }) => taken.has(shard))) return
    this.fail("another request has changed the topic's partitions")
    this.#closeTransfers()
  }

  end(): void {
    this.#stopping.abort(new Error('the conversion has ended'))
    this.#endPause?.()
    this.#closeTransfers()
  }

  #closeTransfers(): void {
    for (const transfer of this.transfers.values()) {
      try {
        transfer.close()
      } catch (error) {
        const text = `cannot remove an unfinished copy of topic ${this.topic} - ${(error as Error).message}`
        this.#context.logger.error(text, { about: 'disk' })
      }
    }
    this.transfers.clear()
  }
}
