import type { HandlerResult } from '@tsq/protocol'

import type { Logger } from '../../base/logger.ts'
import { PublishFailure } from '../../log/outcomes.ts'
import type { FoundFrame } from '../../log/reading/found-frame.ts'
import { LogReader } from '../../log/reading/log-reader.ts'
import type { TopicLog } from '../../log/topic-log.ts'
import type { Moves } from '../../storage/moves.ts'
import type { Clock } from '../../time/clock.ts'
import type { WindowView } from '../../window/window.ts'
import type { Owner } from '../consumers/subscriber.ts'
import type { LastErrors } from '../leases/last-errors.ts'
import { encodeDroppedRecord, encodeRecord, type EndDetails, type Ending } from './format.ts'

/** Records are written once they take this much memory. */
const WRITE_BYTES = 256 * 1024
/** A reader uses the segment's index to reach a message that is more than this many ahead. */
const MAX_SKIPPED = 256
const WARN_INTERVAL_MS = 60_000

/** The log that stores a channel's records. */
export interface RecordLog {
  readonly log: TopicLog
  /** Appends the record of the message with this sequence number and frame. @throws {PublishFailure} */
  append(record: Buffer, sequence: number, frame: FoundFrame, ending: Ending): void
  /** Writes what was appended. */
  commit(): void
  /** Notes that records are missing up to this time, in Unix ms. */
  markMissing(untilMs: number): void
  /** Saves that time now, and which records a later message has outdated. */
  saveMarks(): void
}

/** What recording needs of the channel and its log. */
export interface RecorderHost {
  readonly channel: {
    readonly name: string
    readonly epoch: number
    readonly settings: { readonly droppedTo?: string | undefined; readonly keepResults: boolean }
    requestTurn(): void
  }
  readonly part: {
    readonly log: TopicLog
    readonly moves: Moves
    readonly pins: Set<{ from: number }>
    readonly logger: Logger
    readonly kept: { isOutdated(sequence: number): boolean } | undefined
  }
  readonly window: WindowView
  readonly clock: Clock
  readonly messages: {
    readonly discardedCount: number
    readonly lastErrors: LastErrors | undefined
    interruptionsOf(sequence: number): number
  }
  /** Undefined while the logs are still being opened. @throws {PublishFailure} */
  recordLog(): RecordLog | undefined
}

/**
 * Writes a record of each message that ends, for `keep_finished`. See docs/dev/jobs.md#finished-records.
 *
 * A message is settled at once, and is copied at the end of the turn, or before a checkpoint if that
 * comes first. It then counts as moved, so nothing on disk says that it has ended until its record
 * is durable. A record that cannot be written is given up, since a retry would have to keep the
 * message and delay the checkpoints.
 */
export class Recorder {
  /** When a message last ended without a record, in Unix ms; 0 if none did. */
  missingUntilMs = 0
  readonly #host: RecorderHost
  /** The messages without a record yet, and the details of each. */
  #sequences: number[] = []
  #details: EndDetails[] = []
  /** The pending messages whose record has outlasted their ending in a crash. */
  #recorded: Map<number, Ending> | undefined
  /** Keeps the messages without a record in the log. */
  readonly #pin = { from: Infinity }
  /** To add to a time on the broker's clock to get Unix ms. It is read once a turn. */
  #offsetMs = 0
  #missingCount = 0
  /** The channel's count of discarded messages at the last flush. */
  #discardedCount: number
  /** How soon the latest gap must be saved. */
  #gap: 'saved' | 'due at checkpoint' | 'due now' = 'saved'
  #nextWarningMs = 0

  constructor(host: RecorderHost) {
    this.#host = host
    this.#discardedCount = host.messages.discardedCount
  }

  /** How many records wait for the end of the turn. */
  get count(): number {
    return this.#sequences.length
  }

  /**
   * Must be called before the message is settled.
   *
   * @param consumer the one that has finished it.
   * @param given what that consumer's handler has returned.
   */
  add(sequence: number, ending: Ending, consumer?: Owner, given?: HandlerResult): void {
    const { channel, part, window, clock, messages } = this.#host
    // The record of an earlier job's dead letter would pass for the latest with its id. A consumer
    // of dead letters may have handled or moved them, which is no drop.
    if (this.isForDeadLetters && (consumer !== undefined || part.kept!.isOutdated(sequence))) return
    if (this.#recorded !== undefined && this.#takeRecorded(sequence) === ending) return
    if (this.count === 0) {
      this.#offsetMs = clock.wallMs() - clock.now()
      part.pins.add(this.#pin)
      channel.requestTurn()
    }
    this.#pin.from = Math.min(this.#pin.from, sequence)
    const { epoch } = channel
    const attempts = window.find(sequence) === -1 ? 0 : window.attemptsOf(sequence)
    const failure = messages.lastErrors?.latest(sequence)
    const startedMs = consumer
      ? Math.floor(window.deliveredAtOf(sequence) + this.#offsetMs)
      : failure?.run?.startedMs
    const by = consumer ? consumer.name : failure?.run?.by
    const interruptions = messages.interruptionsOf(sequence)
    const error = failure?.text
    const result = channel.settings.keepResults ? given : undefined
    const last = this.#details.at(-1)
    const isAlike =
      last?.ending === ending &&
      last.epoch === epoch &&
      last.attempts === attempts &&
      last.startedMs === startedMs &&
      last.by === by &&
      last.interruptions === interruptions &&
      last.error === error &&
      last.result === result
    this.#sequences.push(sequence)
    this.#details.push(
      isAlike ? last : { ending, epoch, attempts, startedMs, by, interruptions, error, result },
    )
  }

  /** Whether the channel keeps dead letters, whose records join those of their jobs' channel. */
  get isForDeadLetters(): boolean {
    return this.#host.channel.settings.droppedTo !== undefined
  }

  /** Records a dead letter that the channel counts as dropped, which then leaves no gap. */
  addDropped(sequence: number): void {
    this.#discardedCount += 1
    this.add(sequence, 'dropped')
  }

  /** Leaves out the messages that were recorded before a crash. */
  forget(isRecorded: (sequence: number) => boolean): void {
    this.#details = this.#details.filter((_, i) => !isRecorded(this.#sequences[i]!))
    this.#sequences = this.#sequences.filter((sequence) => !isRecorded(sequence))
    if (this.count === 0) this.clear()
  }

  /** Notes the records of messages that are pending again after a crash. The same ending gets no second one. */
  expectAgain(endings: Map<number, Ending>): void {
    this.#recorded = endings.size > 0 ? endings : undefined
  }

  #takeRecorded(sequence: number): Ending | undefined {
    const endings = this.#recorded!
    const ending = endings.get(sequence)
    endings.delete(sequence)
    this.expectAgain(endings)
    return ending
  }

  /** Notes that messages may have ended without records until now. The next flush saves that. */
  noteGap(): void {
    this.missingUntilMs = this.#host.clock.wallMs()
    this.#gap = 'due now'
    this.#host.channel.requestTurn()
  }

  /** Like {@link flush}, and saves any gap, so that no crash keeps a discard and loses its gap. */
  flushForCheckpoint(): void {
    this.#noteDiscards()
    if (this.#gap !== 'saved') this.#gap = 'due now'
    this.flush()
  }

  /** Writes the waiting records. It must not be called during a delivery or another write. */
  flush(): void {
    const hasNewGap = this.#noteDiscards() || this.#gap === 'due now'
    if (this.count === 0 && !hasNewGap) return
    let target: RecordLog | undefined
    let next = 0
    try {
      target = this.#host.recordLog()
      if (target === undefined) return
      while (next < this.count) next = this.#writeSome(target, next)
    } catch (error) {
      if (next < this.count) this.#giveUp(this.count - next, error as Error)
      if (!(error instanceof PublishFailure)) {
        this.clear()
        throw error
      }
    }
    this.clear()
    target?.markMissing(this.missingUntilMs)
    if (this.#gap !== 'due now') return
    target?.saveMarks()
    this.#gap = target === undefined ? 'due at checkpoint' : 'saved'
  }

  /** An empty, a seek, sampling and `max_depth` do not read what they discard, so they leave a gap. */
  #noteDiscards(): boolean {
    const { messages, clock } = this.#host
    const hasNew = messages.discardedCount > this.#discardedCount
    this.#discardedCount = messages.discardedCount
    if (!hasNew) return false
    this.missingUntilMs = clock.wallMs()
    if (this.#gap === 'saved') this.#gap = 'due at checkpoint'
    return true
  }

  /** Makes one write, and returns the index of the first message that is not in it. */
  #writeSome(target: RecordLog, first: number): number {
    const { log, moves } = this.#host.part
    const sequences = this.#sequences
    const reader = new LogReader(log, Infinity)
    const from = target.log.endSequence
    let next = first
    try {
      for (let bytes = 0; next < sequences.length && bytes < WRITE_BYTES; next++) {
        const sequence = sequences[next]!
        if (next > 0 && sequence - sequences[next - 1]! > MAX_SKIPPED) reader.resetScanner()
        const found = reader.find(sequence)
        if (found.kind === 'gap') {
          this.#giveUp(1, found.error ?? new Error('the message is no longer stored'))
          continue
        }
        const record = this.isForDeadLetters
          ? encodeDroppedRecord(found, this.#details[next]!.epoch)
          : encodeRecord(found, this.#details[next]!)
        target.append(record, sequence, found, this.#details[next]!.ending)
        bytes += record.length
      }
    } catch (error) {
      // The records before a refusal are written. The next call then meets it again.
      if (next === first || !(error instanceof PublishFailure)) throw error
    }
    const to = target.log.endSequence
    if (to === from) return next
    target.commit()
    const failed = to - from - target.log.countBetween(from, to)
    if (failed > 0) this.#giveUp(failed, target.log.failure ?? new Error('the write has failed'))
    if (failed === to - from) return next
    for (let i = first; i < next; i++) moves.add(sequences[i]!, target.log, from, to)
    return next
  }

  #giveUp(count: number, { message }: Error): void {
    const { channel, part, clock } = this.#host
    this.missingUntilMs = clock.wallMs()
    this.#missingCount += count
    if (clock.now() < this.#nextWarningMs) return
    this.#nextWarningMs = clock.now() + WARN_INTERVAL_MS
    part.logger.warn(
      `channel(${channel.name}): messages end without a record, despite keep_finished (${this.#missingCount} so far) - ${message}`,
      { about: 'jobs' },
    )
  }

  /** Forgets the waiting records. */
  clear(): void {
    this.#sequences = []
    this.#details = []
    this.#pin.from = Infinity
    this.#host.part.pins.delete(this.#pin)
  }
}
