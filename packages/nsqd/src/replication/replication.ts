import path from 'node:path'

import type { Broker, Clock, Copies, LogFiles } from '@tsq/broker'
import type { Logger } from '@tsq/daemon'

import { Coordinator } from '../cluster/coordinator.ts'
import type { ClusterTransport } from '../cluster/transport.ts'
import type { AdoptedStream } from './owners/adopted-stream.ts'
import { Adoptions } from './owners/adoptions.ts'
import { ReplicationMetrics } from './metrics.ts'
import type { ReplicaStreams } from './stream/replica-streams.ts'
import { type Node, OwnTopics } from './owners/own-topics.ts'
import type { StreamWorld } from './stream/owned-stream.ts'
import { LIMITS, type Limits } from './compaction/due.ts'
import type { ReplicationOptions } from './options.ts'
import type { StreamState, ReplicationView } from './stats.ts'

/** A connection to the servers that keep the streams. */
export interface Cluster {
  readonly replicaStreams: ReplicaStreams
  /** For the catalog and partitioned topics. */
  readonly transport?: ClusterTransport
  readonly maxRecordBytes: number
  /** Whether every server syncs what it acknowledges; undefined if nobody could ask them. */
  readonly isSynced: boolean | undefined
  /** Why the last request failed, in the servers' words; empty if it did not. */
  readonly error: string
  /** Turns on `ReplicaStreams.reserveStorage` and `ReplicaStreams.fullBecause`, until `close`. */
  enableReserve?(clock: Clock): void
  close(): Promise<void>
}

export interface ReplicationWorld {
  readonly node: Node
  readonly files: LogFiles
  readonly logger: Logger
  /** Smaller ones for tests. */
  readonly limits?: Limits
  /** Resolves once a server is there. @throws {StartupError} if streams cannot be kept on it. */
  connect(signal: AbortSignal, onFailure: (reason: string) => void): Promise<Cluster>
  /** Undefined if the system does not say. */
  freeBytes(): number | undefined
}

type Settings = ReplicationOptions & { readonly syncTimeoutMs: number }

/** Copies the topics of this node to a JetStream cluster, and takes over those of dead nodes. */
export class Replication implements ReplicationView {
  readonly #settings: Settings
  readonly #world: ReplicationWorld
  readonly #stopping = new AbortController()
  readonly #own: OwnTopics
  readonly totals = new ReplicationMetrics()
  /** Undefined until the replicated topics have been opened. */
  coordinator: Coordinator | undefined
  #cluster: Cluster | undefined
  #broker: Broker | undefined
  #adoptions: Adoptions | undefined
  #running: Promise<void> | undefined

  constructor(settings: Settings, world: ReplicationWorld) {
    this.#settings = settings
    this.#world = world
    this.#own = new OwnTopics(world.node, settings.replicatedTopics, this.#stopping.signal)
  }

  /** For the broker. */
  get copies(): Copies {
    return this.#own
  }

  /**
   * Opens the copied topics. Without a quorum they stay closed until there is one, and this resolves after `--quorum-timeout`.
   *
   * @param stopping ends the wait early.
   * @throws {StartupError} with a sentence for the operator.
   */
  async start(broker: Broker, stopping?: AbortSignal): Promise<void> {
    this.#broker = broker
    const { quorumTimeoutMs } = this.#settings
    const opened = this.#open(broker)
    let cancel: (() => void) | undefined
    const late = new Promise<'late'>((resolve) => {
      cancel = broker.clock.after(quorumTimeoutMs, () => resolve('late'))
      if (stopping?.aborted) resolve('late')
      stopping?.addEventListener('abort', () => resolve('late'))
    })
    const first = await Promise.race([opened, late])
    cancel?.()
    if (first !== 'late') return
    if (!stopping?.aborted)
      this.#note('error', 'no quorum of NATS servers: copied topics stay closed until there is one')
    opened.catch((error: unknown) => {
      if (!this.#stopping.signal.aborted) this.#note('error', (error as Error).message)
    })
  }

  async #open(broker: Broker): Promise<void> {
    const { signal } = this.#stopping
    const cluster = await this.#world.connect(signal, (reason) => this.#own.failedToOpen(reason))
    this.#cluster = cluster
    cluster.enableReserve?.(broker.clock)
    const { quorumTimeoutMs, syncTimeoutMs, adoptAfterMs } = this.#settings
    const world: StreamWorld = {
      replicaStreams: cluster.replicaStreams,
      clock: broker.clock,
      turn: broker.turn,
      files: this.#world.files,
      recordBytes: cluster.maxRecordBytes,
      limits: this.#world.limits ?? LIMITS,
      quorumTimeoutMs,
      syncTimeoutMs,
      metrics: this.totals,
      note: (level, text) => this.#note(level, text),
    }
    const { transport } = cluster
    const { dataPath } = this.#world.node
    const coordinator =
      transport && new Coordinator({ broker, transport, streams: world, own: this.#own, dataPath })
    await coordinator?.readCatalog(signal)
    // The polls try again.
    await coordinator?.shards.removeFormerCopies().catch(() => undefined)
    await this.#own.open(broker, world)
    signal.throwIfAborted()
    coordinator?.start()
    this.coordinator = coordinator
    const folder = path.join(dataPath, 'adopted')
    const options = { folder, adoptAfterMs, freeBytes: () => this.#world.freeBytes() }
    this.#adoptions = new Adoptions(this.#own, broker, world, options, signal)
    this.#running = this.#adoptions.run()
  }

  #note(level: 'info' | 'warn' | 'error', text: string): void {
    this.#world.logger[level](`REPLICATION: ${text}`)
  }

  /** The addresses of this node are known now, or have changed. */
  announce(): void {
    this.#own.owned?.writer.stateOwner()
    this.coordinator?.peers.announce()
  }

  /** The adopted streams and the shards that have a topic too. What changes it here changes it there. */
  adoptedWith(topic: string): Pick<AdoptedStream, 'written'>[] {
    const adopted = [...(this.#adoptions?.adopted.values() ?? [])]
    const shards = [...(this.coordinator?.shards.led.values() ?? [])]
    return [
      ...adopted.filter((home) => home.has(topic)),
      ...shards.filter((led) => led.find(topic)),
    ]
  }

  /**
   * Resolves once everything done so far is in the copy.
   *
   * @param adopted other streams that must have it.
   * @returns false if that takes longer than `--quorum-timeout`. It may still get there.
   */
  async written(adopted: readonly Pick<AdoptedStream, 'written'>[] = []): Promise<boolean> {
    const own = this.#own.owned?.writer
    if (own === undefined || this.#broker === undefined) return true
    let cancel: (() => void) | undefined
    const late = new Promise<boolean>((resolve) => {
      cancel = this.#broker!.clock.after(this.#settings.quorumTimeoutMs, () => resolve(false))
    })
    const isWritten = Promise.all([own, ...adopted].map((home) => home.written())).then(
      () => true,
      () => false,
    )
    const outcome = await Promise.race([isWritten, late])
    cancel?.()
    return outcome
  }

  /** Takes over nothing more. The topics go on until the broker is closed. */
  beginStop(): void {
    this.#stopping.abort(new Error('nsqd stops'))
  }

  /**
   * Tells the others that this node stops in order. The broker must be closed.
   *
   * @param isDrained whether nothing is left here that anybody could miss.
   */
  async stop(isDrained: boolean): Promise<void> {
    this.beginStop()
    await this.#running
    const waitMs = isDrained ? 0 : this.#settings.adoptStoppedAfterMs
    await Promise.all([this.#own.owned?.stop(waitMs), this.#adoptions?.stop(waitMs)])
    await this.#cluster?.close()
  }

  // ---- What operators see ---------------------------------------------------------------------------------------

  get home(): string | undefined {
    return this.#own.owned?.name
  }

  get #fullBecause(): string | undefined {
    return this.#cluster?.replicaStreams.fullBecause?.(this.home ?? '')
  }

  get state(): StreamState {
    const owned = this.#own.owned
    if (this.#fullBecause !== undefined) return 'full'
    if (owned === undefined) return 'connecting'
    if (owned.writer.isWaitingLong) return 'no quorum'
    return owned.withoutCopyBytes > 0 ? 'stating' : 'open'
  }

  /** Whether publishes to replicated topics are refused now. */
  get isRefusing(): boolean {
    return (this.#own.closedBecause ?? this.#own.owned?.writer.refusal) !== undefined
  }

  get replicas(): ReplicationView['replicas'] {
    return this.home === undefined
      ? undefined
      : this.#cluster?.replicaStreams.replicasOf?.(this.home)
  }

  get error(): string {
    if (this.state === 'connecting') return this.#own.openError
    return this.state === 'no quorum' ? (this.#cluster?.error ?? '') : (this.#fullBecause ?? '')
  }

  get term(): number {
    return this.#own.owned?.writer.term ?? 0
  }

  get isSynced(): boolean | undefined {
    return this.#cluster?.isSynced
  }

  get streamBytes(): number {
    return this.#own.owned?.bytes ?? 0
  }

  get waitingBytes(): number {
    return this.#own.owned?.writer.waitingBytes ?? 0
  }

  get withoutCopyBytes(): number {
    return this.#own.owned?.withoutCopyBytes ?? 0
  }

  get sinceOkMs(): number | undefined {
    const home = this.#own.owned?.writer
    return home && this.#broker!.clock.now() - home.lastAckedMs
  }

  get adopted(): ReplicationView['adopted'] {
    if (this.#adoptions === undefined) return []
    const { adopted, settled } = this.#adoptions
    return [...adopted.values(), ...settled.list(this.#broker!.clock.now())]
  }

  get silent(): ReplicationView['silent'] {
    return this.#adoptions?.silent ?? []
  }

  isReplicated(topic: string): boolean {
    return this.#own.isCopied(topic)
  }
}
