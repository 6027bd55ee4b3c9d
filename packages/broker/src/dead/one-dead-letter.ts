// Returns or drops the one dead letter that an id names. See docs/dev/jobs.md#one-dead-job.

import type { ChannelName } from '@tsq/protocol'

import type { Steps } from '../base/steps.ts'
import { readMessage } from '../channel/dead/format.ts'
import { isWaiting } from '../channel/operations/dropping.ts'
import { type CallKey, callKeyOf } from '../dedupe/call-keys.ts'
import { checkedSequenceOf, sequenceOf } from '../history/positions.ts'
import { TopicFull, whenStored } from '../log/outcomes.ts'
import { deadIdOf, DeadLetterFilter } from '../peek/filter.ts'
import { entryAt, findAllDead, findKept, type KeptEntry, type KeptId } from '../peek/kept.ts'
import { messageIdOf } from '../history/stored-message.ts'
import { checkRoomToReturn } from '../publishing/max-depth.ts'
import { releaseDeadId } from '../topic/cancelling.ts'
import { confirmChannels } from '../topic/part/confirming.ts'
import type { TopicPart } from '../topic/part.ts'
import { isSufficient, recordChange } from '../topic/part/recording.ts'
import { type FirstAttempt, firstAttemptOf } from '../topic/repeats.ts'
import type { Topic } from '../topic/topic.ts'
import { isIdTaken, noteRetry, ReturnTargets } from './return-targets.ts'
import type { SupersededFamilies } from './superseded-families.ts'

/** How many dead letters with one id are read and dropped at a time. */
const STEP = 512

export interface Dropped {
  /** `absent` also stands for a dead letter that is in flight to a consumer, or that another call is removing. */
  readonly outcome: 'done' | 'absent'
  /** The id that the message had when it died. */
  readonly messageId?: string | undefined
}

export interface Retried {
  /**
   * With `id_taken` a pending message has the publish id, and with `full` the channel is at its
   * `max_depth`. For `superseded`, see {@link SupersededFamilies}.
   */
  readonly outcome: Dropped['outcome'] | 'id_taken' | 'full' | 'superseded'
  readonly messageId?: string | undefined
}

interface Letter extends KeptEntry {
  /** The id that the message had when it died. */
  readonly messageId: string
}

/**
 * Finds the dead letter through the index of its log, and saves its removal at once. The job's own
 * log is changed first, together with a record of the call's token. A repeated call that finds that
 * record completes the removal, which a crash may have undone.
 */
export class OneDeadLetter {
  readonly #dead: Topic
  readonly #run: <T>(steps: Steps<T>) => Promise<T>

  /** @param run runs stepwise work in time slices. */
  constructor(dead: Topic, run: <T>(steps: Steps<T>) => Promise<T>) {
    this.#dead = dead
    this.#run = run
  }

  /**
   * Publishes the message of a dead letter again, to one channel, and removes the letter. Resolves
   * once both are durable.
   *
   * @throws {PublishFailure}, {NotDurable}, or the error of a read.
   */
  return(
    topic: Topic,
    channel: ChannelName,
    id: KeptId,
    token: string | undefined,
    superseded: SupersededFamilies | undefined,
  ): Promise<Retried> {
    const call = callKeyOf(token)
    return this.#withLetter(topic, id, call, async (letter): Promise<Retried> => {
      const { messageId, frame } = letter
      if (superseded?.has(letter, frame) === true) return { outcome: 'superseded', messageId }
      const message = readMessage(frame.bytes, frame.start, frame.hasHeaders)
      if (isIdTaken(topic, channel, message)) return { outcome: 'id_taken', messageId }
      const targets = new ReturnTargets(topic)
      const part = targets.partFor(letter.part, messageId)
      const { intake } = part ?? targets.publisherFor(message)
      try {
        // For a routed message the partition's leader checks this.
        if (part !== undefined) checkRoomToReturn(part, channel, message.bytes.length)
        const sequence = intake.publishFor(channel, message.bytes, message.hasHeaders, true)
        const recorded = record(part, sequence, 'returned', letter, call)
        await Promise.all([whenStored(intake, sequence, sequence + 1), recorded])
        // A routed message is acknowledged only once it is replicated.
        if (part !== undefined) letter.part.moves.add(letter.sequence, part.log, sequence)
        if (part !== undefined) noteRetry(part, channel, messageId, sequence)
      } catch (error) {
        const drops = topic.settings.forChannel(channel).whenFull !== 'refuse'
        if (drops && error instanceof TopicFull) return { outcome: 'full', messageId }
        throw error
      }
      await remove(letter.part, [letter.sequence], 'returned')
      return { outcome: 'done', messageId }
    })
  }

  /**
   * Removes a dead letter, and with `track_ids` frees its id. A publish id names every letter that
   * has it. Resolves once all that is durable.
   *
   * @throws {PublishFailure}, {NotDurable}, or the error of a read.
   */
  async drop(topic: Topic, id: KeptId, token?: string): Promise<Dropped> {
    const call = callKeyOf(token)
    const last = 'publishId' in id ? await this.#dropAllButLast(topic, id.publishId, call) : id
    return this.#withLetter(topic, last ?? id, call, async (letter): Promise<Dropped> => {
      const { messageId } = letter
      const part = new ReturnTargets(topic).partFor(letter.part, messageId)
      part?.durability.check(call !== undefined)
      // The id is freed first. After a crash, nothing could free the id of a dead letter that is gone.
      await Promise.all([
        freeId(topic, letter),
        record(part, (part && sequenceOf(part, messageId)) ?? 0, 'dropped', letter, call),
      ])
      await remove(letter.part, [letter.sequence], 'dropped')
      return { outcome: 'done', messageId }
    })
  }

  /**
   * Drops the earlier letters with a publish id, and returns the id of the last one. They go before
   * the call's record is written, so that the record need name only one letter.
   */
  async #dropAllButLast(
    topic: Topic,
    publishId: string,
    call: CallKey | undefined,
  ): Promise<KeptId | undefined> {
    const found = await this.#run(findAllDead(topic, this.#dead, publishId))
    if (firstAttemptOf(topic, call) !== undefined) return undefined
    const earlier = found.filter(({ part, sequence }) => isKept(part, sequence))
    const last = earlier.pop()
    const lastId = last && { messageId: messageIdOf(last.part, last.sequence) }
    for (let start = 0; start < earlier.length; start += STEP) {
      const letters = earlier
        .slice(start, start + STEP)
        .flatMap(({ part, sequence }) => entryAt(part, sequence) ?? [])
      await Promise.all(letters.map((letter) => freeId(topic, letter)))
      for (const dead of new Set(letters.map(({ part }) => part))) {
        const sequences = letters
          .filter(({ part }) => part === dead)
          .map(({ sequence }) => sequence)
        await remove(dead, sequences, 'dropped')
      }
    }
    return lastId
  }

  /** Claims the letter with an id for `act`, unless there is none, or the call is a repetition. */
  async #withLetter<T>(
    topic: Topic,
    id: KeptId,
    call: CallKey | undefined,
    act: (letter: Letter) => Promise<T>,
  ): Promise<T | Dropped> {
    const entry = await this.#run(findKept(topic, this.#dead, id))
    if (entry !== undefined && entry.sequence >= entry.part.releasedSequence) {
      // A partition releases a new letter to its channel only once the letter is replicated.
      await whenStored(entry.part.intake, entry.sequence, entry.sequence + 1)
    }
    // Nothing is awaited from here until `act` has appended its record, so that two attempts of a
    // call cannot both act.
    const first = firstAttemptOf(topic, call)
    if (first !== undefined) return this.#complete(first)
    if (
      entry === undefined ||
      !isRemovable(entry.part, entry.sequence) ||
      entry.part.returning.has(entry.sequence)
    )
      return { outcome: 'absent' }
    const { part, sequence, frame } = entry
    part.durability.check(call !== undefined)
    part.returning.add(sequence)
    try {
      const messageId = deadIdOf(frame.bytes, frame.start, frame.hasHeaders)
      return await act({ ...entry, messageId: messageId ?? messageIdOf(part, sequence) })
    } finally {
      part.returning.delete(sequence)
    }
  }

  async #complete({ part, record: at, messageId, change }: FirstAttempt): Promise<Dropped> {
    await whenStored(part.intake, at, at + 1)
    if (change?.kind !== 'returned' && change?.kind !== 'dropped')
      return { outcome: 'done', messageId }
    for (const dead of this.#dead.parts) {
      const sequence = checkedSequenceOf(dead, change.letterId)
      if (sequence === undefined) continue
      if (change.kind === 'returned') dead.moves.add(sequence, part.log, at - 1, at + 1)
      await remove(dead, [sequence], change.kind)
    }
    return { outcome: 'done', messageId }
  }
}

/** Appends the record that keeps a call's token. Resolves once it is stored, or has failed. */
async function record(
  part: TopicPart | undefined,
  sequence: number,
  kind: 'returned' | 'dropped',
  letter: Letter,
  call: CallKey | undefined,
): Promise<void> {
  if (part === undefined || call === undefined) return
  const letterId = messageIdOf(letter.part, letter.sequence)
  const at = recordChange(part, sequence, { kind, messageId: letter.messageId, letterId }, call)
  if (at !== undefined) await isSufficient(part, at)
}

async function freeId(topic: Topic, { frame }: KeptEntry): Promise<void> {
  const { dedupeBy } = topic.settings.forTopic()
  const publishId = new DeadLetterFilter({ dedupeBy }).publishIdOf(frame)
  const messageId = deadIdOf(frame.bytes, frame.start, frame.hasHeaders) ?? ''
  if (publishId !== undefined) await releaseDeadId(topic, messageId, publishId)
}

/** Whether a letter exists, and is not in flight to a consumer. */
function isKept({ log, kept }: TopicPart, sequence: number): boolean {
  if (sequence < log.firstSequence || !log.exists(sequence)) return false
  return kept?.channel !== undefined && isWaiting(kept.channel.view().window, sequence, false)
}

function isRemovable(dead: TopicPart, sequence: number): boolean {
  return sequence < dead.releasedSequence && isKept(dead, sequence)
}

/**
 * Removes the letters that are still there, and resolves once their absence is durable.
 *
 * @param sequences ascending.
 * @throws {NotDurable}
 */
async function remove(
  dead: TopicPart,
  sequences: readonly number[],
  how: 'returned' | 'dropped',
): Promise<void> {
  // The log may have been handed over since the letters were found.
  dead.durability.check()
  const kept = dead.kept?.channel
  if (kept === undefined) return
  kept.admin.take(
    sequences.filter((one) => isRemovable(dead, one)),
    how === 'returned',
  )
  // End the claims now, or the letters would be subtracted from the count a second time.
  for (const sequence of sequences) dead.returning.delete(sequence)
  // The save waits for the sync of the drop's finished record, so write that first.
  kept.recorder?.flush()
  // Save the removal like a worker's response: as a frame of changes, whose sync does not block.
  const isSaved =
    dead.acksDurably && (await new Promise<boolean>((resolve) => dead.saveResponses(kept, resolve)))
  if (!isSaved) await confirmChannels(dead, [kept])
}
