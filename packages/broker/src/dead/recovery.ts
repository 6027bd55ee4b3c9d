import { frameBytesAt, HeaderFinder, readSequence } from '@tsq/protocol'

import { isDeadLetterTopic } from '../base/dead-letter-names.ts'
import { MAX_LOST_DISTANCE } from '../log/disk/recovery.ts'
import type { BatchScanner } from '../log/reading/scan.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { TopicPart } from '../topic/part.ts'

/** How many of a topic's newest dead letters are scanned. */
const MAX_LETTERS = 100_000

const FROM = new HeaderFinder('##dead_from')
const ID = new HeaderFinder('##dead_id')

/**
 * Settles messages that were dead-lettered before a crash but are still listed in the last checkpoint, so that they are
 * not redelivered. Must be called before any delivery.
 *
 * In a synced log, a dead letter whose sync has failed was refused, and does not count.
 *
 * @throws file system errors. Delivering without the dead letters would store them twice.
 */
export function recoverDeadLetters(topics: readonly TopicPart[]): void {
  const byFrom = new Map<string, string[]>()
  /** For each channel, the log of its dead letters, and their sequence numbers in the order of `byFrom`. */
  const letters = new Map<string, { log: TopicLog; sequences: number[] }>()
  for (const dead of topics) {
    if (!isDeadLetterTopic(dead.name)) continue
    forEachDeadLetter(dead.log, dead.level.ackAfter === 'fsync', (from, id, sequence) => {
      if (!letters.has(from)) letters.set(from, { log: dead.log, sequences: [] })
      letters.get(from)!.sequences.push(sequence)
      byFrom.getOrInsert(from, []).push(id)
    })
  }
  if (byFrom.size === 0) return
  for (const topic of topics) {
    const numbersOf = (ids: readonly string[]): number[] => sequencesIn(topic, ids)
    // A power cut may have lost the messages but not their dead letters. Their ids must not be reused.
    const all = [...byFrom].filter(([from]) => from.startsWith(`${topic.name}/`))
    const last = numbersOf(all.flatMap(([, ids]) => ids)).at(-1) ?? 0
    topic.log.resumeAfter(last + 1, 0)
    for (const channel of topic.channels.values()) {
      const ofChannel = `/${channel.epoch}`
      const from = `${topic.name}/${channel.name}`
      const ids = byFrom.get(from) ?? []
      const deadLettered = numbersOf(ids.filter((id) => id.endsWith(ofChannel)))
      restoreReleased(topic, (deadLettered.findLast((one) => topic.log.exists(one)) ?? 0) + 1)
      const settled = channel.admin.settleDeadLettered(
        deadLettered.filter((one) => topic.log.exists(one)),
      )
      if (settled.length === 0) continue
      // The process that wrote the dead letters may not have synced them.
      const { log, sequences } = letters.get(from)!
      const moved = new Set(settled)
      for (const [i, id] of ids.entries()) {
        const [one = 0] = id.endsWith(ofChannel) ? numbersOf([id]) : []
        if (moved.has(one)) topic.moves.add(one, log, sequences[i]!)
      }
      topic.saver.saveChannel(channel, true)
    }
  }
}

/** A paused topic releases its expired messages. After a crash, their dead letters may be the only record of that. */
function restoreReleased({ fanout, channels }: TopicPart, end: number): void {
  if (end <= fanout.releasedSequence) return
  fanout.releasedSequence = end
  for (const channel of channels.values()) {
    channel.deferral.scanAll(end)
    channel.admin.scanBelow(end)
  }
}

/** The sequence numbers of the ids that belong to this topic, ascending. */
function sequencesIn({ log, idPrefixes }: TopicPart, ids: readonly string[]): number[] {
  const end = log.committedSequence
  return ids
    .map((id) => readSequence(Buffer.from(id, 'latin1'), 0, idPrefixes, end))
    .filter((sequence) => sequence !== -1 && sequence < end + MAX_LOST_DISTANCE)
    .toSorted((a, b) => a - b)
}

type Visit = (from: string, id: string, sequence: number) => void

/** @throws file system errors. */
function forEachDeadLetter(log: TopicLog, skipsDoubtful: boolean, visit: Visit): void {
  const start = log.countBack(log.committedSequence, MAX_LETTERS)
  for (const { firstSequence, endSequence, isDoubtful } of log.segmentsBelow(Infinity)) {
    if (endSequence <= start || (skipsDoubtful && isDoubtful)) continue
    try {
      const scanner = log.scanFrom(Math.max(start, firstSequence))
      while (scanner?.next()) visitBatch(scanner, start, visit)
    } catch (error) {
      throw log.readFailure(firstSequence, error as Error)
    }
  }
}

/** Visits the dead letters of the scanner's current batch, from the sequence number `start` on. */
function visitBatch(scanner: BatchScanner, start: number, visit: Visit): void {
  if (!scanner.header.hasHeaders) return
  const frames = scanner.frames()
  let sequence = scanner.header.firstSequence
  for (let at = 0; at < frames.length; at += frameBytesAt(frames, at), sequence++) {
    if (sequence < start) continue
    const from = valueIn(frames, at, FROM)
    const id = valueIn(frames, at, ID)
    if (from !== undefined && id !== undefined) visit(from, id, sequence)
  }
}

function valueIn(frames: Buffer, start: number, finder: HeaderFinder): string | undefined {
  if (!finder.findInFrame(frames, start)) return undefined
  return frames.toString('latin1', finder.start, finder.end)
}
