import assert from 'node:assert/strict'

import {
  type AwaitedLeases,
  finishHandlers,
  type Leadership,
  runningHandlers,
  type ShardTopics,
  type TopicPart,
} from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { MANDATE_MS } from '../../detection/times.ts'
import type { History } from '../../replication/record/history.ts'
import type { StreamWriter } from '../../replication/stream/writer.ts'
import type { Claim } from '../../replication/term/claim.ts'
import type { Position } from '../../replication/term/position-file.ts'
import { StreamTerm, type TermState } from '../../replication/term/stream-term.ts'
import type { Stall } from '../forwarding/forwarder.ts'
import type { Target } from '../peers/messages.ts'
import type { ShardContext } from './context.ts'
import { CatalogUpdates } from './leader/catalog-updates.ts'
import { Mandate } from './leader/mandate.ts'
import { ShardLogs } from './leader/shard-logs.ts'
import { ShardPublishes } from './leader/shard-publishes.ts'
import { SpaceShares } from './leader/space-shares.ts'
import type { LocalCopy } from './local-copy.ts'
import type { Waiter } from './opening/opening-queue.ts'

/** What a conversion needs in order to copy logs into a shard. */
export interface ShardAccess {
  readonly context: ShardContext
  readonly topics: ShardTopics
  readonly writer: StreamWriter
  isServing(): boolean
  /** Must be called once, when the copies are open or removed. */
  release(): void
}

/**
 * One term of this node as the leader of a shard. It sends heartbeats from the claim on. This class
 * begins and ends the term. Its parts in `leader/` restore the logs, apply the catalog and take publishes.
 *
 * The shard is `restoring` until all its logs are open, so only {@link isServing} proves that a log
 * which {@link find} does not return is absent. Before that, it {@link serves} single topics.
 * See docs/dev/failover.md#the-order-of-a-takeover.
 */
export class ShardLeader implements Leadership {
  readonly shard: number
  readonly localCopy: LocalCopy
  readonly history: History
  /** Called when {@link state} has changed. */
  onChange: () => void = () => undefined
  readonly #context: ShardContext
  readonly #claim: Claim
  readonly #term: StreamTerm
  readonly #mandate: Mandate
  readonly #logs: ShardLogs
  readonly #updates: CatalogUpdates
  readonly #publishes: ShardPublishes
  readonly #shares: SpaceShares
  #isDeliveryHeld = false

  constructor(
    context: ShardContext,
    localCopy: LocalCopy,
    claim: Claim,
    history: History,
    formerMandateEndMs: number,
  ) {
    this.shard = localCopy.shard
    this.localCopy = localCopy
    this.#context = context
    this.#claim = claim
    this.history = history
    this.#term = new StreamTerm(context, claim, () => ({ ...context.ownerRecord(), history }))
    this.#mandate = new Mandate(context.clock, this.#term, formerMandateEndMs)
    this.#logs = new ShardLogs(context, localCopy, this.#term, this.#mandate, this)
    this.#updates = new CatalogUpdates(context, this.#logs, this.#term, this.#mandate, this)
    this.#publishes = new ShardPublishes(
      this.#logs,
      this.#updates,
      this.#term.writer,
      this.#mandate,
    )
    this.#shares = new SpaceShares(context, this.#term)
    this.#term.onLost = () => this.#abandon('another node has taken over')
    this.#term.onRecord = () => this.#resumeStoppedDelivery()
    void this.#mandate.whenFormerEnded().then(() => this.#resumeStoppedDelivery())
  }

  #resumeStoppedDelivery(): void {
    if (!this.#isDeliveryHeld || this.#hasEnded) return
    this.#isDeliveryHeld = false
    this.#logs.topics?.resumeDelivery()
  }

  get state(): TermState {
    return this.#term.state
  }

  /** Whether the term ended by {@link release}, so that no mandate remains. */
  get isReleased(): boolean {
    return this.#term.outcome === 'stopped'
  }

  get term(): number {
    return this.#claim.term.number
  }

  /**
   * The random id of this term. It distinguishes this term from another with the same number, which
   * can exist if NATS has lost records.
   */
  get writer(): string {
    return Buffer.from(this.#claim.term.writer).toString('hex')
  }

  get lastRecord(): number {
    return this.#term.writer.last
  }

  /** The position in the stream that the local copy has reached, once the copy is complete. */
  get position(): Position {
    const {
      term,
      writer,
      history,
      localCopy: { stream },
    } = this
    return (
      this.#term.position ?? {
        stream,
        term,
        writer,
        history,
        isStandby: false,
        record: this.#claim.number,
      }
    )
  }

  get purgedRecord(): number {
    return this.#term.purgedRecord
  }

  get streamBytes(): number {
    return this.#term.bytes
  }

  /** Written here and not acknowledged yet. */
  get waitingBytes(): number {
    return this.#term.writer.waitingBytes
  }

  /** Whether NATS has acknowledged a record of this leader lately. */
  get hasMandate(): boolean {
    return this.#mandate.isHeld
  }

  /** Resolves once NATS has acknowledged one more record. @throws {StreamLost} */
  testWrite(): Promise<void> {
    const { state, writer } = this.#term
    // The last owner record of a term must stay the last, and one waiting record is enough.
    if (state === 'serving' && !writer.isWaitingLong) writer.writeOwnerRecord()
    return writer.written()
  }

  /** Whether the leader serves the logs that are open, and has more to open. */
  get isOpening(): boolean {
    return this.#logs.isOpening
  }

  /** Whether all the shard's logs are open. */
  get isOpen(): boolean {
    return this.#logs.isOpen
  }

  /** Whether the leader takes publishes to the logs that are open. */
  get takesPublishes(): boolean {
    return this.#logs.takesPublishes
  }

  /** Whether all the shard's logs are open, and no write has failed to reach the stream. */
  get isServing(): boolean {
    return this.isOpen && !this.#mandate.isRevoked
  }

  /** Like {@link isServing}, for one topic with its dead letters and records. */
  serves(topic: string): boolean {
    return this.#logs.serves(topic)
  }

  /** Moves a topic ahead of the topics that nobody is waiting for, in the order of opening. */
  prioritize(topic: string, waiter: Waiter): void {
    this.#logs.prioritize(topic, waiter)
  }

  /**
   * The rest of the mandate. For at least this long, a node that takes the shard over does not
   * deliver.
   */
  get mandateLeftMs(): number {
    return MANDATE_MS - this.#mandate.ageMs
  }

  /**
   * Set while the leader has logs open but no mandate, and so neither delivers nor takes publishes.
   */
  get stall(): Stall | undefined {
    const ms = this.#mandate.ageMs
    if (!this.takesPublishes || ms < MANDATE_MS) return undefined
    return { ms, reason: 'NATS does not acknowledge the writes of its leader' }
  }

  get mayDeliver(): boolean {
    if (this.takesPublishes && this.#mandate.isHeld && this.#mandate.hasFormerEnded) return true
    this.#isDeliveryHeld = true
    return false
  }

  get takesDeadLetters(): boolean {
    return this.#context.disk.takesDeadLetters
  }

  onStorageFailure(): void {
    this.#fail(this.#term.writer.refusal ?? 'the local copy cannot be written')
  }

  onDamage(file: string): void {
    this.#fail(`${file} in the local copy is damaged, so the shard is restored again`)
  }

  #fail(reason: string): void {
    if (this.#mandate.isRevoked) return
    this.#mandate.revoke()
    this.#context.clock.soon(() => this.end(reason))
  }

  /** A topic's log, if this leader serves it. */
  find(topic: string): TopicPart | undefined {
    return this.#logs.find(topic)
  }

  /** Whether logs are being copied into the shard. A handover would undo that work. */
  get isReserved(): boolean {
    return this.#term.incomingCopies > 0
  }

  /**
   * Keeps the shard on this node while logs are copied into it. Call this only while {@link
   * isServing}.
   */
  reserve(): ShardAccess {
    assert(this.isServing, `shard ${this.shard} is not served`)
    this.#term.incomingCopies += 1
    return {
      context: this.#context,
      topics: this.#logs.topics!,
      writer: this.#term.writer,
      isServing: () => this.isServing,
      release: () => {
        assert(this.isReserved, `shard ${this.shard} is released more often than reserved`)
        this.#term.incomingCopies -= 1
      },
    }
  }

  // ---- Start ----------------------------------------------------------------------------------------------------

  /**
   * Rebuilds the logs from the stream and serves them. If that fails, ends the term and returns the
   * reason.
   */
  async restore(): Promise<string | undefined> {
    const { clock, logger } = this.#context
    const startMs = clock.now()
    const onBegun = (): void => {
      this.updateAll()
      if (!this.#logs.servesEarly) this.#logs.topics!.resumeDelivery()
      const ms = Math.round(clock.now() - startMs)
      logger.info(`leading shard ${this.shard} in term ${this.term}, restored in ${ms} ms`)
      this.onChange()
    }
    try {
      await this.#logs.restore(this.#claim, onBegun)
      return undefined
    } catch (error) {
      // If the logs are open, the restore has succeeded and `onBegun` has thrown, which is a bug.
      if (this.isOpen) throw error
      if (this.state !== 'restoring') return undefined
      const failure = `cannot restore shard ${this.shard} - ${(error as Error).message}`
      logger.error(failure, { about: 'cluster' })
      await this.release()
      return failure
    }
  }

  /** Runs once a second. */
  checkRestore(): void {
    this.#logs.checkRestore()
  }

  // ---- The catalog: see `CatalogUpdates` --------------------------------------------------------------------------

  updateAll(): void {
    this.#updates.updateAll()
  }

  update(name: TopicName): void {
    this.#updates.update(name)
  }

  addLog(name: TopicName, idPrefix: number): void {
    this.#updates.addLog(name, idPrefix)
  }

  removeLogs(names: readonly TopicName[]): void {
    this.#updates.removeLogs(names)
  }

  get aheadOfCatalog(): TopicPart[] {
    return this.#updates.aheadOfCatalog
  }

  sync(topic: TopicName, version: number): Promise<void> {
    return this.#updates.sync(topic, version)
  }

  // ---- Publishing: see `ShardPublishes` ---------------------------------------------------------------------------

  append(batch: Buffer): Promise<Buffer> {
    return this.#publishes.append(batch)
  }

  /** Runs once a second. */
  checkShares(): void {
    this.#shares.check(this.servedParts)
  }

  currentPart(target: Target): TopicPart | undefined {
    return this.#publishes.currentPart(target)
  }

  // ---- End ------------------------------------------------------------------------------------------------------

  /** Stops the deliveries of durable channels. Publishes and responses are still accepted. */
  stopDeliveries(): void {
    if (this.#term.beginFinishing()) this.onChange()
    this.#logs.setHandingOver(true)
  }

  /**
   * Holds back new deliveries, and waits for the messages in flight. Returns how many are left at
   * `endMs`.
   */
  finishHandlers(endMs: number, awaited: AwaitedLeases): Promise<number> {
    this.stopDeliveries()
    return finishHandlers(this.#context.clock, () => this.servedParts, endMs, awaited)
  }

  /** Whether the shard delivers to a connection of this node that has not asked for leases. */
  get hasPlainSubscribers(): boolean {
    const channels = this.servedParts.flatMap((part) => [...part.channels.values()])
    return channels.some(
      ({ isEphemeral, channel }) =>
        !isEphemeral && channel.subscribers.some(({ holder }) => holder === undefined),
    )
  }

  runningHandlers(awaited: AwaitedLeases): number {
    return runningHandlers(this.servedParts, awaited)
  }

  get servedParts(): readonly TopicPart[] {
    return this.#logs.served
  }

  /**
   * Ends the term with a last checkpoint, and a record after which the next leader need not wait
   * for a mandate to end. The successor in a handover claims the shard at once, and other nodes only
   * after `STEADY_MS.released`. Messages in flight are redelivered, unless they are leased.
   *
   * @param beforeCheckpoint called in the same tick as that checkpoint.
   * @param limitMs see {@link StreamTerm.stop}.
   */
  async release(
    beforeCheckpoint?: (parts: readonly TopicPart[]) => void,
    limitMs?: number,
  ): Promise<void> {
    // Wait for the former leader's mandate to end, because the leader after a release delivers
    // without waiting.
    if (!this.#mandate.hasFormerEnded) await this.#mandate.whenFormerEnded()
    if (!this.#term.beginClosing()) return
    this.onChange()
    await this.#mandate.waitFor(() => this.#publishes.isIdle, this.#context.quorumTimeoutMs)
    if (this.#hasEnded) return
    beforeCheckpoint?.(this.#logs.topics?.parts ?? [])
    this.#logs.close()
    // The next record lets another node deliver at once, and no log may change after that record.
    assert(this.#mandate.hasFormerEnded, `shard ${this.shard} is released during a former mandate`)
    assert(this.#logs.isClosed, `shard ${this.shard} is released with open logs`)
    await this.#term.stop(0, undefined, limitMs)
    if (!this.isReleased) return
    this.onChange()
    await this.#term.writer.written().catch(() => {
      this.#context.logger.warn(
        `NATS has not acknowledged the last checkpoints of shard ${this.shard}, so its next leader may deliver finished messages again`,
        { about: 'cluster', code: 'term_lost', shard: this.shard },
      )
    })
  }

  get #hasEnded(): boolean {
    return this.state === 'ended'
  }

  /**
   * Ends the term at once. No later term uses this term's local copy, which may have changes that
   * the stream lacks.
   */
  end(reason: string): void {
    if (!this.#hasEnded) this.#abandon(reason)
  }

  #abandon(reason: string): void {
    this.#mandate.revoke()
    this.#context.logger.warn(`no longer leading shard ${this.shard}: ${reason}`, {
      about: 'cluster',
      code: 'term_lost',
      shard: this.shard,
    })
    this.#term.close()
    this.#logs.close()
    this.onChange()
  }
}
