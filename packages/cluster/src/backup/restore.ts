// Restores topics from a verified backup into a cluster, whose nodes may be running.
//
// 1. Read the cluster, and refuse before anything is changed if the restore would discard messages.
// 2. Write each topic's entry. A partitioned topic refuses publishes from here on.
// 3. Claim one shard after the other, append the logs, and release it.
// 4. Write the schedules, and let the topics take publishes.
//
// The entry names the id prefix of each restored log, and a log appears with a single record. So a restore that is run again sees
// exactly which logs are there, and continues with the others.

import { isDeepStrictEqual } from 'node:util'

import { protectionText } from '@tsq/admin/protection'
import { deadTopicName, recordTopicName, SILENT_LOGGER } from '@tsq/broker'

import { Catalog, TOPICS } from '../partitions/catalog/catalog.ts'
import {
  allPartitions,
  type Restore,
  type TopicEntry,
  usedShards,
  widthOf,
} from '../partitions/catalog/entry.ts'
import { protectorIn } from '../partitions/catalog/protection.ts'
import { relatedTo } from '../partitions/conversion/sources.ts'
import type { StreamPosition } from '../replication/metrics.ts'
import { pause } from '../replication/retry.ts'
import { StreamLost } from '../replication/stream/fenced-appender.ts'
import { SCHEDULES } from '../partitions/catalog/schedule-entry.ts'
import {
  type ClusterContext,
  NEVER_ABORTED,
  persistently,
  randomId,
  STALL_MS,
  viewOfShard,
} from './context.ts'
import { BackupError } from './envelope.ts'
import { decodePart } from './format.ts'
import type { OnProgress } from './progress.ts'
import {
  chooseMoves,
  contestedShards,
  isRecreated,
  type Moves,
  obstacleTo,
  relocate,
  shareIds,
  sourceOf,
} from './recreated.ts'
import {
  beginRestore,
  type EntryContext,
  finishRestore,
  idPrefixSource,
  restoreIn,
  restoreSchedule,
  restoreScopes,
} from './restored-entries.ts'
import { type LogCopy, writeLogs } from './restored-logs.ts'
import { RunningNodes } from './running-nodes.ts'
import {
  type ClusterBackupReport,
  problemsOf,
  type SavedTopic,
  selectTopics,
  shardsOf,
  summarize,
  type VerifiedBackup,
  wasDeleted,
} from './saved.ts'
import { ShardFollower } from './shard-follower.ts'
import { mayHavePending, type ShardLog } from './shard-logs.ts'
import { ShardWriter } from './shard-writer.ts'
import { countUnfinished } from './unfinished.ts'

/** How often a shard is claimed again after a node has taken it back. */
const MAX_ATTEMPTS = 3
const POLL_MS = 200

export interface ClusterRestoreOptions {
  /** Empty for all. */
  readonly topics: readonly string[]
  /** Whether to discard what the cluster has of these topics. */
  readonly replaces: boolean
  readonly isDryRun: boolean
  readonly onProgress?: OnProgress | undefined
  /** Called before anything is changed, if messages would be discarded. It rejects to stop the restore. */
  readonly confirm?: ((discarded: readonly string[]) => Promise<void>) | undefined
}

export interface ClusterRestoreReport extends ClusterBackupReport {
  /** Messages for the operator about what was left as it is. */
  readonly notes: readonly string[]
}

/** Reads a range of the backup file, end exclusive. */
export type ReadRange = (from: number, to: number) => AsyncIterable<Buffer>

/**
 * - `begin`: the entry is written, and then the logs.
 * - `resume`: an earlier run has written the entry.
 * - `done`: an earlier run has written everything.
 * - `skip`: the topic has been partitioned since the backup, whose logs therefore do not fit. Its schedules are written, and
 *   so are its settings and channels if it has one partition.
 */
type TopicStep = 'begin' | 'resume' | 'done' | 'skip'

/**
 * - `restored`: the shard has this log from an earlier run.
 * - `newer`: the shard still has the log from which the backup was taken.
 * - `occupied`: the shard has another log of the topic, with unfinished messages.
 */
type LogPlace = 'free' | 'restored' | 'newer' | 'occupied'

/** @throws {BackupError}, whose message says whether the cluster was changed. */
export function restoreCluster(
  context: ClusterContext,
  backup: VerifiedBackup,
  read: ReadRange,
  options: ClusterRestoreOptions,
): Promise<ClusterRestoreReport> {
  return new ClusterRestore(context, backup, read, options).run()
}

class ClusterRestore {
  readonly #context: ClusterContext
  readonly #backup: VerifiedBackup
  readonly #read: ReadRange
  readonly #options: ClusterRestoreOptions
  readonly #catalog: Catalog
  readonly #nodes: RunningNodes
  readonly #followers = new Map<number, ShardFollower>()
  /** By shard, the term in which the logs were written. */
  readonly #terms = new Map<number, number>()
  readonly #notes = new Set<string>()
  readonly #problems = new Set<string>()
  /** By recreated topic, why it cannot keep its messages. */
  readonly #obstacles = new Map<string, string>()
  readonly #usedPrefixes = new Set<number>()
  readonly #summary: ClusterBackupReport
  #doneBytes = 0

  constructor(
    context: ClusterContext,
    backup: VerifiedBackup,
    read: ReadRange,
    options: ClusterRestoreOptions,
  ) {
    this.#context = context
    this.#backup = backup
    this.#read = read
    this.#options = options
    this.#summary = summarize(backup, options.topics)
    this.#catalog = new Catalog(context.transport.catalog, context.clock, SILENT_LOGGER, TOPICS)
    this.#nodes = new RunningNodes(context)
  }

  async run(): Promise<ClusterRestoreReport> {
    const selected = selectTopics(this.#backup, this.#options.topics)
    const topics = await this.#plan(selected).catch((cause: unknown) => {
      throw new BackupError(`${(cause as Error).message}. Nothing was changed`, { cause })
    })
    const { isDryRun, confirm } = this.#options
    const discarded = topics.flatMap((topic) => this.#describeDiscarded(topic) ?? [])
    for (const text of discarded)
      this.#notes.add(`${isDryRun ? 'would discard' : 'discarded'} ${text}`)
    if (!isDryRun) {
      if (discarded.length > 0) await confirm?.(discarded)
      await this.#write(topics, selected).catch((cause: unknown) => {
        const advice = 'The restore is incomplete: run the same command again'
        throw new BackupError(`${(cause as Error).message}. ${advice}`, { cause })
      })
      await this.#awaitNodes()
    }
    const problems = [...this.#summary.problems, ...this.#problems]
    const written = new Set<string>(topics.map(({ name }) => name))
    const otherTopics = this.#summary.otherTopics.filter((name) => written.has(name))
    return { ...this.#summary, otherTopics, problems, notes: [...this.#notes] }
  }

  // ---- Deciding -------------------------------------------------------------------------------------------------

  /** Returns the topics that need work. @throws {BackupError} if one would lose messages. */
  async #plan(selected: readonly SavedTopic[]): Promise<SavedTopic[]> {
    await persistently(this.#context, 'read the catalog', () => this.#catalog.refresh())
    await this.#readShardsOf(selected)
    await this.#nodes.checkVersions()
    const topics = this.#place(selected)
    await this.#readShardsOf(topics.filter(({ moves }) => moves !== undefined))
    const conflicts = topics.filter((topic) => this.#isInTheWay(topic))
    if (conflicts.length > 0) throw conflictOf(conflicts, this.#obstacles)
    for (const topic of topics) this.#checkReplacement(topic)
    for (const logs of [
      ...Array.from(this.#backup.shards.values(), (shard) => shard.logs),
      ...Array.from(this.#followers.values(), (follower) => follower.logs.byName),
    ]) {
      for (const { state } of logs.values()) {
        for (const prefix of state.idPrefixes) this.#usedPrefixes.add(prefix)
      }
    }
    return topics.filter((topic) => this.#needsWork(topic))
  }

  async #readShardsOf(topics: readonly SavedTopic[]): Promise<void> {
    for (const shard of new Set(topics.flatMap((topic) => this.#shardsWith(topic)))) {
      const view = await viewOfShard(this.#context, shard)
      if (view !== undefined) await this.#followerOf(shard, view.key).catchUp()
    }
  }

  /** The shards of the backup's logs, and those of the partitions that the restore would discard or retire. */
  #shardsWith(topic: SavedTopic, live = this.#catalog.get(topic.name)): number[] {
    const isAffected = this.#options.replaces || isRecreated(topic, live)
    const partitions = isAffected ? allPartitions(live?.layout) : []
    return [...new Set([...topic.logs.keys(), ...partitions.map(({ shard }) => shard)])]
  }

  #liveLog(
    { name }: SavedTopic,
    shard: number,
    live = this.#catalog.get(name),
  ): ShardLog | undefined {
    const log = this.#followers.get(shard)?.logs.byName.get(name)
    return log === undefined || wasDeleted(log, live) ? undefined : log
  }

  /** Moves the backup's logs out of the shards of recreated topics. Dead letters and records go with their topic. */
  #place(topics: readonly SavedTopic[]): SavedTopic[] {
    const used = usedShards(this.#catalog.entries)
    const channelsOf = (name: string): string[] =>
      topics.find((one) => one.name === name)?.entry?.channels.map((one) => one.name) ?? []
    const recordedFor = ({ name }: SavedTopic): Restore | undefined =>
      restoreIn(this.#catalog.get(name), this.#backup.id)
    const placed = new Map<SavedTopic, Moves>()
    for (const topic of topics) {
      const recorded = recordedFor(topic)?.moves
      if (topic.entry?.layout === undefined) continue
      if (recorded === undefined && !isRecreated(topic, this.#catalog.get(topic.name))) continue
      const related = relatedTo(topic.name, topics, channelsOf).filter(
        ({ entry }) => !entry?.layout,
      )
      const moves = recorded ?? this.#movesFor(topic, related, used)
      if (moves === undefined) continue
      used.push(...Object.values(moves))
      for (const other of related) placed.set(other, this.#following(other, moves))
      placed.set(topic, moves)
    }
    return topics.map((topic) => {
      const recorded = recordedFor(topic)
      const moves = recorded === undefined ? placed.get(topic) : recorded.moves
      return moves === undefined ? topic : relocate(topic, moves)
    })
  }

  /** For a recreated topic. Undefined unless it keeps its messages. */
  #movesFor(
    topic: SavedTopic,
    related: readonly SavedTopic[],
    used: readonly number[],
  ): Moves | undefined {
    if (this.#options.replaces) return undefined
    const live = this.#catalog.get(topic.name)!
    const [older] = this.#nodes.lacking('homes')
    const liveLogs = this.#shardsWith(topic).flatMap((shard) => this.#liveLog(topic, shard) ?? [])
    const obstacle = older === undefined ? obstacleTo(topic, liveLogs) : `${older} runs tsq 0.9.0`
    const moves = obstacle === undefined ? chooseMoves(topic, related, live, used) : undefined
    if (moves === undefined)
      this.#obstacles.set(topic.name, obstacle ?? 'together they have too many partitions')
    return moves
  }

  /** Dead letters may have outlasted their topic's deletion. A copy in another shard would repeat them. */
  #following(topic: SavedTopic, moves: Moves): Moves {
    const entries = Object.entries(moves).filter(([from]) => {
      const [saved, live] = [topic.logs.get(Number(from)), this.#liveLog(topic, Number(from))]
      return saved !== undefined && (live === undefined || !shareIds(saved, live))
    })
    return Object.fromEntries(entries)
  }

  /** Undefined if the restore leaves the messages that the topic has now. */
  #describeDiscarded(topic: SavedTopic, live = this.#catalog.get(topic.name)): string | undefined {
    if (!this.#discards(topic, live)) return undefined
    const totals = new Map<string, number>()
    for (const shard of this.#shardsWith(topic)) {
      const log = this.#liveLog(topic, shard, live)
      if (log === undefined) continue
      if (topic.logs.has(shard) && this.#placeOf(topic, shard, live) === 'restored') continue
      for (const [channel, count] of countUnfinished(log))
        totals.set(channel, (totals.get(channel) ?? 0) + count)
    }
    const counts = [...totals].flatMap(([channel, count]) =>
      count === 0 ? [] : `${count} unfinished${channel === '' ? '' : ` in channel ${channel}`}`,
    )
    return `the current messages of topic ${topic.name} (${counts.join(', ') || 'none is unfinished'})`
  }

  #followerOf(shard: number, key: string): ShardFollower {
    if (this.#followers.get(shard)?.key !== key) {
      this.#followers.set(shard, new ShardFollower(this.#context, shard, key))
    }
    return this.#followers.get(shard)!
  }

  #stepOf(topic: SavedTopic, live: TopicEntry | undefined): TopicStep {
    if (topic.entry?.layout === undefined && live?.layout !== undefined) return 'skip'
    // Settings and channels alone can be written again without repeating a message.
    if (topic.entry?.layout === undefined && topic.logs.size === 0) return 'begin'
    if (restoreIn(live, this.#backup.id) === undefined) return 'begin'
    if (live!.layout?.isRestoring === true) return 'resume'
    const places = [...topic.logs.keys()].map((shard) => this.#placeOf(topic, shard, live))
    if (places.every((place) => place === 'restored')) return 'done'
    // A partitioned topic has lost a log since, and has taken publishes.
    return live!.layout === undefined ? 'resume' : 'begin'
  }

  #placeOf(topic: SavedTopic, shard: number, live: TopicEntry | undefined): LogPlace {
    const present = this.#liveLog(topic, shard, live)
    if (present === undefined) return 'free'
    const { epoch, idPrefixes } = present.state
    const restored = restoreIn(live, this.#backup.id)?.idPrefixes[shard]
    if (restored !== undefined && idPrefixes.includes(restored)) return 'restored'
    const saved = topic.logs.get(shard)!.state
    const isOriginal =
      this.#followers.get(shard)!.key === this.#backup.shards.get(sourceOf(topic, shard))!.key &&
      epoch === saved.epoch &&
      idPrefixes.includes(saved.idPrefixes[0]!)
    if (isOriginal && topic.entry?.layout === undefined) return 'newer'
    return mayHavePending(present) ? 'occupied' : 'free'
  }

  #isInTheWay(topic: SavedTopic, live = this.#catalog.get(topic.name)): boolean {
    const step = this.#stepOf(topic, live)
    if (this.#options.replaces || step === 'skip') return false
    if (step === 'begin' && live?.layout !== undefined && !fitsBeside(topic, live)) return true
    return topic.logs.keys().some((shard) => this.#placeOf(topic, shard, live) === 'occupied')
  }

  /** Whether a topic that had no partitions in the backup can get its settings and channels. More partitions fix the keys. */
  #takesScopes({ entry }: SavedTopic, live: TopicEntry | undefined): boolean {
    if (entry === undefined || widthOf(live?.layout) !== 1 || live!.layout!.isRestoring)
      return false
    return this.#nodes.lacking('homes').length === 0
  }

  /** Whether the restore would discard messages that the topic has now. */
  #discards(topic: SavedTopic, live: TopicEntry | undefined): boolean {
    const step = this.#stepOf(topic, live)
    if (step === 'skip' || !this.#options.replaces) return false
    if (step === 'begin' && live?.layout !== undefined) return true
    const places = [...topic.logs.keys()].map((shard) => this.#placeOf(topic, shard, live))
    return places.includes('occupied') || places.includes('newer')
  }

  /** The topic may be protected, or still have what an incomplete backup lacks. @throws {BackupError} */
  #checkReplacement(topic: SavedTopic, live = this.#catalog.get(topic.name)): void {
    // A restore that has begun has brought the backup's protection, and must be able to finish.
    const protector = live && this.#stepOf(topic, live) === 'begin' ? protectorIn(live) : undefined
    if (protector !== undefined && this.#discards(topic, live))
      throw new BackupError(protectionText(protector))
    const problems = problemsOf(this.#backup, [topic])
    if (problems.length === 0 || !this.#discards(topic, live)) return
    throw new BackupError(
      `the backup of topic ${topic.name} may be incomplete (${problems.join('; ')}), so it does not replace the messages that the topic has now. To restore it anyway, delete the topic first`,
    )
  }

  #needsWork(topic: SavedTopic, live = this.#catalog.get(topic.name)): boolean {
    const { name, logs } = topic
    const step = this.#stepOf(topic, live)
    if (step === 'done' && logs.size > 0) {
      this.#notes.add(
        `topic ${name} was already restored from this backup, and is left as it is; to start over, delete it first`,
      )
    } else if (step === 'begin' && live?.layout !== undefined && !this.#options.replaces) {
      this.#notes.add(
        `topic ${name} was created again since the backup, and keeps its new messages`,
      )
    }
    if (step !== 'skip') return true
    const takesScopes = this.#takesScopes(topic, live)
    const cause = 'it has been partitioned since the backup'
    const lacksMessages = [...logs].some(
      ([shard, log]) => mayHavePending(log) && this.#placeOf(topic, shard, live) !== 'restored',
    )
    if (lacksMessages)
      this.#problems.add(`the messages of topic ${name} were not restored: ${cause}`)
    if (!takesScopes && topic.entry !== undefined)
      this.#notes.add(`the settings and channels of topic ${name} were not restored: ${cause}`)
    return takesScopes
  }

  // ---- Writing --------------------------------------------------------------------------------------------------

  get #entryContext(): EntryContext {
    const { clock, random } = this.#context
    return {
      backup: this.#backup.id,
      replaces: this.#options.replaces,
      nowMs: clock.wallMs(),
      newIdPrefix: idPrefixSource(random, this.#usedPrefixes),
    }
  }

  /** @param selected includes the skipped topics. */
  async #write(topics: readonly SavedTopic[], selected: readonly SavedTopic[]): Promise<void> {
    const restores = new Map<SavedTopic, Restore>()
    const shards = [...new Set(topics.flatMap(shardsOf))].toSorted((a, b) => a - b)
    // First, so that a NATS without room for the streams leaves the topics as they are.
    const after: Record<string, StreamPosition> = {}
    for (const shard of shards) after[shard] = await this.#ensureStream(shard)
    for (const topic of topics) {
      if (topic.entry === undefined && topic.logs.size === 0) continue
      if (this.#stepOf(topic, this.#catalog.get(topic.name)) === 'skip') {
        await this.#writeScopes(topic)
        continue
      }
      await this.#update(topic, (entry) => {
        if (this.#stepOf(topic, entry) !== 'begin') return false
        if (this.#isInTheWay(topic, entry)) throw conflictOf([topic])
        this.#checkReplacement(topic, entry)
        beginRestore(entry, topic, this.#entryContext, after)
        return true
      })
      restores.set(topic, this.#restoreOf(topic, this.#catalog.get(topic.name)))
    }
    for (const shard of shards) await this.#writeShard(shard, restores)
    await this.#writeSchedules(selected)
    for (const [topic, { version }] of restores) {
      await this.#update(topic, (entry) => {
        this.#restoreOf(topic, entry, version)
        if (entry.layout?.isRestoring !== true) return false
        finishRestore(entry, this.#context.clock.wallMs())
        return true
      })
    }
  }

  #writeScopes(topic: SavedTopic): Promise<void> {
    return this.#update(topic, (entry) => {
      if (!this.#needsWork(topic, entry)) return false
      restoreScopes(entry, topic.entry!, this.#entryContext)
      return true
    })
  }

  #update({ name }: SavedTopic, edit: (entry: TopicEntry) => boolean): Promise<void> {
    return persistently(this.#context, `write the catalog entry of topic ${name}`, () =>
      this.#catalog.update(name, edit),
    )
  }

  /** @throws {BackupError} unless the entry still records this restore. */
  #restoreOf({ name }: SavedTopic, entry: TopicEntry | undefined, version?: number): Restore {
    const restore = restoreIn(entry, this.#backup.id)
    if (restore !== undefined && restore.version === (version ?? restore.version)) return restore
    throw new BackupError(`topic ${name} was deleted or changed during its restore`)
  }

  /** Returns the stream's last record. */
  async #ensureStream(shard: number): Promise<StreamPosition> {
    const context = this.#context
    const key = randomId(context)
    return persistently(context, `create the stream of shard ${shard}`, async () => {
      const view = await viewOfShard(context, shard)
      if (view !== undefined) return { key: view.key, record: view.last }
      // It fails if a node is faster. The next attempt then finds that node's stream.
      await context.transport.shards.create(String(shard), 0, key)
      return { key, record: 0 }
    })
  }

  async #writeShard(shard: number, restores: ReadonlyMap<SavedTopic, Restore>): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      // Most of the reading is done while the shard is still served.
      const follower = this.#followerOf(shard, (await this.#ensureStream(shard)).key)
      await follower.catchUp()
      if ((await this.#copiesFor(follower, restores)).length === 0) return
      const writer = await ShardWriter.claim(this.#context, this.#nodes, shard)
      try {
        await follower.catchUp()
        const copies = await this.#copiesFor(follower, restores)
        for (const [source, some] of Map.groupBy(copies, (copy) => copy.source)) {
          const [from, to] = this.#backup.offsets.get(source)!
          const records = decodePart(this.#read(from, to), to - from)
          await writeLogs(writer, shard, some, records, (bytes) => this.#count(shard, bytes))
        }
        this.#terms.set(shard, writer.term)
        return
      } catch (cause) {
        if (cause instanceof StreamLost && attempt < MAX_ATTEMPTS) continue
        if (cause instanceof BackupError) throw cause
        const reason = this.#context.transport.shards.error || (cause as Error).message
        throw new BackupError(`cannot write shard ${shard}: ${reason}`, { cause })
      } finally {
        // Otherwise a node claims the shard once the heartbeats have stopped.
        await writer.release().catch(() => undefined)
      }
    }
  }

  /** The logs that the shard lacks. @throws {BackupError} if one may not be written. */
  async #copiesFor(
    { shard, logs }: ShardFollower,
    restores: ReadonlyMap<SavedTopic, Restore>,
  ): Promise<LogCopy[]> {
    await persistently(this.#context, 'read the catalog', () => this.#catalog.refresh())
    const copies: LogCopy[] = []
    for (const [topic, restore] of restores) {
      const log = topic.logs.get(shard)
      if (log === undefined) continue
      const live = this.#catalog.get(topic.name)
      this.#restoreOf(topic, live, restore.version)
      const place = this.#placeOf(topic, shard, live)
      if (place === 'restored') continue
      if (place !== 'free' && !this.#options.replaces) {
        if (place === 'occupied') throw conflictOf([topic])
        this.#notes.add(
          `kept the cluster's newer state of topic ${topic.name}; --replace resets it`,
        )
        continue
      }
      const deleted = (topic.entry?.channels ?? []).filter(
        (channel) => (channel.deleted ?? 0) > (log.state.catalogVersion ?? 0),
      )
      const deletedChannels = new Set<string>(deleted.map(({ name }) => name))
      const channelsWithDeadLetters = new Set(
        [...log.channels.keys()].filter((channel) => {
          const names = [deadTopicName(topic.name, channel), recordTopicName(topic.name, channel)]
          return names.some((name) => name !== undefined && logs.byName.has(name))
        }),
      )
      const epoch = logs.lastEpoch + 1 + copies.length
      copies.push({
        log,
        source: sourceOf(topic, shard),
        restore,
        deletedChannels,
        channelsWithDeadLetters,
        epoch,
      })
    }
    return copies
  }

  #count(shard: number, bytes: number): void {
    const doneBytes = (this.#doneBytes += bytes)
    const totalBytes = Math.max(this.#summary.bytes, doneBytes)
    this.#options.onProgress?.({ topic: `shard ${shard}`, doneBytes, totalBytes })
  }

  async #writeSchedules(topics: readonly SavedTopic[]): Promise<void> {
    const context = this.#context
    const { clock, transport } = context
    const catalog = new Catalog(transport.schedules, clock, SILENT_LOGGER, SCHEDULES)
    for (const topic of topics) {
      for (const saved of topic.schedules) {
        const name = saved.name as SavedTopic['name']
        await persistently(context, `write schedule ${name}`, () =>
          catalog.update(name, (entry) => restoreSchedule(entry, saved, topic, this.#entryContext)),
        )
        if (isDeepStrictEqual(catalog.get(name)!.definition, saved.definition)) continue
        this.#notes.add(`kept the cluster's schedule ${name}, which differs from the backup's`)
      }
    }
  }

  /** Waits until the running nodes know the topics and serve their shards. */
  async #awaitNodes(): Promise<void> {
    const { clock } = this.#context
    const endMs = clock.now() + STALL_MS
    for (;;) {
      const nodes = this.#nodes.all
      if (nodes.length === 0) {
        this.#notes.add('no nsqd of this cluster is running; the topics are served once one starts')
        return
      }
      const behind = nodes.filter(({ catalog }) => catalog < this.#catalog.position)
      const unserved = [...this.#terms].filter(([at, term]) => !this.#nodes.isServedAfter(at, term))
      const waiting = [
        ...behind.map(({ address }) => address),
        ...unserved.map(([at]) => `shard ${at}`),
      ]
      if (waiting.length === 0) return
      if (clock.now() >= endMs) {
        this.#notes.add(`everything is in NATS, but not served yet by ${waiting.join(', ')}`)
        return
      }
      await pause(clock, POLL_MS, NEVER_ABORTED)
    }
  }
}

/** Whether the plan for a recreated topic holds for this entry. */
function fitsBeside(topic: SavedTopic, live: TopicEntry): boolean {
  if (topic.moves === undefined || !isRecreated(topic, live)) return false
  return contestedShards(topic, live).length === 0
}

function conflictOf(
  topics: readonly SavedTopic[],
  obstacles?: ReadonlyMap<string, string>,
): BackupError {
  const names = topics
    .map(({ name }) => {
      const obstacle = obstacles?.get(name)
      return obstacle ? `${name} (which cannot run beside the backup's: ${obstacle})` : name
    })
    .join(', ')
  return new BackupError(
    `the cluster already has ${names}: choose other topics with --topic, or pass --replace to discard the messages that these have now. To lose none, first stop their producers and let the consumers finish`,
  )
}
