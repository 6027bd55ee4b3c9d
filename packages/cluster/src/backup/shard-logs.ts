import { type BatchHeader, CANCELLATION_MARKER, type NamedState, readCheckpoint } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { type BatchSink, Contents, type TopicContents } from '../replication/reading/contents.ts'
import { checkpointFiles, epochsByName } from '../replication/reading/read-topics.ts'
import type { StreamRecord } from '../replication/record/record.ts'

/** One log of a shard, without its messages. */
export interface ShardLog extends TopicContents {
  readonly state: NamedState
  /** The sequence number after its newest message; 0 if the stream has none. */
  readonly end: number
  /** The size of the log's messages, including finished ones that were not purged yet. */
  readonly bytes: number
  /** The sequence numbers of the messages that are due at once, as the start and the exclusive end of each range. */
  readonly plain: readonly number[]
  /** Likewise for those that are deferred, or addressed to one channel. */
  readonly deferred: readonly number[]
}

interface Extent {
  end: number
  bytes: number
  readonly plain: number[]
  readonly deferred: number[]
}

function emptyExtent(): Extent {
  return { end: 0, bytes: 0, plain: [], deferred: [] }
}

/** Collects what a shard's records say about its logs, and keeps no messages. */
export class ShardLogs implements BatchSink {
  /** The highest epoch in any record, including those of deleted and incomplete logs. */
  lastEpoch = 0
  readonly #contents = new Contents(this)
  readonly #sizes = new Map<number, Extent>()
  #byName: Map<TopicName, ShardLog> | undefined

  /** Must be called in record order. */
  add(record: StreamRecord): void {
    for (const { topic } of record.entries) this.lastEpoch = Math.max(this.lastEpoch, topic)
    this.#contents.take(0, record)
    this.#byName = undefined
  }

  /** Forgets the records so far, because the next one does not follow them. */
  restart(): void {
    this.#contents.clear()
    this.#byName = undefined
  }

  get byName(): ReadonlyMap<TopicName, ShardLog> {
    if (this.#byName !== undefined) return this.#byName
    const { topics } = this.#contents
    const logs = new Map<TopicName, ShardLog>()
    for (const [name, epoch] of epochsByName(topics)) {
      const topic = topics.get(epoch)!
      logs.set(name, {
        ...topic,
        state: topic.state!,
        ...(this.#sizes.get(epoch) ?? emptyExtent()),
      })
    }
    return (this.#byName = logs)
  }

  take(topic: number, batch: Buffer, { firstSequence, count, dueMs }: BatchHeader): void {
    const extent = this.#sizes.get(topic) ?? emptyExtent()
    this.#sizes.set(topic, extent)
    // A batch may be written again after a retry.
    const [from, to] = [Math.max(firstSequence, extent.end), firstSequence + count]
    extent.end = Math.max(extent.end, to)
    extent.bytes += batch.length
    if (from >= to || dueMs === CANCELLATION_MARKER) return
    const bounds = dueMs === 0 ? extent.plain : extent.deferred
    if (bounds.at(-1) === from) bounds[bounds.length - 1] = to
    else bounds.push(from, to)
  }

  drop(topic: number): void {
    this.#sizes.delete(topic)
  }

  clear(): void {
    this.#sizes.clear()
  }
}

/** False only if every message of the log is certainly finished. */
export function mayHavePending(log: ShardLog): boolean {
  if (log.end === 0) return false
  if (log.channels.size === 0) return log.end > log.state.releasedSequence
  for (const [, content] of checkpointFiles(log)) {
    const channel = readCheckpoint(content)
    if (channel === undefined || channel.cursor < log.end) return true
    let count = channel.held.count
    channel.forEach(() => (count += 1))
    if (count > 0) return true
  }
  return false
}
