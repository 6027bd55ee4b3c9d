// Finds where the logs of a local copy depart from a shard's stream. A log only grows, so a stream that has one of its messages has
// had all earlier ones, even if they have been purged since.

import {
  BATCH_HEADER_BYTES,
  readCheckpoint,
  type Steps,
  StoredLog,
  type StoredMessage,
  TimeSlicer,
} from '@tsq/broker'
import { ATTEMPTS_OFFSET, frameBytesAt, MESSAGE_BODY_OFFSET } from '@tsq/protocol'

import { Contents } from '../../../replication/reading/contents.ts'
import { checkpointFiles, epochsByName } from '../../../replication/reading/read-topics.ts'
import { RecordFetcher } from '../../../replication/reading/record-fetcher.ts'
import type { StreamView } from '../../../replication/stream/replica-streams.ts'
import type { Starts } from '../../../replication/term/kept-copy.ts'
import type { ShardContext } from '../context.ts'

/** The newest records usually decide. Each further pass reads this many times as many. */
const FIRST_RECORDS = 256
const GROWTH = 16
/** How often a purge may overtake the reading. */
const MAX_RESTARTS = 10

interface Batch {
  readonly epoch: number
  readonly first: number
  readonly end: number
  readonly frames: Buffer
}

/** One log of the copy. */
export class ComparedLog {
  readonly log: StoredLog
  /** The sequence number after its newest message. */
  readonly end: number
  /** The messages below are settled, or the stream has had them. */
  start: number
  /** Whether the stream certainly lacks some of the others, rather than having purged them. */
  isAhead = false
  /** By epoch in the stream: the lowest sequence number under which that has another message. */
  readonly differences = new Map<number, number>()
  #cursor: ReturnType<StoredLog['messages']> | undefined
  #message: StoredMessage | undefined
  #asked = Infinity

  constructor(log: StoredLog, start: number, end: number) {
    this.log = log
    this.start = start
    this.end = end
  }

  *compare({ epoch, first, end, frames }: Batch): Steps<void> {
    const limit = Math.min(end, this.end, this.differences.get(epoch) ?? Infinity)
    for (let sequence = first, at = 0; sequence < limit && this.start < limit; sequence++) {
      const frame = frames.subarray(at, (at += frameBytesAt(frames, at)))
      const own = sequence < this.start ? undefined : yield* this.#frameOf(sequence)
      if (own === undefined) continue
      if (!isSameMessage(own, frame)) {
        this.differences.set(epoch, sequence)
        return
      }
      this.start = sequence + 1
    }
  }

  *#frameOf(sequence: number): Steps<Buffer | undefined> {
    if (sequence < this.#asked) this.close()
    this.#cursor ??= this.log.messages(sequence)
    this.#asked = sequence
    while (this.#message === undefined || this.#message.sequence < sequence) {
      const { done, value } = this.#cursor.next()
      this.#message = value
      if (done === true) return undefined
      if (value === undefined) yield
    }
    return this.#message.sequence === sequence ? this.#message.frame : undefined
  }

  close(): void {
    this.#cursor?.return(undefined)
    this.#cursor = this.#message = undefined
  }
}

/** By size, timestamp and body. Ids do not tell, because they repeat after a rollback. */
function isSameMessage(a: Buffer, b: Buffer): boolean {
  return (
    a.compare(b, 0, ATTEMPTS_OFFSET, 0, ATTEMPTS_OFFSET) === 0 &&
    a.compare(b, MESSAGE_BODY_OFFSET, b.length, MESSAGE_BODY_OFFSET) === 0
  )
}

export function startsOf(logs: readonly ComparedLog[]): Starts {
  return Object.fromEntries(logs.map(({ log, start }) => [log.name, start]))
}

/**
 * @param listed undefined if there is no stream to compare with.
 * @param known the result of an earlier comparison.
 * @throws what NATS or the file system reports, or the abort reason.
 */
export async function compareCopy(
  context: ShardContext,
  folder: string,
  listed: StreamView | undefined,
  known: Starts,
  signal: AbortSignal,
): Promise<ComparedLog[]> {
  const slicer = new TimeSlicer(context.clock, signal)
  const starts = new Map(Object.entries(known))
  const logs: ComparedLog[] = []
  for (const log of StoredLog.allIn(context.files, folder)) {
    const start = Math.max(log.pendingFrom, starts.get(log.name) ?? 0)
    logs.push(new ComparedLog(log, start, await slicer.run(log.findEnd())))
  }
  if (listed === undefined) return logs
  let view = listed
  let restarts = 0
  // `tsq restore` gives a topic another epoch, and its name can follow its messages.
  const epochs = new Map(logs.map((one) => [one, one.log.epoch]))
  try {
    for (let count = FIRST_RECORDS; logs.some(({ start, end }) => start < end); count *= GROWTH) {
      const from = Math.max(view.first, view.last + 1 - count, 1)
      const byEpoch = new Map(logs.map((one) => [epochs.get(one), one]))
      const read = await readBatches(context, view, from, signal, async (batch) => {
        const one = byEpoch.get(batch.epoch)
        if (one !== undefined) await slicer.run(one.compare(batch))
        if (slicer.isDue) await slicer.pauseIfDue()
      })
      if (read === undefined) {
        if (++restarts > MAX_RESTARTS)
          throw new Error('its stream is purged faster than it is read')
        // What was copied forward is beyond the former end.
        view = await context.replicaStreams.describe(view.streamName)
        continue
      }
      const { contents, ends } = read
      const named = epochsByName(contents.topics)
      const isWhole = from <= Math.max(view.first, 1)
      let isFinal = isWhole
      for (const one of logs) {
        const epoch = named.get(one.log.name)
        if (epoch !== undefined && byEpoch.get(epoch) !== one) isFinal = false
        if (isWhole) epochs.set(one, epoch)
        one.isAhead =
          epoch === undefined || one.differences.has(epoch) || one.end > ends.get(epoch)!
      }
      if (isFinal) break
    }
  } finally {
    for (const one of logs) one.close()
  }
  return logs
}

/** Returns the metadata, and by epoch the sequence number that each log has reached. Undefined if a purge has overtaken it. */
async function readBatches(
  context: ShardContext,
  { streamName, last }: StreamView,
  from: number,
  signal: AbortSignal,
  visit: (batch: Batch) => Promise<void>,
): Promise<{ contents: Contents; ends: Map<number, number> } | undefined> {
  const batches: Batch[] = []
  const ends = new Map<number, number>()
  const reach = (epoch: number, end: number): void =>
    void ends.set(epoch, Math.max(ends.get(epoch) ?? 0, end))
  const contents = new Contents({
    take: (epoch, batch, { firstSequence: first, count }) => {
      const frames = Buffer.from(batch.subarray(BATCH_HEADER_BYTES))
      batches.push({ epoch, first, end: first + count, frames })
      reach(epoch, first + count)
    },
    drop: () => undefined,
    clear: () => undefined,
  })
  for await (const found of new RecordFetcher(context, streamName, signal).read(from, last + 1)) {
    if (found === 'restart') return undefined
    contents.take(found.number, found.record)
    for (const batch of batches.splice(0)) await visit(batch)
  }
  for (const [epoch, topic] of contents.topics) {
    reach(epoch, topic.state?.releasedSequence ?? 0)
    for (const [, content] of checkpointFiles(topic)) {
      const { cursor = 0, absorbed = 0 } = readCheckpoint(content) ?? {}
      reach(epoch, Math.max(cursor, absorbed))
    }
  }
  return { contents, ends }
}
