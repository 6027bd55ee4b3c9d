// Backs up a cluster from NATS, and only reads. The order is what makes the result consistent:
//
// 1. The schedules, so that a run during the backup is repeated after a restore, and not lost.
// 2. Each shard, as of one moment.
// 3. The catalog, so that it is at least as new as every log.
// 4. The shards again, if a partition count has changed. A key's messages could otherwise be pending in two partitions.

import { decodeChecked } from '@tsq/broker'

import { TOPICS } from '../partitions/catalog/catalog.ts'
import { allPartitions, hasHadLog, type TopicEntry } from '../partitions/catalog/entry.ts'
import { isRestoredSince } from '../partitions/catalog/restored-losses.ts'
import * as json from '../json-codec.ts'
import { SCHEDULES } from '../partitions/catalog/schedule-entry.ts'
import { type ClusterContext, persistently, randomId, viewOfShard } from './context.ts'
import { BackupError } from './envelope.ts'
import { encodeFrames, END, FRAME, type Frame, type Loss, SHARD, START } from './format.ts'
import type { OnProgress } from './progress.ts'
import { RunningNodes } from './running-nodes.ts'
import { ShardFollower } from './shard-follower.ts'
import { readEntries, type StoredEntry } from './stored-entries.ts'
import { type ClusterBackupReport, type SavedCluster, type SavedShard, summarize } from './saved.ts'

const MAX_ATTEMPTS = 3

type Entries = ReadonlyMap<string, StoredEntry<TopicEntry>>

/**
 * @param write stores the chunks of the backup.
 * @returns also how many nodes still had a stream from 0.9.0, whose messages the backup lacks.
 * @throws {BackupError}, or what `write` throws.
 */
export async function backUpCluster(
  context: ClusterContext,
  write: (chunks: AsyncIterable<Buffer>) => Promise<void>,
  onProgress?: OnProgress,
): Promise<ClusterBackupReport & { readonly nodeStreams: number }> {
  const backup = new ClusterBackup(context, onProgress)
  await write(encodeFrames(backup.frames()))
  return { ...summarize(backup.saved!), nodeStreams: backup.nodeStreams }
}

class ClusterBackup {
  /** Set once all frames have been produced. */
  saved: SavedCluster | undefined
  nodeStreams = 0
  readonly #context: ClusterContext
  readonly #onProgress: OnProgress | undefined
  readonly #shards = new Map<number, SavedShard>()
  #losses: Loss[] = []
  #doneBytes = 0
  #totalBytes = 0

  constructor(context: ClusterContext, onProgress: OnProgress | undefined) {
    this.#context = context
    this.#onProgress = onProgress
  }

  async *frames(): AsyncGenerator<Frame> {
    const context = this.#context
    const { catalog, schedules: scheduleStore } = context.transport
    const createdAt = new Date(context.clock.wallMs()).toISOString()
    const start = { id: randomId(context), createdAt }
    yield { kind: FRAME.start, body: json.toBytes(START, start) }
    // Before the shards, since a stream that is deleted later may have moved its messages too late.
    const nodes = await persistently(context, 'list the nodes', () => context.replicaStreams.list())
    this.nodeStreams = nodes.length
    const schedules = await readEntries(context, scheduleStore, SCHEDULES)
    for (const { value } of schedules.values()) yield { kind: FRAME.schedule, body: value }
    let topics: Entries = await readEntries(context, catalog, TOPICS)
    for (let attempt = 1; ; attempt++) {
      const before = topics
      yield* this.#allShards(Array.from(before.values(), ({ entry }) => entry))
      topics = await readEntries(context, catalog, TOPICS)
      const changed = topics
        .values()
        .find(({ entry }) => wasRearranged(before.get(entry.name)?.entry, entry))
      if (changed === undefined) {
        this.#checkPartitions(before, topics)
        this.#checkEntries(topics)
        break
      }
      if (attempt < MAX_ATTEMPTS) continue
      throw new BackupError(
        `partitions changed during each of ${MAX_ATTEMPTS} attempts, last those of topic ${changed.entry.name}; try again`,
      )
    }
    if (topics.size + schedules.size + this.#shards.size + nodes.length === 0)
      await this.#checkClusterExists()
    for (const { value } of topics.values()) yield { kind: FRAME.topic, body: value }
    const losses = this.#losses
    yield { kind: FRAME.end, body: json.toBytes(END, { losses }) }
    this.saved = {
      ...start,
      schedules: Array.from(schedules.values(), ({ entry }) => entry),
      entries: Array.from(topics.values(), ({ entry }) => entry),
      shards: this.#shards,
      losses,
    }
  }

  async *#allShards(entries: readonly TopicEntry[]): AsyncGenerator<Frame> {
    const context = this.#context
    const views = await persistently(context, 'list the shards', () =>
      context.transport.shards.list(),
    )
    this.#losses = []
    this.#totalBytes = views.reduce((sum, { bytes }) => sum + bytes, this.#doneBytes)
    const shards = new Set([...this.#shards.keys(), ...views.map((one) => Number(one.streamName))])
    for (const shard of [...shards].toSorted((a, b) => a - b)) yield* this.#shard(shard, entries)
  }

  async *#shard(shard: number, entries: readonly TopicEntry[]): AsyncGenerator<Frame> {
    const key = (await viewOfShard(this.#context, shard))?.key ?? ''
    const follower = new ShardFollower(this.#context, shard, key)
    const opening = { kind: FRAME.shard, body: json.toBytes(SHARD, { shard, key }) }
    yield opening
    for await (const found of follower.read()) {
      if (found === 'restart') {
        yield opening
        continue
      }
      yield { kind: FRAME.record, body: found.bytes }
      const doneBytes = (this.#doneBytes += found.bytes.length)
      const totalBytes = Math.max(this.#totalBytes, doneBytes)
      this.#onProgress?.({ topic: `shard ${shard}`, doneBytes, totalBytes })
    }
    for (const [from, to] of follower.lost) {
      const gap = { stream: String(shard), upTo: { key, record: to - 1 } }
      if (isRestoredSince(gap, entries, entries, Infinity)) continue
      this.#losses.push({
        shard,
        text: `NATS had lost records ${from}-${to - 1} of shard ${shard}`,
      })
    }
    this.#shards.set(shard, { key, logs: follower.logs.byName })
  }

  /** A partition that took publishes before the backup began must be in its shard. */
  #checkPartitions(before: Entries, after: Entries): void {
    for (const { entry } of before.values()) {
      const { name, layout, deleted } = entry
      if (layout === undefined || after.get(name)?.entry.deleted !== deleted) continue
      const remaining = allPartitions(after.get(name)?.entry.layout)
      // Partitions beyond this count are new, and may have no stream yet.
      const formerCount = Math.max(0, ...Object.keys(layout.formerCounts ?? {}).map(Number))
      for (const [number, { shard }] of allPartitions(layout).entries()) {
        // A retired partition may have been removed since.
        if (!remaining.some((one) => one.shard === shard)) continue
        if (layout.isRestoring === true) {
          this.#losses.push({ shard, text: `the restore of topic ${name} was not complete` })
        } else if (this.#shards.get(shard)?.logs.has(name) !== true) {
          const isStreamGone = number < formerCount && !this.#shards.has(shard)
          if (!isStreamGone && !hasHadLog(entry, shard)) continue
          const text = `NATS lacked partition ${number} of topic ${name}, in shard ${shard}`
          this.#losses.push({ shard, text })
        }
      }
    }
  }

  /** Without its entry, a partition would be restored as a log that nothing is routed to. */
  #checkEntries(topics: Entries): void {
    for (const [shard, { logs }] of this.#shards) {
      for (const [name, { settings }] of logs) {
        if (topics.has(name) || settings === undefined) continue
        const overrides = decodeChecked(settings) as { topic?: { partitions?: number } }
        if (!overrides.topic?.partitions) continue
        const text = `the catalog lacked topic ${name}: after a restore, set its partitions again`
        this.#losses.push({ shard, text })
      }
    }
  }

  /** An empty backup of the wrong account or cluster name must not pass for a good one. */
  async #checkClusterExists(): Promise<void> {
    // A cluster without a topic has stored nothing, so only its nodes tell of it.
    if (await new RunningNodes(this.#context).hasAny()) return
    throw new BackupError(
      'NATS has no nodes and no streams of this cluster; check --cluster-name, --replicate-domain and the login',
    )
  }
}

/** Whether keys or a node's logs have moved to other partitions, or a restore has replaced the logs, between two versions of an entry. */
function wasRearranged(before: TopicEntry | undefined, after: TopicEntry): boolean {
  const versions = [...Object.values(after.layout?.formerCounts ?? {}), after.restore?.version ?? 0]
  versions.push(...allPartitions(after.layout).flatMap(({ movedAt }) => movedAt ?? []))
  return versions.some((version) => version > (before?.version ?? 0))
}
