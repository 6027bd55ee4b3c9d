import { within } from '../partitions/deadline.ts'
import { type FetchedRecord, RecordFetcher } from '../replication/reading/record-fetcher.ts'
import { FORMAT } from '../replication/record/owner-record.ts'
import { lastOwnerOf } from '../replication/term/owners.ts'
import { type ClusterContext, persistently, STALL_MS, viewOfShard } from './context.ts'
import { BackupError } from './envelope.ts'
import { ShardLogs } from './shard-logs.ts'

/** Compaction may overtake the reader this often. */
const MAX_RESTARTS = 30

/**
 * Reads a shard's stream while its leader appends to it and purges it.
 *
 * A purge removes pending messages only after it has copied them to the end of the stream. So a run of records holds everything if it
 * has no gap, and reaches an end that was looked up after the last purge that the reader ran into. It then equals the stream at one
 * moment, from which a new leader could continue.
 */
export class ShardFollower {
  readonly shard: number
  /** The key of the shard's stream. */
  readonly key: string
  readonly logs = new ShardLogs()
  /** Ranges of records, end exclusive, that no NATS server has. */
  lost: (readonly [from: number, to: number])[] = []
  readonly #context: ClusterContext
  #next = 1

  constructor(context: ClusterContext, shard: number, key: string) {
    this.#context = context
    this.shard = shard
    this.key = key
  }

  /**
   * Reads up to the stream's current end. After `'restart'`, the earlier records no longer count.
   *
   * @throws {BackupError}
   */
  async *read(): AsyncGenerator<FetchedRecord | 'restart'> {
    for (let restarts = 0, isCurrent = false; !isCurrent;) {
      isCurrent = true
      for await (const found of this.#readUpTo(await this.#end())) {
        yield found
        if (found !== 'restart') continue
        isCurrent = false
        if (++restarts <= MAX_RESTARTS) continue
        throw new BackupError(
          `shard ${this.shard} is written faster than it can be read from here; run this closer to NATS, or at a quieter time`,
        )
      }
    }
    // A stream that was replaced meanwhile has other records under the same numbers.
    await this.#end()
    await this.#checkFormat()
  }

  /** Like {@link read}, for a caller that needs only {@link logs}. */
  async catchUp(): Promise<void> {
    const records = this.read()
    while ((await records.next()).done !== true);
  }

  async #end(): Promise<number> {
    const view = await viewOfShard(this.#context, this.shard)
    if (view?.key === this.key) return view.last + 1
    throw new BackupError(`the stream of shard ${this.shard} was deleted meanwhile; try again`)
  }

  async #checkFormat(): Promise<void> {
    const owner = await persistently(this.#context, `read shard ${this.shard}`, () =>
      lastOwnerOf(this.#context.transport.shards, String(this.shard)),
    )
    // A damaged record says nothing of the format, and a backup is what such a shard needs most.
    if (owner === 'none' || owner === 'damaged' || owner.ownerRecord.format <= FORMAT) return
    throw new BackupError(`shard ${this.shard} needs a newer tsq`)
  }

  async *#readUpTo(end: number): AsyncGenerator<FetchedRecord | 'restart'> {
    const { clock, transport } = this.#context
    const stopping = new AbortController()
    const fetcher = new RecordFetcher(
      { replicaStreams: transport.shards, clock },
      String(this.shard),
      stopping.signal,
    )
    const records = fetcher.read(this.#next, end)
    const failed = (cause: Error): never => {
      throw new BackupError(`cannot read shard ${this.shard}: ${cause.message}`, { cause })
    }
    /** Whether a purge has skipped an unknown number of records since the last one that was read. */
    let isAdrift = false
    try {
      for (;;) {
        const next = await within(clock, STALL_MS, records.next()).catch(failed)
        if (next.done === true) break
        isAdrift = next.value === 'restart'
        if (next.value === 'restart') {
          this.logs.restart()
          fetcher.lost.clear()
          this.lost = []
        } else {
          this.logs.add(next.value.record)
          this.#next = next.value.number + 1
        }
        yield next.value
      }
    } finally {
      stopping.abort()
    }
    this.lost.push(...fetcher.lost.ranges())
    if (!isAdrift) this.#next = Math.max(this.#next, end)
  }
}
