import {
  groupLogs,
  type PreparedIds,
  type ShardTopics,
  type TimeSlicer,
  type TopicFolder,
  type TopicPart,
} from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { BrokerSource } from '../../../replication/compaction/broker-source.ts'
import type { ReadTopics } from '../../../replication/reading/read-topics.ts'
import type { OpeningTopics } from '../../../replication/term/stream-term.ts'
import type { ShardContext } from '../context.ts'
import type { OpeningJob, Waiter } from './opening-queue.ts'

export interface OpeningParts {
  readonly read: ReadTopics
  readonly topics: ShardTopics
  /** The ids that were read ahead for deduplication, by the epoch of their topic. */
  readonly preparedIds: ReadonlyMap<number, PreparedIds>
  /**
   * Called with a topic's log and the logs of its dead letters and finished records, once all are
   * open.
   */
  onOpened(parts: readonly TopicPart[]): void
}

/**
 * Writes and opens the logs of a shard whose stream has been read. Logs that someone is waiting for
 * go first.
 */
export class ShardOpening implements OpeningTopics {
  readonly source: BrokerSource
  readonly ends = new Map<number, number>()
  readonly #context: ShardContext
  readonly #parts: OpeningParts
  /** The job for each log that is not open yet, by the log's name. */
  readonly #jobs = new Map<string, OpeningJob>()
  readonly #stopping = new AbortController()

  constructor(context: ShardContext, parts: OpeningParts) {
    this.#context = context
    this.#parts = parts
    this.source = sourceOf(parts.topics)
    for (const names of groupLogs([...parts.read.epochs.keys()])) {
      const job: OpeningJob = {
        waiter: names.some((name) => this.#hasConsumers(name)) ? 'consumer' : undefined,
        run: (slicer) => this.#open(names, slicer),
      }
      for (const name of names) this.#jobs.set(name, job)
    }
  }

  #hasConsumers(name: TopicName): boolean {
    const channels = this.#context.broker.find(name)?.channels.values() ?? []
    return [...channels].some(({ subscribers }) => subscribers.length > 0)
  }

  /** How many topics are left, each with its dead letters and records. */
  get leftCount(): number {
    return new Set(this.#jobs.values()).size
  }

  /** Also false for a log that the shard has not had in this term. */
  isOpen(name: string): boolean {
    const { read, topics } = this.#parts
    if (this.#jobs.has(name)) return false
    return read.epochs.has(name as TopicName) || topics.find(name) !== undefined
  }

  prioritize(name: string, waiter: Waiter): void {
    const job = this.#jobs.get(name)
    if (job !== undefined && job.waiter !== 'request') job.waiter = waiter
  }

  /**
   * Resolves once all logs are open.
   *
   * @throws what the file system reports, or an error after {@link stop}.
   */
  async run(): Promise<void> {
    const { openings } = this.#context
    const jobs = new Set(this.#jobs.values())
    await Promise.all(Array.from(jobs, (job) => openings.add(job, this.#stopping.signal)))
  }

  /**
   * Stops opening logs, but still writes the remaining logs to the local copy. If the term is
   * ending because NATS has lost the stream, that copy is the only one left.
   */
  stop(): void {
    if (this.#stopping.signal.aborted) return
    this.#stopping.abort(new Error('the term has ended'))
    try {
      this.#parts.read.writeRest()
    } catch (error) {
      const text = `the local copy lacks the topics that were not open yet - ${(error as Error).message}`
      this.#parts.topics.logger.warn(text, { about: 'cluster' })
    }
  }

  async #open(names: readonly TopicName[], slicer: TimeSlicer): Promise<void> {
    const { read, topics, preparedIds } = this.#parts
    const folders: TopicFolder[] = []
    for (const name of names) folders.push(await read.write(name, slicer))
    await slicer.run(topics.open(folders, preparedIds))
    const parts = names.flatMap((name) => topics.find(name) ?? [])
    for (const { epoch, log } of parts) this.ends.set(epoch, log.committedSequence)
    for (const name of names) this.#jobs.delete(name)
    this.#parts.onOpened(parts)
  }
}

/**
 * A function of its own, because the source outlives the opening. A closure in the constructor
 * would keep everything that was read in memory.
 */
function sourceOf(topics: ShardTopics): BrokerSource {
  return new BrokerSource(() => topics.parts)
}
