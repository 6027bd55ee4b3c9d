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

/** What is needed to keep a stream small. */
export interface CompactorParts {
  readonly home: string
  /**
   * Whether every topic and channel is written again before a purge. Otherwise their last entries may predate the purged messages,
   * and an owner that continues the log would reuse their ids.
   */
  readonly restatesAll?: boolean
  readonly replicaStreams: Pick<ReplicaStreams, 'purge' | 'fullBecause'>
  readonly ledger: Ledger
  /** What the stream is a copy of. */
  readonly kept: Kept
  readonly outgoing: Outgoing
  /** `record` is the last one that the own disk can do without. */
  readonly file: { readonly record: number }
  readonly clock: Clock
  readonly note: Note
  /** Told why a round ended early. The next one does the rest. */
  onFailure(error: unknown): void
}

/**
 * Keeps a stream small: purges its head, and copies forward what a slow channel still needs of it.
 *
 * Before a purge everything that only the head says is written again. The purge waits for that, and for all that was to be
 * written before: perhaps the end of a channel is among it, and nothing else needed what is purged. So a purge needs no fence.
 * It only removes what acknowledged records have settled, whoever owns the stream when it arrives.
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

  /** The last record that was ever to be purged. */
  purgedRecord = 0

  /** How much was written again because a slow channel still needs it. */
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

  /** A round that is under way ends where it next waits. */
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
      'what is purged says nothing that is not said again',
    )
    this.purgedRecord = last
    await replicaStreams.purge(home, last + 1)
    ledger.purged(last)
  }

  /** Writes again what was last written in a record up to `last`. What is gone since needs nothing: its end is on its way. */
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

  /** Copies no more than a purge is worth: the originals can go then, so that the stream never has all of them twice. */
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
    const text = 'messages cannot be read from this disk any more; it grows until they are settled'
    this.#parts.note('error', text)
  }
}
