// Hot: takes every batch that is published to a replicated topic.

import {
  BATCH_HEADER_BYTES,
  type ReplicaEvents,
  Holes,
  PublishFailure,
  type Run,
  type TopicReplica,
  writeBatchHeader,
} from '@tsq/broker'

import type { Acknowledged } from '../record/draft.ts'
import { channelHead } from '../record/entries.ts'
import type { StreamWriter } from './writer.ts'
import { ENTRY } from '../record/record.ts'

/** How many failed ranges are remembered for publishers that have not been notified yet. */
const MAX_FAILED_RANGES = 1_024

const header = Buffer.allocUnsafeSlow(BATCH_HEADER_BYTES)

/** Replicates one topic to a stream. */
export class ReplicatedTopic implements TopicReplica, Acknowledged {
  ackedSequence = Infinity
  readonly endAtStart: number
  readonly #writer: StreamWriter
  readonly #epoch: number
  readonly #events: ReplicaEvents
  /** The sequence number after the last message passed to the writer. */
  #takenSequence = 0
  readonly #failed = new Holes()
  #failure: PublishFailure | undefined

  constructor(writer: StreamWriter, epoch: number, events: ReplicaEvents, endAtStart: number) {
    this.endAtStart = endAtStart
    this.#writer = writer
    this.#epoch = epoch
    this.#events = events
    writer.join(this)
  }

  get refusal(): string | undefined {
    return this.#writer.refusalFor(false, this.#epoch)
  }

  get deadLetterRefusal(): string | undefined {
    return this.#writer.refusalFor(true, this.#epoch)
  }

  get timeoutMs(): number {
    return this.#writer.quorumTimeoutMs
  }

  written(): Promise<void> {
    return this.#writer.written()
  }

  failureOf(from: number, to: number): PublishFailure | undefined {
    return this.#failed.countIn(from, to) > 0 ? this.#failure : undefined
  }

  takeBatches(runs: readonly Run[], count: number): void {
    if (this.ackedSequence === Infinity) this.ackedSequence = runs[0]!.firstSequence
    for (let i = 0; i < count; i++) {
      const run = runs[i]!
      const frames = run.chunk.bytes.subarray(run.start, run.end)
      const end = run.firstSequence + run.count
      writeBatchHeader(header, 0, frames, run, 0)
      this.#takenSequence = end
      this.#writer.put(ENTRY.batch, this.#epoch, [header, frames], { replica: this, end })
    }
    // Fail these messages too. They were accepted before the refusal began, but committed only
    // after the other waiting publishes had been failed.
    if (this.#writer.isRefusing) this.fail(this.#writer.refusal!)
  }

  /** Called when the messages below `end` are in the stream. */
  acked(end: number): void {
    // Ignore messages that have already been reported as failed.
    if (end <= this.ackedSequence) return
    this.ackedSequence = end === this.#takenSequence ? Infinity : end
    this.#events.onAcked()
  }

  /**
   * Fails the unacknowledged messages and returns their count. The messages may still reach the
   * stream later.
   */
  fail(reason: string): number {
    if (this.ackedSequence === Infinity) return 0
    const count = this.#takenSequence - this.ackedSequence
    this.#failed.add(this.ackedSequence, this.#takenSequence)
    this.#events.onFailed(this.ackedSequence, this.#takenSequence)
    const ranges = this.#failed.ranges()
    if (ranges.length > MAX_FAILED_RANGES) this.#failed.dropBelow(ranges[0]![1])
    this.#failure = new PublishFailure('replication', reason)
    this.ackedSequence = Infinity
    this.#events.onAcked()
    return count
  }

  takeState(state: Uint8Array): void {
    if (this.#writer.isRefusing) this.#writer.changes.addTopic(this.#epoch)
    else this.#writer.add(ENTRY.topic, this.#epoch, [state])
  }

  takeSettings(settings: Uint8Array): void {
    if (this.#writer.isRefusing) this.#writer.changes.addTopic(this.#epoch)
    else this.#writer.add(ENTRY.settings, this.#epoch, [settings])
  }

  takeChannel(name: string, checkpoint: readonly Uint8Array[], isRoutine: boolean): void {
    const writer = this.#writer
    if (writer.isRefusing) writer.changes.addChannel(this.#epoch, name)
    else if (!isRoutine || !writer.spacing.postpones(this.#epoch, name)) {
      writer.add(ENTRY.channel, this.#epoch, [channelHead(name), ...checkpoint])
    }
  }

  takeChannelChanges(name: string, changes: readonly Uint8Array[]): void {
    const writer = this.#writer
    // Send changes as soon as the quorum is back, even while publishes are still refused. Otherwise
    // a channel that changes while it is being encoded would never catch up.
    if (writer.isRefusing && writer.isWaitingLong) writer.changes.addChannel(this.#epoch, name)
    else writer.add(ENTRY.channelChanges, this.#epoch, [channelHead(name), ...changes])
  }

  rewriteChannel(name: string): void {
    const { spacing, changes } = this.#writer
    if (!spacing.postpones(this.#epoch, name)) changes.addChannel(this.#epoch, name)
  }

  channelDeleted(name: string): void {
    if (this.#writer.isRefusing) this.#writer.changes.addChannel(this.#epoch, name)
    else this.#writer.add(ENTRY.channelGone, this.#epoch, [Buffer.from(name)])
  }

  topicDeleted(): void {
    this.#writer.forget(this)
    if (this.#writer.isRefusing) this.#writer.changes.addTopic(this.#epoch)
    else this.#writer.add(ENTRY.topicGone, this.#epoch, [])
  }
}
