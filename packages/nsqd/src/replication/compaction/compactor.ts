import assert from 'node:assert/strict'

import { type Clock, type Note, type Steps, TimeSlicer } from '@tsq/broker'

import { StreamLost } from '../stream/chain.ts'
import { findDue, LIMITS, LIMITS_WHEN_FULL, type Limits } from './due.ts'
import { channelHead } from '../record/entries.ts'
import type { ReplicaStreams } from '../stream/replica-streams.ts'
import type { Kept, Outgoing } from './kept.ts'
import type { Ledger, Messages, Place, Stretch } from './ledger.ts'
import { PendingMessages } from './pending-messages.ts'
import { ENTRY } from '../record/record.ts'

const ROUND_MS = 10_000
const ROUND_WHEN_FULL_MS = 1_000

export interface CompactorParts {
  readonly home: string
  /**
   * Whether every topic and channel is rewritten before a purge. Otherwise their last entries may predate the purged messages,
   * and an owner that continues the log would reuse message ids.
   */
  readonly restatesAll?: boolean
  readonly replicaStreams: Pick<ReplicaStreams, 'purge' | 'fullBecause'>
  readonly ledger: Ledger
  readonly kept: Kept
  readonly outgoing: Outgoing
  /** Records after `record` must not be purged, because the local disk may not have synced their content. */
  readonly file: { readonly record: number }
  readonly clock: Clock
  readonly note: Note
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
    this.#pending = new PendingMessages(parts.kept, parts.outgoing, this.#slicer, limits)
  }

  /** The highest record for which a purge has been requested. */
  purgedRecord = 0

  /** Bytes copied forward for slow channels. */
  get copiedBytes(): number {
    return this.#pending.sentBytes
  }

  get #isFull(): boolean {
    return this.#parts.replicaStreams.fullBecause?.(this.#parts.home) !== undefined
  }

  get #limits(): Limits {
    return this.#isFull ? LIMITS_WHEN_FULL : this.#usualLimits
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
    const { ledger, kept, file } = this.#parts
    for (;;) {
      const due = await this.#slicer.run(findDue(ledger, file.record, kept, this.#limits))
      if (due === undefined) return
      if (due.what === 'purge') await this.#purge(due.last)
      else await this.#copyAll(due.stretches)
    }
  }

  // ---- Purging --------------------------------------------------------------------------------------------------

  async #purge(last: number): Promise<void> {
    const { home, replicaStreams, ledger } = this.#parts
    await this.#slicer.run(this.#stateAgain(last))
    await this.#pending.settled()
    assert(
      ledger.places().every(({ record }) => record > last),
      'all metadata was rewritten before the purge',
    )
    this.purgedRecord = last
    await replicaStreams.purge(home, last + 1)
    ledger.purged(last)
  }

  /** Rewrites the metadata whose latest version is in a record up to `last`. Skips deleted objects, whose deletion is queued. */
  *#stateAgain(last: number): Steps<void> {
    const { ledger, kept, outgoing, restatesAll = false } = this.#parts
    const isOld = (place: Place | undefined): boolean =>
      place !== undefined && (restatesAll || place.record <= last)
    if (isOld(ledger.owner)) outgoing.stateOwner()
    for (const [epoch, { state, settings, channels }] of ledger.topics) {
      const topic = kept.find(epoch)
      if (topic !== undefined && isOld(state)) outgoing.add(ENTRY.topic, epoch, [topic.state()])
      const said = isOld(settings) ? topic?.settings() : undefined
      if (said !== undefined) outgoing.add(ENTRY.settings, epoch, [said])
      for (const [name, place] of channels) {
        if (isOld(place)) yield* this.#stateChannel(epoch, name)
      }
      yield
    }
  }

  *#stateChannel(epoch: number, name: string): Steps<void> {
    const topic = this.#parts.kept.find(epoch)
    if (topic === undefined) return
    const checkpoint = yield* topic.checkpoint(name)
    if (checkpoint === undefined) return
    this.#parts.outgoing.add(ENTRY.channel, epoch, [channelHead(name), ...checkpoint])
  }

  /** Copies only one purge's worth, so that the originals are purged before the stream holds the whole backlog twice. */
  async #copyAll(stretches: readonly Stretch[]): Promise<void> {
    const enough = this.copiedBytes + this.#limits.purgeBytes
    for (const stretch of stretches) {
      await this.#copyForward(stretch)
      if (this.copiedBytes > enough) return
    }
  }

  async #copyForward(stretch: Stretch): Promise<void> {
    const left: [epoch: number, messages: Messages][] = []
    for (const [epoch, ranges] of stretch.messages) {
      for (const messages of ranges.values()) {
        for (const unread of await this.#pending.send(epoch, messages)) left.push([epoch, unread])
      }
    }
    await this.#pending.settled()
    stretch.messages.clear()
    if (left.length === 0) return
    stretch.isOnlyCopy = true
    for (const [epoch, messages] of left) stretch.add(epoch, messages)
    this.#reportLoss()
  }

  #reportLoss(): void {
    if (this.#hasReportedLoss) return
    this.#hasReportedLoss = true
    const text =
      'cannot compact: some unfinished messages are unreadable on the local disk. The stream grows until they are finished or dropped'
    this.#parts.note('error', text)
  }
}
