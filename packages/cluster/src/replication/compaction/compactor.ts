import assert from 'node:assert/strict'

import { type Clock, type Logger, type Steps, TimeSlicer } from '@tsq/broker'

import { StreamLost } from '../stream/fenced-appender.ts'
import { findNextStep, LIMITS, LIMITS_WHEN_FULL, type Limits, limitsWithin } from './due.ts'
import { channelHead } from '../record/entries.ts'
import type { ReplicaStreams } from '../stream/replica-streams.ts'
import type { ReplicationSource, EntrySink } from '../stream/source.ts'
import type { StreamIndex, Messages, RecordLocation, PurgeRange } from '../stream/stream-index.ts'
import { PendingMessages } from './pending-messages.ts'
import { ENTRY } from '../record/record.ts'

const ROUND_MS = 10_000
const ROUND_WHEN_FULL_MS = 1_000

export interface CompactorParts {
  readonly streamName: string
  /**
   * Whether every topic and channel is rewritten before a purge. Otherwise their last entries may predate the purged messages,
   * and an owner that continues the log would reuse message ids.
   */
  readonly rewritesAll?: boolean
  readonly replicaStreams: Pick<ReplicaStreams, 'purge' | 'fullBecause' | 'space' | 'spareBytesIn'>
  readonly streamIndex: StreamIndex
  readonly source: ReplicationSource
  readonly outgoing: EntrySink
  /** Records after `record` must not be purged, because the local disk may not have synced their content. */
  readonly file: { readonly record: number }
  /** Whether the stream is getting messages that {@link source} does not list yet, and that would be purged. */
  readonly isSuspended?: () => boolean
  readonly clock: Clock
  readonly logger: Logger
  /** Called when a round fails. The next round continues the work. */
  onFailure(error: unknown): void
}

/**
 * Keeps a stream small: purges its head, after copying forward the messages that a slow channel still needs.
 *
 * Metadata whose latest version is in the head is rewritten first. The purge waits until that and every earlier write is
 * acknowledged, because one of them may be the channel deletion that made the head unnecessary. A purge therefore needs no
 * fencing: whoever owns the stream when it arrives, it removes only what acknowledged records have superseded.
 */
export class Compactor {
  readonly #parts: CompactorParts
  readonly #usualLimits: Limits
  #cancel: (() => void) | undefined
  readonly #slicer: TimeSlicer
  readonly #pending: PendingMessages
  #hasReportedLoss = false

  constructor(parts: CompactorParts, limits = LIMITS) {
    this.#parts = parts
    this.#usualLimits = limits
    this.#slicer = new TimeSlicer(parts.clock)
    this.#pending = new PendingMessages(parts.source, parts.outgoing, this.#slicer, limits)
  }

  /** The highest record for which a purge has been requested. */
  purgedRecord = 0

  /** Bytes copied forward for slow channels. */
  get copiedBytes(): number {
    return this.#pending.sentBytes
  }

  get #isFull(): boolean {
    const { replicaStreams, streamName } = this.#parts
    // On a shared disk, nsqd reaches its own reserve before NATS counts as full.
    if (replicaStreams.space?.isLow === true) return true
    return replicaStreams.fullBecause?.(streamName) !== undefined
  }

  get #limits(): Limits {
    if (this.#isFull) return LIMITS_WHEN_FULL
    const { replicaStreams, streamIndex, streamName } = this.#parts
    const spareBytes = Math.min(
      replicaStreams.space?.spareBytes ?? Infinity,
      replicaStreams.spareBytesIn?.(streamName) ?? Infinity,
    )
    return limitsWithin(this.#usualLimits, spareBytes, streamIndex.bytes)
  }

  /** Schedules the next round. */
  start(): void {
    if (this.#slicer.isStopped) return
    this.#cancel = this.#parts.clock.after(
      this.#isFull ? ROUND_WHEN_FULL_MS : ROUND_MS,
      () => void this.#run(),
    )
  }

  /** A running round ends at its next `await`. */
  stop(): void {
    this.#slicer.stop()
    this.#cancel?.()
  }

  async #run(): Promise<void> {
    try {
      await this.#round()
    } catch (error) {
      if (error instanceof StreamLost) this.stop()
      else if (!this.#slicer.isStopped) this.#parts.onFailure(error)
    }
    this.start()
  }

  async #round(): Promise<void> {
    const { streamIndex, source, file } = this.#parts
    while (this.#parts.isSuspended?.() !== true) {
      const due = await this.#slicer.run(
        findNextStep(streamIndex, file.record, source, this.#limits),
      )
      if (due === undefined) return
      if (due.what === 'purge') await this.#purge(due.last)
      else await this.#copyAll(due.purgeRanges)
    }
  }

  // ---- Purging --------------------------------------------------------------------------------------------------

  async #purge(last: number): Promise<void> {
    const { streamName, replicaStreams, streamIndex } = this.#parts
    await this.#slicer.run(this.#rewriteMetadata(last))
    await this.#pending.settled()
    assert(
      streamIndex.locations().every(({ record }) => record > last),
      'all metadata was rewritten before the purge',
    )
    this.purgedRecord = last
    await replicaStreams.purge(streamName, last + 1)
    streamIndex.purged(last)
  }

  /** Rewrites the metadata whose latest version is in a record up to `last`. Skips deleted objects, whose deletion is queued. */
  *#rewriteMetadata(last: number): Steps<void> {
    const { streamIndex, source, outgoing, rewritesAll = false } = this.#parts
    const isOld = (location: RecordLocation | undefined): boolean =>
      location !== undefined && (rewritesAll || location.record <= last)
    if (isOld(streamIndex.owner)) outgoing.writeOwnerRecord()
    for (const [epoch, { state, settings, channels }] of streamIndex.topics) {
      const topic = source.find(epoch)
      if (topic !== undefined && isOld(state)) outgoing.add(ENTRY.topic, epoch, [topic.state()])
      const overrides = isOld(settings) ? topic?.settings() : undefined
      if (overrides !== undefined) outgoing.add(ENTRY.settings, epoch, [overrides])
      for (const [name, location] of channels) {
        if (isOld(location)) yield* this.#rewriteChannel(epoch, name)
      }
      yield
    }
  }

  *#rewriteChannel(epoch: number, name: string): Steps<void> {
    const topic = this.#parts.source.find(epoch)
    if (topic === undefined) return
    const checkpoint = yield* topic.checkpoint(name)
    if (checkpoint === undefined) return
    this.#parts.outgoing.add(ENTRY.channel, epoch, [channelHead(name), ...checkpoint])
  }

  /** Copies only one purge's worth, so that the originals are purged before the stream holds the whole backlog twice. */
  async #copyAll(purgeRanges: readonly PurgeRange[]): Promise<void> {
    const { purgeBytes, stepBytes = purgeBytes } = this.#limits
    const enough = this.copiedBytes + stepBytes
    for (const purgeRange of purgeRanges) {
      await this.#copyForward(purgeRange)
      if (this.copiedBytes > enough) return
    }
  }

  async #copyForward(purgeRange: PurgeRange): Promise<void> {
    const left: [epoch: number, messages: Messages][] = []
    for (const [epoch, ranges] of purgeRange.messages) {
      for (const messages of ranges.values()) {
        for (const unread of await this.#pending.send(epoch, messages)) left.push([epoch, unread])
      }
    }
    await this.#pending.settled()
    purgeRange.messages.clear()
    if (left.length === 0) return
    purgeRange.isOnlyCopy = true
    for (const [epoch, messages] of left) purgeRange.add(epoch, messages)
    this.#reportLoss()
  }

  #reportLoss(): void {
    if (this.#hasReportedLoss) return
    this.#hasReportedLoss = true
    const text =
      'cannot compact: some unfinished messages are unreadable on the local disk. The stream grows until they are finished or dropped'
    this.#parts.logger.error(text)
  }
}
