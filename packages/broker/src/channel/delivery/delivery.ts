// Hot: every slice that is delivered goes through here.

import { frameBytesAt, type TimestampNs } from '@tsq/protocol'

import { CLIENT_MAX_ATTEMPTS } from '../../settings/overrides.ts'
import type { Clock } from '../../time/clock.ts'
import type { Chunk } from '../../log/memory/chunk.ts'
import { millisecondsOf, publishedMsAt } from '../../log/reading/frame-time.ts'
import type { TopicLog } from '../../log/topic-log.ts'
import type { Subscriber } from '../consumers/subscriber.ts'
import { WAITING } from '../../window/cells.ts'
import type { Messages } from '../messages.ts'
import { FOR_HELD, FOR_REDELIVERY, type Wakeups } from '../wakeups.ts'
import { CopiedRun } from './copied-run.ts'
import type { FreshFrames } from './fresh-frames.ts'
import type { Redelivery } from './redelivery.ts'
import { deliverReframed, deliverReframedInParts } from './reframing.ts'
import type { ChannelCounts } from '../stats/stats.ts'
import { FrameFinder } from '../order/frame-finder.ts'
import type { HeldMessages } from '../order/held-messages.ts'
import { FRESH } from '../order/index/entries.ts'
import type { KeyScheduler } from '../order/key-scheduler.ts'
import type { DeliveredIds } from '../responses/delivered-ids.ts'
import { reportedAttempts } from '../responses/failures.ts'
import type { ChannelValues } from '../../settings/table.ts'
import type { ChannelState } from '../state.ts'
import type { RunLimits } from '../time/run-limits.ts'
import type { WindowView } from '../../window/window.ts'
import type { Logger } from '../../base/logger.ts'
import type { Screening, ScreeningResult } from './screening.ts'

/**
 * How many held messages may be skipped, for example as expired, before delivery
 * yields to the next turn.
 */
const MAX_SKIPPED = 4_096

interface DeliveryHost {
  readonly log: TopicLog
  readonly releasedSequence: number
  readonly logger: Logger
}

/**
 * Sends messages to a subscriber. Unread messages are sent as slices of the log. Redeliveries and
 * held messages are sent as copies.
 */
export class Delivery {
  readonly #channel: { readonly settings: ChannelValues }
  readonly #host: DeliveryHost
  readonly #clock: Clock
  readonly #window: WindowView
  readonly #messages: Messages
  readonly #fresh: FreshFrames
  readonly #redelivery: Redelivery
  readonly #held: HeldMessages
  readonly #heldFrames: FrameFinder
  readonly #ids: DeliveredIds
  readonly #runLimits: RunLimits
  readonly #counts: ChannelCounts
  readonly #screening: Screening
  readonly #stamp: TimestampNs = { high: 0, low: 0 }
  readonly #wakeups: Wakeups
  readonly #run = new CopiedRun()
  /** Lost messages that have not been logged yet. */
  #lost: { count: number; from: number; to: number } | undefined

  constructor(
    channel: { readonly settings: ChannelValues },
    host: DeliveryHost,
    clock: Clock,
    state: ChannelState,
    screening: Screening,
  ) {
    this.#channel = channel
    this.#host = host
    this.#clock = clock
    this.#window = state.window
    this.#messages = state.messages
    this.#fresh = state.fresh
    this.#redelivery = state.redelivery
    this.#held = state.held
    this.#heldFrames = new FrameFinder(state, FOR_HELD)
    this.#ids = state.ids
    this.#runLimits = state.runLimits
    this.#counts = state.counts
    this.#screening = screening
    this.#wakeups = state.wakeups
  }

  /** Delivers the next run of new messages. Returns false if none is available now. */
  deliverFresh(subscriber: Subscriber, wanted: number, released: number): boolean {
    const fresh = this.#fresh
    const previous = fresh.chunk
    const end = this.#screening.seek(released)
    if (end === 0) return false
    const turn = this.#redelivery.nextTurn()
    // The seek has moved the cursor up to the turn of a requeued message, which must be delivered
    // first.
    if (turn <= this.#window.cursor) return false
    const limit = Math.min(end, turn)
    const chunk = fresh.chunk!
    const chunkEnd = chunk.endSequence
    const sequence = this.#window.cursor
    const start = fresh.offset
    const count = fresh.take(this.#screening.countDeliverable(Math.min(wanted, limit - sequence)))
    // The first message has expired since `seek` checked it.
    if (count === 0) return false
    const { log } = this.#host
    const isFromMemory = sequence >= log.tailSequence
    if (!this.#screening.takesAll(subscriber)) this.#deliverSample(subscriber, chunk, start, count)
    else this.#send(subscriber, chunk, start, fresh.offset, count)
    if (isFromMemory) this.#counts.handedOut.add(subscriber, count)
    // Prefetch last: to make room for the read-ahead, the pool may evict this very chunk.
    if (chunk !== previous) log.prefetch(chunkEnd)
    return true
  }

  /**
   * Delivers from the cursor of a channel with `order_by`, up to the end of one run of frames. A
   * message is sent if its key is free, and held otherwise.
   */
  deliverInOrder(
    subscriber: Subscriber,
    wanted: number,
    released: number,
    scheduler: KeyScheduler,
  ): void {
    const fresh = this.#fresh
    const window = this.#window
    const previous = fresh.chunk
    const end = this.#screening.seek(released)
    if (end === 0) return
    const chunk = fresh.chunk!
    const { generation, endSequence } = chunk
    const { log } = this.#host
    let left = wanted
    let deliverableEnd = 0
    // Check the chunk's generation in every round. Indexing may start a disk read, for which the
    // pool may evict this chunk.
    while (
      left > 0 &&
      window.cursor < end &&
      chunk.generation === generation &&
      subscriber.room() > 0 &&
      scheduler.canDeliverAtCursor
    ) {
      const start = fresh.offset
      const isFromMemory = window.cursor >= log.tailSequence
      if (window.cursor >= deliverableEnd) {
        deliverableEnd =
          window.cursor + this.#screening.countDeliverable(Math.min(left, end - window.cursor))
      }
      const max = this.#screening.takesAll(subscriber) ? deliverableEnd - window.cursor : 0
      const count = scheduler.claimAtCursor(chunk, start, max)
      fresh.take(Math.max(count, 1))
      if (count === 0) {
        scheduler.holdAtCursor()
        continue
      }
      this.#send(subscriber, chunk, start, fresh.offset, count)
      if (isFromMemory) this.#counts.handedOut.add(subscriber, count)
      left -= count
    }
    if (chunk !== previous) log.prefetch(endSequence)
  }

  #send(subscriber: Subscriber, chunk: Chunk, start: number, end: number, count: number): void {
    const now = this.#clock.now()
    const sequence = this.#window.cursor
    // Put the messages in flight first, so that they are requeued if anything below throws.
    this.#messages.deliverNext(count, subscriber, now)
    this.#ids.record(chunk.bytes, start, sequence, count)
    if (this.#window.tracksPublishTime) {
      this.#recordPublishTimes(chunk.bytes, start, sequence, count, now)
    }
    const hasHeaders = chunk.hasHeaders(sequence)
    if (hasHeaders) this.#runLimits.noteRun(sequence, count, chunk.bytes, start)
    if (hasHeaders !== (subscriber.takesHeaders === true)) {
      if (!deliverReframedInParts(subscriber, chunk, start, end, count, hasHeaders))
        deliverReframed(subscriber, chunk.bytes, start, end, hasHeaders)
      return
    }
    chunk.borrow()
    subscriber.deliver(chunk.bytes.subarray(start, end), count, chunk)
  }

  /** Records the publish time of each message of a run, on the broker's clock. */
  #recordPublishTimes(
    bytes: Buffer,
    start: number,
    first: number,
    count: number,
    now: number,
  ): void {
    this.#clock.stamp(this.#stamp)
    const offset = millisecondsOf(this.#stamp.high, this.#stamp.low) - now
    let at = start
    for (let i = 0; i < count; i++) {
      this.#window.setPublishedAt(first + i, publishedMsAt(bytes, at) - offset)
      at += frameBytesAt(bytes, at)
    }
  }

  /**
   * Delivers those of the next `count` messages that are in the subscriber's sample. The other
   * messages are dropped, as in NSQ.
   */
  #deliverSample(subscriber: Subscriber, chunk: Chunk, start: number, count: number): void {
    let runStart = start
    let runCount = 0
    let at = start
    for (let i = 0; i < count; i++) {
      const next = at + frameBytesAt(chunk.bytes, at)
      const verdict = this.#screening.sample(subscriber)
      if (verdict === 'deliver') {
        runCount += 1
      } else {
        if (runCount > 0) this.#send(subscriber, chunk, runStart, at, runCount)
        runStart = next
        runCount = 0
        this.#screening.rejectNext(1, verdict)
      }
      at = next
    }
    if (runCount > 0) this.#send(subscriber, chunk, runStart, at, runCount)
  }

  /**
   * Copies messages awaiting redelivery, updates their attempt counts, and sends them as one run.
   */
  redeliver(subscriber: Subscriber, wanted: number): void {
    const now = this.#clock.now()
    const redelivery = this.#redelivery
    const run = this.#run
    run.clear()
    const position = this.#held.position()
    while (run.count < wanted && redelivery.isDue(position)) {
      const sequence = redelivery.peek()
      if (redelivery.droppedCount > 0 && this.#window.stateOf(sequence) !== WAITING) {
        redelivery.skip()
        continue
      }
      if (!redelivery.takesSuspects && this.#messages.isSuspect(sequence, false)) {
        redelivery.isolateNext()
        continue
      }
      const chunk = this.#chunkFor(sequence)
      if (chunk === undefined) continue
      const start = chunk.offsetOf(sequence)
      const { bytes } = chunk
      if (!run.reserve(bytes, start, Math.min(wanted, redelivery.length))) break
      const hasHeaders = chunk.hasHeaders(sequence)
      const dueMs = chunk.dueMsOf(sequence)
      const verdict = this.#screening.verdictFor(
        subscriber,
        sequence,
        bytes,
        start,
        hasHeaders,
        dueMs,
      )
      redelivery.shift()
      if (!this.#admit(sequence, subscriber, verdict)) continue
      this.#copy(sequence, subscriber, bytes, start, hasHeaders)
      this.#keep(sequence, subscriber, now)
    }
    this.#logLost()
    if (redelivery.takesSuspects && run.count > 0) subscriber.announceSuspect?.()
    run.send(subscriber)
  }

  /**
   * Sends the oldest held messages of a channel without a key scheduler as one run. Returns false
   * if this method must not be called again in this turn.
   */
  deliverHeld(subscriber: Subscriber, wanted: number): boolean {
    const now = this.#clock.now()
    const run = this.#run
    // Stop at the turn of the next requeued message, which must be delivered before the messages
    // from there on.
    const turn = this.#redelivery.nextTurn()
    const end = turn > this.#window.cursor ? Infinity : turn
    run.clear()
    let sequence = this.#held.oldest
    let taken = 0
    while (sequence < end && run.count < wanted && taken - run.count < MAX_SKIPPED) {
      if (!this.#addHeld(sequence, subscriber, wanted, now)) break
      taken += 1
      sequence = this.#held.next(sequence + 1)
    }
    const skipped = taken - run.count
    this.#logLost()
    run.send(subscriber)
    this.#heldFrames.prefetch()
    if (skipped < MAX_SKIPPED) return taken > 0
    this.#wakeups.requestTurn()
    return false
  }

  /** Like `#addChosen`, for a channel without a key scheduler. */
  #addHeld(sequence: number, subscriber: Subscriber, wanted: number, now: number): boolean {
    if (this.#messages.isSuspect(sequence, this.#window.held.has(sequence))) {
      this.#redelivery.pushSuspect(sequence)
      this.#messages.move(sequence, WAITING)
      return true
    }
    const frames = this.#heldFrames
    const chunk = frames.isWaitingForDisk ? undefined : frames.find(sequence, false)
    if (chunk === undefined) {
      if (this.#host.log.exists(sequence)) return false
      this.#dropLost(sequence)
      return true
    }
    const { bytes } = chunk
    const { offset } = frames
    if (!this.#run.reserve(bytes, offset, Math.min(wanted, this.#held.count))) return false
    const hasHeaders = chunk.hasHeaders(sequence)
    const dueMs = chunk.dueMsOf(sequence)
    const verdict = this.#screening.verdictFor(
      subscriber,
      sequence,
      bytes,
      offset,
      hasHeaders,
      dueMs,
    )
    if (verdict !== 'deliver' && this.#screening.roomTo(verdict) === 0) return false
    if (!this.#admit(sequence, subscriber, verdict)) return true
    this.#copy(sequence, subscriber, bytes, offset, hasHeaders)
    this.#keep(sequence, subscriber, now)
    return true
  }

  /**
   * Sends the scheduler's next choices as one run. Returns false if this method must not be called
   * again in this turn.
   */
  deliverByKey(subscriber: Subscriber, wanted: number, scheduler: KeyScheduler): boolean {
    const now = this.#clock.now()
    const run = this.#run
    run.clear()
    let skipped = 0
    while (run.count < wanted && skipped < MAX_SKIPPED && scheduler.readyCount > 0) {
      const { count } = run
      const sequence = scheduler.next()
      if (sequence !== 0 && !this.#addChosen(sequence, subscriber, wanted, scheduler, now)) break
      if (run.count === count) skipped += 1
    }
    this.#logLost()
    const waitsForDeadLetters = run.count === 0 && this.#screening.roomTo('expire') === 0
    run.send(subscriber)
    scheduler.frames.prefetch()
    if (skipped < MAX_SKIPPED) return !waitsForDeadLetters
    this.#wakeups.requestTurn()
    return false
  }

  /**
   * Handles a held message that the key scheduler chose. The message is added to the run, unless it
   * is a suspect, is lost, has expired or is not sampled. Returns false if the run must end before
   * this message.
   */
  #addChosen(
    sequence: number,
    subscriber: Subscriber,
    wanted: number,
    { index, frames }: KeyScheduler,
    now: number,
  ): boolean {
    const messages = this.#messages
    const isFresh = index.entries.has(sequence, FRESH)
    if (messages.isSuspect(sequence, isFresh)) {
      index.take(sequence)
      this.#redelivery.pushSuspect(sequence)
      messages.move(sequence, WAITING)
      return true
    }
    if (!frames.find(sequence)) {
      if (this.#host.log.exists(sequence)) return false
      this.#dropLost(sequence)
      return true
    }
    const { bytes, offset, hasHeaders } = frames
    if (!this.#run.reserve(bytes, offset, wanted)) return false
    const verdict = this.#screening.verdictFor(
      subscriber,
      sequence,
      bytes,
      offset,
      hasHeaders,
      frames.dueMs,
    )
    // The parent leaves its lane as a delivered message does, since it will come back.
    if (verdict === 'await children') index.take(sequence)
    if (verdict !== 'deliver' && this.#screening.roomTo(verdict) === 0) return false
    if (!this.#admit(sequence, subscriber, verdict)) return true
    this.#copy(sequence, subscriber, bytes, offset, hasHeaders)
    this.#keep(sequence, subscriber, now)
    index.take(sequence)
    return true
  }

  /**
   * Returns whether a message is to be delivered to the subscriber. Otherwise the message is
   * skipped, expired or filtered out here.
   */
  #admit(sequence: number, subscriber: Subscriber, verdict: ScreeningResult): boolean {
    // As in NSQ, a message that sampling skips counts as handed out.
    if (verdict === 'deliver' || verdict === 'skip') this.#counts.handedOut.add(subscriber, 1)
    if (verdict !== 'deliver') this.#screening.reject(sequence, verdict)
    return verdict === 'deliver'
  }

  /**
   * Copies a frame into the run. The message's own limit on run time is read from the original
   * frame, since the copy may lack the headers.
   */
  #copy(
    sequence: number,
    subscriber: Subscriber,
    bytes: Buffer,
    offset: number,
    hasHeaders: boolean,
  ): void {
    if (hasHeaders) this.#runLimits.noteRun(sequence, 1, bytes, offset)
    this.#run.copy(subscriber, bytes, offset, hasHeaders)
  }

  /** Puts the message that was copied last in flight, and makes its frame part of the run. */
  #keep(sequence: number, subscriber: Subscriber, now: number): void {
    const run = this.#run
    const attempts = this.#markRedelivered(sequence, subscriber, now)
    if (attempts > CLIENT_MAX_ATTEMPTS) this.#counts.hasExceededClientLimit = true
    run.keep(
      subscriber.mayDiscard === false
        ? attempts
        : reportedAttempts(attempts, this.#channel.settings),
    )
    this.#ids.record(run.bytes, run.last, sequence, 1)
    this.#host.log.noteRandomUse(frameBytesAt(run.bytes, run.last))
    if (this.#window.tracksPublishTime)
      this.#recordPublishTimes(run.bytes, run.last, sequence, 1, now)
  }

  /** Delivers the next suspect, unless that message must be read from disk first. */
  deliverSuspect(subscriber: Subscriber): void {
    this.#redelivery.takesSuspects = true
    try {
      this.redeliver(subscriber, 1)
    } finally {
      this.#redelivery.takesSuspects = false
    }
  }

  /**
   * Logs the messages that were found to be lost. One line covers them all, since whole segments
   * may be lost.
   */
  #logLost(): void {
    if (this.#lost === undefined) return
    const { count, from, to } = this.#lost
    this.#lost = undefined
    const which = count === 1 ? `message ${from}` : `${count} messages from ${from} to ${to}`
    this.#host.logger.error(`${which} cannot be read from disk and will not be redelivered`)
  }

  /**
   * Puts a message in flight again, and returns its attempts. If that throws, the message is queued
   * behind the backlog, so that one faulty message cannot block the channel.
   */
  #markRedelivered(sequence: number, subscriber: Subscriber, now: number): number {
    try {
      return this.#messages.deliver(sequence, subscriber, now)
    } catch (error) {
      if (this.#window.stateOf(sequence) === WAITING) {
        this.#redelivery.pushBehind(sequence, this.#window.cursor, this.#host.releasedSequence)
      }
      throw error
    }
  }

  /**
   * Returns the chunk that holds the next message to redeliver. Returns undefined if the chunk must
   * be read from disk first, or if the message is lost. A lost message is dropped.
   */
  #chunkFor(sequence: number): Chunk | undefined {
    const { log } = this.#host
    const chunk = log.chunkAt(sequence) ?? log.readRandom(sequence)
    if (chunk !== undefined) return chunk
    if (log.exists(sequence)) {
      this.#wakeups.waitForDisk(FOR_REDELIVERY)
      log.requestRandom(sequence)
      return undefined
    }
    this.#redelivery.shift()
    this.#dropLost(sequence)
    return undefined
  }

  #dropLost(sequence: number): void {
    this.#messages.settle(sequence, 'dropped')
    this.#counts.unreadable += 1
    this.#lost ??= { count: 0, from: sequence, to: sequence }
    this.#lost.count += 1
    this.#lost.from = Math.min(this.#lost.from, sequence)
    this.#lost.to = Math.max(this.#lost.to, sequence)
  }
}
