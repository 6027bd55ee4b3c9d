import { type ChannelName, frameBytesAt, type TopicName } from '@tsq/protocol'
import { isFull } from '@tsq/protocol/system-errors'

import { RETRY_MS, type Alarms, type AlarmTarget } from '../../time/alarms.ts'
import { type Failure, FAILURES } from '../responses/failures.ts'
import { NumberQueue } from '../queues.ts'
import { FOR_DEAD_LETTER, type Wakeups } from '../wakeups.ts'
import type { WindowView } from '../../window/window.ts'
import type { Clock } from '../../time/clock.ts'
import type { TopicLog } from '../../log/topic-log.ts'
import { type AckWaiter, PublishFailure, type PublishOutcome } from '../../log/outcomes.ts'
import type { Owner } from '../consumers/subscriber.ts'
import type { Moves, SuccessorLog } from '../../storage/moves.ts'
import type { PartTraits } from '../../storage/part-kind.ts'
import { type ErrorText, ErrorTexts } from './error-texts.ts'
import { isParent } from '../../log/parents.ts'
import { encodeDeadLetter } from './format.ts'
import type { Settler } from '../responses/settler.ts'
import type { Chunk } from '../../log/memory/chunk.ts'
import type { ChannelValues } from '../../settings/table.ts'

/** The maximum number of dead letters written per turn. */
const MAX_AT_ONCE = 1_024
/** A turn writes no further dead letter once it has written this much. */
const MAX_BYTES_AT_ONCE = 4 * 1024 * 1024
/**
 * The maximum number of dead letters whose messages are still listed in a checkpoint. Recovery scans twice as many, so
 * that none of these messages is redelivered after a crash.
 */
const MAX_UNSAVED = 50_000
/** The number of queue entries per message. */
const FIELDS = 4

/** Prevents the deletion of dead letters from this sequence number on. */
export interface Pin {
  from: number
}

/** The topic part that stores a channel's dead letters. */
export interface DeadLetterTopic {
  readonly endSequence: number
  readonly log: SuccessorLog
  readonly pins: Set<Pin>
  readonly kept: { markOutdated(sequence: number): void; noteDeadParent(): void } | undefined
  readonly intake: {
    publishDeadLetter(letter: Buffer): void
    awaitAck(waiter: AckWaiter): void
    outcomeOf(from: number, to: number): PublishOutcome
  }
}

/** What dead-lettering needs of the source channel. */
export interface DeadLetterSource {
  readonly name: ChannelName
  readonly epoch: number
  readonly settler: Settler
  readonly settings: Pick<ChannelValues, 'keepFinished'>
  readonly checkpoints: { onceSaved(saved: () => void): void }
}

/** What dead-lettering needs of the source topic. */
export interface DeadLetterHost<C> {
  readonly name: TopicName
  readonly traits: PartTraits
  readonly log: TopicLog
  readonly moves: Moves
  /** The channel's dead-letter topic. @throws {PublishFailure} */
  deadTopic(channel: C): DeadLetterTopic
  /** Undefined unless publishers give ids. */
  readonly reusedIds:
    | { died(channel: ChannelName, sequence: number, chunk: Chunk): boolean }
    | undefined
  /** Requests a checkpoint soon. No more dead letters are written until then. */
  channelAwaitsSave(channel: C): void
}

/**
 * Publishes messages that used up their attempts to the channel's dead-letter topic. A message stays pending until its
 * dead letter is acknowledged. Failed publishes are retried.
 *
 * If the retry finds no room either, the messages release their ordering keys, since only later messages can free space.
 */
export class DeadLetters<C extends DeadLetterSource> implements AckWaiter, AlarmTarget {
  alarmAt = Infinity
  alarmSlot = -1
  readonly #wakeups: Wakeups
  readonly #channel: C
  readonly #host: DeadLetterHost<C>
  readonly #window: WindowView
  readonly #clock: Clock
  readonly #alarms: Alarms
  /**
   * For each message without a dead letter yet: sequence number, failure reason, failure time and
   * consumer id.
   */
  readonly #waiting = new NumberQueue()
  /**
   * For each dead letter that is not acknowledged yet: its sequence number, followed by its
   * message's entry from `#waiting`.
   */
  readonly #sent = new NumberQueue()
  /** The names of the consumers in these queues, by id. */
  readonly #consumers = new Map<number, string>()
  readonly #errors = new ErrorTexts()
  #topic: DeadLetterTopic | undefined
  #pin: Pin = { from: Infinity }
  /** The number of dead letters whose messages may still be listed in the last checkpoint. */
  #unsaved = 0
  #retryAt = 0
  /** Since when no dead letter has fitted on the disk; Infinity while they do. */
  #fullSinceMs = Infinity
  /** Whether the last attempt found no room. */
  #lacksRoom = false
  /** How much of `#waiting` has released its keys since the last attempt. */
  #releasedLength = 0

  constructor(
    channel: C,
    host: DeadLetterHost<C>,
    {
      window,
      wakeups,
      clock,
      alarms,
    }: { window: WindowView; wakeups: Wakeups; clock: Clock; alarms: Alarms },
  ) {
    this.#channel = channel
    this.#host = host
    this.#window = window
    this.#wakeups = wakeups
    this.#clock = clock
    this.#alarms = alarms
  }

  /** Messages that are not settled yet. */
  get count(): number {
    return this.#waiting.length / FIELDS + this.#sent.length / (FIELDS + 1)
  }

  /**
   * Adds a message, whose state must be `DEAD_LETTERING`. @param consumer the subscriber of its
   * last delivery.
   */
  add(sequence: number, why: Failure, consumer: Owner | undefined, report?: ErrorText): void {
    if (this.count === 0) this.#consumers.clear()
    this.#errors.set(sequence, report)
    if (consumer?.name !== undefined && !this.#consumers.has(consumer.id)) {
      this.#consumers.set(consumer.id, consumer.name)
    }
    this.#waiting.push(sequence)
    this.#waiting.push(FAILURES.indexOf(why))
    this.#waiting.push(this.#clock.wallMs())
    this.#waiting.push(consumer?.id ?? 0)
    this.#wakeups.requestTurn()
  }

  errorOf(sequence: number): string | undefined {
    return this.#errors.get(sequence)?.error
  }

  /** How many messages wait for room for their dead letters. */
  get unstoredCount(): number {
    return this.#lacksRoom ? this.#waiting.length / FIELDS : 0
  }

  /** Those messages, ascending. */
  unstored(): Float64Array {
    const at = (_: unknown, i: number): number => this.#waiting.at(i * FIELDS)
    return Float64Array.from({ length: this.unstoredCount }, at).toSorted()
  }

  /**
   * Forgets those of the messages whose dead letters are not written yet, and returns them. The
   * caller must rebuild the index.
   */
  withdraw(sequences: ReadonlySet<number>): number[] {
    const waiting = this.#waiting
    const withdrawn: number[] = []
    for (let left = waiting.length / FIELDS; left > 0; left--) {
      const sequence = waiting.peek()
      const isWithdrawn = sequences.has(sequence)
      for (let i = 0; i < FIELDS; i++) {
        const field = waiting.shift()
        if (!isWithdrawn) waiting.push(field)
      }
      if (!isWithdrawn) continue
      withdrawn.push(sequence)
      this.#errors.delete(sequence)
    }
    this.#releasedLength = 0
    if (waiting.length === 0) this.#fullSinceMs = Infinity
    return withdrawn
  }

  /** Publishes pending dead letters. */
  send(): void {
    if (this.#waiting.length === 0 || this.#wakeups.isWaitingForDisk(FOR_DEAD_LETTER)) return
    const now = this.#clock.now()
    if (now >= this.#retryAt) this.#attempt()
    if (now < this.#retryAt && now >= this.#fullSinceMs + RETRY_MS) this.#releaseKeys()
  }

  #releaseKeys(): void {
    for (; this.#releasedLength < this.#waiting.length; this.#releasedLength += FIELDS) {
      this.#channel.settler.releaseKey(this.#waiting.at(this.#releasedLength))
    }
  }

  #attempt(): void {
    // An index that was rebuilt meanwhile has the keys again.
    this.#releasedLength = 0
    this.#lacksRoom = false
    try {
      this.#moveTo(this.#host.deadTopic(this.#channel))
      this.#sendSome(this.#topic!)
    } catch (error) {
      if (!(error instanceof PublishFailure)) throw error
      this.#tryLater(error)
    }
    if (this.#sent.length > 0) this.#topic!.intake.awaitAck(this)
  }

  /** The dead-letter topic may have been deleted and recreated. */
  #moveTo(topic: DeadLetterTopic): void {
    if (topic === this.#topic) return
    this.acked()
    this.#topic?.pins.delete(this.#pin)
    this.#topic = topic
    this.#pin = { from: Infinity }
    topic.pins.add(this.#pin)
  }

  #sendSome(topic: DeadLetterTopic): void {
    const { log } = this.#host
    const waiting = this.#waiting
    let left = Math.min(MAX_AT_ONCE, MAX_UNSAVED - this.#unsaved)
    let bytes = 0
    for (; left > 0 && bytes < MAX_BYTES_AT_ONCE && waiting.length > 0; left--) {
      const sequence = waiting.peek()
      const chunk = log.chunkAt(sequence) ?? log.readRandom(sequence)
      if (chunk === undefined) {
        if (this.#loadOrDrop(sequence)) break
        continue
      }
      const start = chunk.offsetOf(sequence)
      log.noteRandomUse(frameBytesAt(chunk.bytes, start))
      const letter = encodeDeadLetter(chunk.bytes, start, chunk.hasHeaders(sequence), {
        from: `${this.#host.name}/${this.#channel.name}`,
        epoch: this.#channel.epoch,
        attempts: this.#window.attemptsOf(sequence),
        atMs: waiting.at(2),
        why: FAILURES[waiting.at(1)]!,
        by: this.#consumers.get(waiting.at(3)),
        error: this.#errors.get(sequence)?.error,
        stack: this.#errors.get(sequence)?.stack,
        runs: this.#errors.get(sequence)?.runs,
        hasAddedTime: this.#channel.settings.keepFinished !== 'off',
      })
      const isOutdated = this.#host.reusedIds?.died(this.#channel.name, sequence, chunk) === true
      const number = topic.endSequence
      topic.intake.publishDeadLetter(letter)
      if (isOutdated) topic.kept?.markOutdated(number)
      if (isParent(letter)) topic.kept?.noteDeadParent()
      this.#pin.from = Math.min(this.#pin.from, number)
      this.#unsaved += 1
      bytes += letter.length
      this.#sent.push(number)
      for (let i = 0; i < FIELDS; i++) this.#sent.push(waiting.shift())
    }
    const isSpent = left === 0 || bytes >= MAX_BYTES_AT_ONCE
    if (waiting.length > 0 && isSpent && this.#unsaved < MAX_UNSAVED) this.#wakeups.requestTurn()
  }

  /** Starts to read a message from disk. If the message is lost, settles it and returns false. */
  #loadOrDrop(sequence: number): boolean {
    const { log } = this.#host
    if (log.exists(sequence)) {
      this.#wakeups.waitForDisk(FOR_DEAD_LETTER)
      log.requestRandom(sequence)
      return true
    }
    for (let i = 0; i < FIELDS; i++) this.#waiting.shift()
    this.#errors.delete(sequence)
    this.#channel.settler.settleDead(sequence, true)
    return false
  }

  /** Settles the messages whose dead letters are acknowledged. */
  acked(): void {
    const sent = this.#sent
    let settled = 0
    let last = 0
    while (sent.length > 0) {
      const letter = sent.peek()
      const outcome = this.#topic!.intake.outcomeOf(letter, letter + 1)
      if (outcome === 'pending') break
      sent.shift()
      if (outcome === 'acknowledged') {
        this.#errors.delete(sent.peek())
        this.#host.moves.add(sent.peek(), this.#topic!.log, letter)
        this.#channel.settler.settleDead(sent.shift(), false)
        for (let i = 1; i < FIELDS; i++) sent.shift()
        this.#fullSinceMs = Infinity
        settled += 1
        last = letter
      } else {
        for (let i = 0; i < FIELDS; i++) this.#waiting.push(sent.shift())
        this.#unsaved -= 1
        this.#tryLater(outcome)
      }
    }
    if (sent.length > 0) this.#topic!.intake.awaitAck(this)
    if (settled > 0) this.#releaseOnceSaved(settled, last)
  }

  #releaseOnceSaved(count: number, last: number): void {
    const pin = this.#pin
    this.#channel.checkpoints.onceSaved(() => {
      this.#unsaved -= count
      pin.from = this.#unsaved === 0 ? Infinity : last + 1
      if (this.#waiting.length > 0) this.#wakeups.requestTurn()
    })
    if (this.#unsaved >= MAX_UNSAVED) this.#host.channelAwaitsSave(this.#channel)
  }

  #tryLater({ cause }: PublishFailure): void {
    const { traits, log } = this.#host
    // A partition's dead letters wait in memory instead, and its order must hold through a failover.
    const lacksRoom = !traits.spillsToMemory && isFull(cause instanceof Error ? cause : log.failure)
    this.#lacksRoom = lacksRoom
    this.#fullSinceMs = lacksRoom ? Math.min(this.#fullSinceMs, this.#clock.now()) : Infinity
    if (lacksRoom) this.#wakeups.requestTurn()
    this.#retryAt = this.#clock.now() + RETRY_MS
    this.#alarms.set(this, this.#retryAt)
  }

  wake(now: number): number {
    this.#wakeups.requestTurn()
    // An attempt that failed while this alarm was pending could not set a later one.
    return now < this.#retryAt ? this.#retryAt : Infinity
  }

  /** Forgets all messages, including those whose dead letters are unacknowledged. */
  clear(): void {
    this.#unsaved -= this.#sent.length / (FIELDS + 1)
    this.#waiting.clear()
    this.#releasedLength = 0
    this.#fullSinceMs = Infinity
    this.#sent.clear()
    this.#errors.clear()
    if (this.#unsaved === 0) this.#pin.from = Infinity
  }

  /** The channel is deleted. */
  stop(): void {
    this.clear()
    this.#alarms.drop(this)
    this.#topic?.pins.delete(this.#pin)
  }
}
