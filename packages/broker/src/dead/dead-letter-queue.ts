import { type ChannelName, frameBytesAt } from '@tsq/protocol'

import { KEPT } from '../base/dead-letter-names.ts'
import { SETTLED } from '../window/cells.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import { PAGE_SPAN } from '../window/straggler-page.ts'
import { releaseDeadId } from '../topic/cancelling.ts'
import { isWaiting } from '../channel/operations/dropping.ts'
import { sequenceOf } from '../history/positions.ts'
import type { FoundFrame } from '../log/reading/found-frame.ts'
import { LogReader } from '../log/reading/log-reader.ts'
import { type PeekedMessage, type PeekLimits, showMessage } from '../peek/peek.ts'
import type { KeptId } from '../peek/kept.ts'
import { checkRoomToReturn } from '../publishing/max-depth.ts'
import { PublishFailure, TopicFull } from '../log/outcomes.ts'
import type { Publisher } from '../publishing/publisher.ts'
import type { Steps } from '../base/steps.ts'
import type { TopicPart } from '../topic/part.ts'
import type { Topic } from '../topic/topic.ts'
import { readMessage } from '../channel/dead/format.ts'
import { deadIdOf, type DeadLetterSelector, DeadLetterFilter } from '../peek/filter.ts'
import { EarlierVersions } from './earlier-versions.ts'
import { type Dropped, OneDeadLetter, type Retried } from './one-dead-letter.ts'
import { isIdTaken, noteRetry, ReturnTargets } from './return-targets.ts'
import { SupersededFamilies } from './superseded-families.ts'

/** How many dead letters are processed per step. */
const STEP = 512
/** How many are read per step. Each step reads a megabyte of the log, however little of it is used. */
const READ_STEP = 2_048
/** A return waits for acknowledgements once it has published this much, since that is in memory. */
const MAX_UNCONFIRMED_BYTES = 4 * 1024 * 1024
/** The maximum total size of a listing. */
const MAX_LIST_BYTES = 4 * 1024 * 1024

/** Runs stepwise work in time slices. */
export type RunSteps = <T>(steps: Steps<T>) => Promise<T>

/** How many dead letters were removed, and how many matching ones remain. */
export interface Taken {
  readonly count: number
  /** With `after` in the selector the rest is not read, and this is only a lower bound. */
  readonly left: number
  /** For a filter that has more matches: the id of the last one removed, as `after` for the next call. */
  readonly last?: string
  /** Set if some were not returned because the channel is at its `max_depth`. */
  readonly full?: true
  /** How many were not returned because a pending message has their publish id, or a later job has superseded them. They do not count as `left`. */
  readonly idTaken?: number
}

/** A dead letter that is being removed from the queue. */
interface Claimed {
  readonly kept: ChannelLog
  readonly dead: TopicPart
  readonly sequence: number
}

/** The message of a dead letter, published again. */
interface Returned {
  /** The id that the message had when it died. */
  readonly deadId: string
  /** The log that has the message; undefined if it was routed to a partition's leader. */
  readonly part: TopicPart | undefined
  readonly letter: Claimed
  readonly intake: Publisher['intake']
  readonly sequence: number
}

/** Claims a dead letter. With `passed` it leaves that one, and with false also all later ones of its log. */
type Take = (letter: Claimed, frame: FoundFrame) => boolean | 'passed'

/** Lists, drops and returns the waiting dead letters of a channel. Dead letters in flight to a consumer are skipped. */
export class DeadLetterQueue {
  readonly #parts: readonly TopicPart[]
  readonly #run: RunSteps
  readonly #one: OneDeadLetter
  readonly #dead: Topic
  readonly #records: (() => Topic | undefined) | undefined

  /**
   * @param dead the dead-letter topic.
   * @param records returns the topic with the channel's finished records.
   */
  constructor(dead: Topic, run: RunSteps, records?: () => Topic | undefined) {
    this.#dead = dead
    this.#records = records
    this.#parts = dead.listedParts
    this.#run = run
    this.#one = new OneDeadLetter(dead, run)
  }

  /** See {@link OneDeadLetter.return}. The caller has chosen this letter, so it may be one of {@link EarlierVersions}. */
  async returnOne(
    topic: Topic,
    channel: ChannelName,
    id: KeptId,
    token?: string,
  ): Promise<Retried> {
    const superseded = this.#supersededIn(topic, channel)
    if (superseded !== undefined) await this.#run(superseded.prepare())
    return this.#one.return(topic, channel, id, token, superseded)
  }

  /** Only a queue that keeps results has jobs with children. */
  #supersededIn(topic: Topic, channel: ChannelName): SupersededFamilies | undefined {
    if (!topic.settings.forChannel(channel).keepResults) return undefined
    return new SupersededFamilies(topic, this.#dead, this.#records?.())
  }

  /** See {@link OneDeadLetter.drop}. */
  dropOne(topic: Topic, id: KeptId, token?: string): Promise<Dropped> {
    return this.#one.drop(topic, id, token)
  }

  /** Lists the oldest matching dead letters. */
  async list(
    choice: DeadLetterSelector,
    { limit, maxBytes }: PeekLimits,
  ): Promise<{ readonly messages: readonly PeekedMessage[]; readonly left: number }> {
    const messages: PeekedMessage[] = []
    let bytes = 0
    const show: Take = (letter, frame) => {
      if (messages.length >= limit || bytes >= MAX_LIST_BYTES) return false
      const shown = showLetter(letter, frame, maxBytes)
      messages.push(shown.message)
      bytes += shown.bytes
      return true
    }
    const left = await this.#run(this.#visit(choice, show))
    return { messages, left }
  }

  /**
   * Drops the oldest matching dead letters. Resolves once the removal would survive a crash.
   *
   * @param limitBytes no further one is dropped once their size has reached this.
   * @param source the topic in which their ids become free, if it has `track_ids`. That appends a
   * cancellation for each, so it suits a few dead letters only.
   */
  async drop(
    choice: DeadLetterSelector,
    limit: number,
    limitBytes = Infinity,
    source?: Topic,
  ): Promise<Taken> {
    const letters: Claimed[] = []
    const filter = new DeadLetterFilter(choice)
    const ids: [messageId: string, publishId: Buffer][] = []
    let takenBytes = 0
    try {
      const claim: Take = (letter, frame) => {
        if (letters.length >= limit || takenBytes >= limitBytes) return false
        const { bytes, start, hasHeaders } = frame
        const publishId = source && filter.publishIdOf(frame)
        if (publishId !== undefined) ids.push([deadIdOf(bytes, start, hasHeaders) ?? '', publishId])
        takenBytes += frameBytesAt(bytes, start)
        letters.push(letter)
        letter.dead.returning.add(letter.sequence)
        return true
      }
      const left = await this.#run(this.#visit(choice, claim))
      // The ids are written first. After a crash, nothing could free the id of a dead letter that is gone.
      await Promise.all(ids.map((one) => releaseDeadId(source!, ...one)))
      const count = await this.#run(takeInSteps(letters, false))
      await allSaved(letters)
      return { count, left, ...lastOf(letters, choice, left) }
    } finally {
      release(letters)
    }
  }

  /**
   * Republishes the oldest matching dead letters to one channel only, then removes them. Resolves once the removal
   * would survive a crash. An earlier crash may leave dead letters whose messages were already returned.
   *
   * Those that would make the channel drop messages at `max_depth` are kept. With `track_ids`, so are those whose id
   * a pending message has, because the two could run at once, {@link EarlierVersions}, and the members of
   * {@link SupersededFamilies}.
   *
   * @param limitBytes no further one is returned once their size has reached this.
   * @throws {PublishFailure} if none could be returned for another reason.
   */
  async return(
    topic: Topic,
    channel: ChannelName,
    choice: DeadLetterSelector,
    limit: number,
    limitBytes = Infinity,
  ): Promise<Taken> {
    const letters: Claimed[] = []
    const unconfirmed: Returned[] = []
    const stored: Claimed[] = []
    let takenBytes = 0
    let confirmedBytes = 0
    let idTaken = 0
    const targets = new ReturnTargets(topic)
    const drops = topic.settings.forChannel(channel).whenFull !== 'refuse'
    /** The logs and publishers without room. A smaller message must not overtake the one that they refused. */
    const full = new Set<Publisher['intake']>()
    let failure: PublishFailure | undefined
    const refused = (intake: Publisher['intake'], error: PublishFailure): void => {
      if (drops && error instanceof TopicFull) full.add(intake)
      else failure = error
    }
    const superseded = this.#supersededIn(topic, channel)
    if (superseded !== undefined) await this.#run(superseded.prepare())
    // Without `track_ids`, an id only tells a repeated publish from a new one.
    const earlier = topic.settings.forTopic().trackIds
      ? await this.#run(EarlierVersions.of(topic, this.#dead))
      : undefined
    const publish: Take = (letter, frame) => {
      const { bytes, start, hasHeaders } = frame
      if (letters.length >= limit || takenBytes >= limitBytes || failure !== undefined) return false
      const message = readMessage(bytes, start, hasHeaders)
      const place = { part: letter.dead, sequence: letter.sequence }
      if (
        isIdTaken(topic, channel, message) ||
        earlier?.has(place, frame) === true ||
        superseded?.has(place, frame) === true
      ) {
        idTaken += 1
        return 'passed'
      }
      const deadId = deadIdOf(bytes, start, hasHeaders) ?? ''
      const part = targets.partFor(letter.dead, deadId)
      const { intake } = part ?? targets.publisherFor(message)
      if (full.has(intake)) return false
      try {
        // For a routed message the partition's leader checks this.
        if (part !== undefined) checkRoomToReturn(part, channel, message.bytes.length)
        const sequence = intake.publishFor(channel, message.bytes, message.hasHeaders, true)
        unconfirmed.push({ letter, intake, sequence, part, deadId })
        takenBytes += frameBytesAt(bytes, start)
      } catch (error) {
        if (!(error instanceof PublishFailure)) throw error
        refused(intake, error)
        return false
      }
      letters.push(letter)
      letter.dead.returning.add(letter.sequence)
      return true
    }
    const confirm = async (): Promise<void> => {
      const last = new Map(unconfirmed.map((one) => [one.intake, one]))
      await Promise.all(Array.from(last.values(), settled))
      for (const { letter, intake, sequence, part, deadId } of unconfirmed.splice(0)) {
        const outcome = intake.outcomeOf(sequence, sequence + 1)
        if (outcome instanceof PublishFailure) refused(intake, outcome)
        if (outcome !== 'acknowledged') continue
        stored.push(letter)
        // A routed message is acknowledged only once it is replicated.
        if (part !== undefined) letter.dead.moves.add(letter.sequence, part.log, sequence)
        if (part !== undefined) noteRetry(part, channel, deadId, sequence)
      }
      confirmedBytes = takenBytes
    }
    const isBatchFull = (): boolean => takenBytes - confirmedBytes >= MAX_UNCONFIRMED_BYTES
    try {
      const visit = this.#visit(choice, publish)
      let left: number | undefined
      while (left === undefined) {
        left = await this.#run(runUntil(visit, isBatchFull))
        await confirm()
      }
      if (stored.length === 0 && failure !== undefined) throw failure
      await this.#run(takeInSteps(stored, true))
      await allSaved(stored)
      const failed = letters.length - stored.length
      return {
        count: stored.length,
        left: left + failed,
        ...(idTaken > 0 && { idTaken }),
        // After `limitBytes` other partitions may still have room, so the next call must follow.
        ...(full.size > 0 && (takenBytes < limitBytes || stored.length === 0) && { full: true }),
        ...(failed + full.size === 0 && lastOf(stored, choice, left)),
      }
    } finally {
      release(letters)
    }
  }

  /**
   * Visits the matching dead letters, oldest first. Returns how many were not claimed.
   *
   * With a filter, a failed read ends the search, since it is unknown whether the letter matches. If some were claimed before, it
   * counts as left, so that the caller completes those and its next request meets the error.
   *
   * @throws the error of that read if none was claimed.
   */
  *#visit(choice: DeadLetterSelector, take: Take): Steps<number> {
    const filter = new DeadLetterFilter(choice)
    let matching = 0
    let taken = 0
    let readError: Error | undefined
    const onReadError = (error: Error): boolean => {
      if (!filter.matchesAll) readError = error
      return filter.matchesAll
    }
    // An id that no part has, as after a failover, starts from the beginning.
    const { after = '' } = choice
    const first = filter.matchesAll
      ? -1
      : this.#parts.findIndex((part) => sequenceOf(part, after) !== undefined)
    for (const [i, dead] of this.#parts.entries()) {
      if (i < first) continue
      let isFull = false
      const from = i === first ? sequenceOf(dead, after)! + 1 : 0
      const kept = dead.channels.get(KEPT)
      if (kept === undefined) continue
      // Without a filter they can be counted without being read.
      if (filter.matchesAll) matching += countIn(dead)
      yield* eachWaiting(dead, kept, from, onReadError, (sequence, frame) => {
        if (!filter.matches(frame)) return true
        if (!filter.matchesAll) matching += 1
        const outcome = !isFull && take({ kept, dead, sequence }, frame)
        isFull = outcome === false
        if (!isFull) taken += 1
        return !isFull || (!filter.matchesAll && first === -1)
      })
      if (readError === undefined) continue
      if (taken === 0) throw readError
      return matching - taken + 1
    }
    return Math.max(0, matching - taken)
  }
}

/** How many dead letters wait in a dead-letter topic. It reads none of them. */
export function countDead(dead: Topic): number {
  let count = 0
  for (const part of dead.parts) count += countIn(part)
  return Math.max(0, count)
}

function countIn({ channels, returning }: TopicPart): number {
  const kept = channels.get(KEPT)
  return kept === undefined ? 0 : kept.pendingCount - kept.inFlightCount - returning.size
}

function showLetter(
  { kept, sequence }: Claimed,
  frame: FoundFrame,
  maxBytes: number,
): ReturnType<typeof showMessage> {
  const { window } = kept.view()
  const attempts = window.find(sequence) === -1 ? 0 : window.attemptsOf(sequence)
  const listed = { sequence, state: 'waiting', attempts, dueMs: undefined, owner: 0 } as const
  return showMessage(frame, listed, undefined, maxBytes)
}

/** Continues work up to the first pause at which `isEnough`. Returns undefined if it has not ended. */
function* runUntil<T>(steps: Steps<T>, isEnough: () => boolean): Steps<T | undefined> {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
    if (isEnough()) return undefined
    yield
  }
}

function lastOf(
  letters: readonly Claimed[],
  choice: DeadLetterSelector,
  left: number,
): Pick<Taken, 'last'> {
  const last = letters.at(-1)
  if (last === undefined || left === 0 || new DeadLetterFilter(choice).matchesAll) return {}
  return { last: last.dead.intake.idOf(last.sequence) }
}

/** Visits each waiting dead letter from `from` on, oldest first, until a callback returns false. */
function* eachWaiting(
  dead: TopicPart,
  kept: ChannelLog,
  from: number,
  onReadError: (error: Error) => boolean,
  predicate: (sequence: number, frame: FoundFrame) => boolean,
): Steps<void> {
  const { window, log } = kept.view()
  const reader = new LogReader(log, Infinity)
  /** The next sequence number to visit. */
  let next = 0
  const visit = (sequence: number): boolean => {
    next = sequence + 1
    if (dead.returning.has(sequence)) return true
    const found = reader.find(sequence)
    if (found.kind === 'frame')
      return !isWaiting(window, sequence, found.isDeferred) || predicate(sequence, found)
    next = found.next
    return found.error === undefined || onReadError(found.error)
  }
  let steps = 0
  const isPauseDue = (): boolean => {
    if (++steps % READ_STEP !== 0 && !reader.isPauseDue) return false
    reader.beforePause()
    return true
  }
  const { cursor } = window
  const skipSettled = (at: number): number => Math.min(window.skipSettled(at), window.held.next(at))
  for (let start = skipSettled(from); start < cursor; start = skipSettled(start + PAGE_SPAN)) {
    const end = Math.min(start + PAGE_SPAN, cursor)
    for (let sequence = start; sequence < end; sequence++) {
      if (window.stateOf(sequence) === SETTLED) continue
      if (!visit(sequence)) return
      if (isPauseDue()) yield
    }
    reader.resetScanner()
    yield
  }
  for (let fresh = Math.max(from, cursor); ; fresh = next) {
    fresh = log.holes.skip(window.droppedAhead.skip(fresh))
    // Read on each iteration, since more dead letters may arrive between steps.
    if (fresh >= dead.releasedSequence || !visit(fresh)) return
    if (isPauseDue()) yield
  }
}

/** Waits until a message, and so all before it in its log, is acknowledged or has failed. */
function settled({ intake, sequence }: Returned): Promise<void> {
  return new Promise((resolve) => {
    const waiter = {
      acked: (): void => {
        if (intake.outcomeOf(sequence, sequence + 1) === 'pending') intake.awaitAck(waiter)
        else resolve()
      },
    }
    waiter.acked()
  })
}

/** Removes dead letters from the queue. Returns how many were still there. @throws {NotDurable} */
function* takeInSteps(letters: readonly Claimed[], isDone: boolean): Steps<number> {
  let count = 0
  for (let start = 0; start < letters.length; start += STEP) {
    const byChannel = new Map<ChannelLog, number[]>()
    for (const { kept, dead, sequence } of letters.slice(start, start + STEP)) {
      // The log may have been handed over since the letter was claimed.
      dead.durability.check()
      const sequences = byChannel.get(kept)
      if (sequences === undefined) byChannel.set(kept, [sequence])
      else sequences.push(sequence)
    }
    for (const [kept, sequences] of byChannel) {
      const ascending = sequences.toSorted((a, b) => a - b)
      count += kept.admin.take(ascending, isDone).length
    }
    yield
  }
  return count
}

/** Starts checkpoints, and waits for them. */
async function allSaved(letters: readonly Claimed[]): Promise<void> {
  const channels = new Map(letters.map(({ kept, dead }) => [kept, dead]))
  await Promise.all(Array.from(channels, ([kept, dead]) => save(kept, dead)))
}

function save(kept: ChannelLog, dead: TopicPart): Promise<void> {
  return new Promise((resolve) => {
    kept.checkpoints.onceDurable(resolve)
    if (!kept.isExiting) dead.channelAwaitsSave(kept)
  })
}

function release(letters: readonly Claimed[]): void {
  for (const { dead, sequence } of letters) dead.returning.delete(sequence)
}
