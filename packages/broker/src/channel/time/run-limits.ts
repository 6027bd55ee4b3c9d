// Hot: `noteRun` runs for every slice with headers that is delivered.

import {
  frameBytesAt,
  INVALID_RUN_TIME,
  MESSAGE_BODY_OFFSET,
  NO_RUN_TIME,
  RUN_TIME_HEADER,
  RUN_TIME_RULE,
  runTimeAt,
} from '@tsq/protocol'

import { WarningThreshold } from '../../base/warning-threshold.ts'
import { LogReader } from '../../log/reading/log-reader.ts'
import type { TopicLog } from '../../log/topic-log.ts'
import { maxInFlightMs, maxOwnRunMs, type TimeFlags } from '../../settings/values/time-limits.ts'
import { IN_FLIGHT } from '../../window/cells.ts'
import type { WindowView } from '../../window/window.ts'

/** Stands for the limit of a restored lease, until its message has been read. */
const UNREAD = -2
const MIN_PRUNED_SIZE = 64
/** A message that is further from the previous one is found faster through its segment's index. */
const MAX_SCANNED_GAP = 256

/**
 * Knows how long each message in flight may run.
 *
 * A message's own limit is noted at its delivery, while its frame is at hand, so that no renewal
 * has to read the log. Checkpoints do not store it. The messages of restored leases are therefore
 * read once, when the limit of one of them is first needed.
 *
 * An entry outlives its delivery, so that a response has nothing to do here. That is safe because a
 * message's headers never change. Such entries are removed whenever the table has doubled.
 */
export class RunLimits {
  readonly #log: TopicLog
  readonly #window: WindowView
  readonly #flags: TimeFlags
  readonly #warn: (text: string) => void
  /** By sequence number. Undefined until a message needs an entry. */
  #own: Map<number, number> | undefined
  #prunedSize = MIN_PRUNED_SIZE
  /** The restored leases whose messages no read has been tried for. */
  #restored: number[] | undefined
  #invalid: { count: number; readonly threshold: WarningThreshold } | undefined

  constructor(log: TopicLog, window: WindowView, flags: TimeFlags, warn: (text: string) => void) {
    this.#log = log
    this.#window = window
    this.#flags = flags
    this.#warn = warn
  }

  /** Notes the limits of `count` consecutive frames with headers, which are being delivered. */
  noteRun(first: number, count: number, frames: Buffer, start: number): void {
    for (let i = 0, at = start; i < count; i++, at += frameBytesAt(frames, at)) {
      const ownMs = runTimeAt(frames, at + MESSAGE_BODY_OFFSET)
      if (ownMs === NO_RUN_TIME) continue
      if (ownMs === INVALID_RUN_TIME) this.#warnOfInvalid()
      else this.#add(first + i, ownMs)
    }
  }

  /** A checkpoint has put this message back in flight. */
  noteRestored(sequence: number): void {
    this.#add(sequence, UNREAD)
    this.#restored ??= []
    this.#restored.push(sequence)
  }

  /**
   * How long after its delivery a message in flight can be kept by renewals or by TOUCH.
   *
   * @param channelMs the setting `max_run_time`.
   */
  limitOf(sequence: number, channelMs: number): number {
    if (this.#own?.get(sequence) === UNREAD) this.#readRestored(sequence)
    const ownMs = this.#own?.get(sequence)
    // A message that cannot be read now may have any limit, and no run is ended on a guess.
    if (ownMs === UNREAD) return maxOwnRunMs(this.#flags)
    return maxInFlightMs(this.#flags, ownMs ?? channelMs)
  }

  #add(sequence: number, ownMs: number): void {
    const own = (this.#own ??= new Map())
    if (own.size >= this.#prunedSize) {
      for (const one of own.keys()) if (this.#window.stateOf(one) !== IN_FLIGHT) own.delete(one)
      this.#prunedSize = Math.max(2 * own.size, MIN_PRUNED_SIZE)
    }
    own.set(sequence, ownMs)
  }

  /**
   * Blocks on the disk. The first call reads all restored messages in one pass, since they are
   * usually neighbours. A later one repeats only the read that is needed.
   */
  #readRestored(needed: number): void {
    const own = this.#own!
    const sequences = this.#restored?.toSorted((a, b) => a - b) ?? [needed]
    this.#restored = undefined
    const reader = new LogReader(this.#log, Infinity)
    let previous = 0
    for (const sequence of sequences) {
      if (own.get(sequence) !== UNREAD || this.#window.stateOf(sequence) !== IN_FLIGHT) continue
      if (sequence - previous > MAX_SCANNED_GAP) reader.resetScanner()
      previous = sequence
      const found = reader.find(sequence)
      if (found.kind === 'gap' && found.error !== undefined) continue
      const ownMs =
        found.kind === 'frame' && found.hasHeaders
          ? runTimeAt(found.bytes, found.start + MESSAGE_BODY_OFFSET)
          : NO_RUN_TIME
      if (ownMs > 0) own.set(sequence, ownMs)
      else own.delete(sequence)
    }
  }

  #warnOfInvalid(): void {
    const invalid = (this.#invalid ??= { count: 0, threshold: new WarningThreshold() })
    if (!invalid.threshold.advance(++invalid.count)) return
    this.#warn(
      `ignoring a header ${RUN_TIME_HEADER}, which must be ${RUN_TIME_RULE} (${invalid.count} so far)`,
    )
  }
}
