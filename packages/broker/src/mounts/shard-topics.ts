import type { TopicName } from '@tsq/protocol'

import { assert } from '../base/assert.ts'
import { isKeptTopic, KEPT } from '../base/dead-letter-names.ts'
import type { Broker } from '../broker.ts'
import { deadLetterIdPrefix } from '../storage/id-ranges.ts'
import type { Replicator } from '../log/replicator.ts'
import { recoverDeadLetters } from '../dead/recovery.ts'
import type { PreparedIds } from '../dedupe/prepared-ids.ts'
import type { LogFiles } from '../log/files.ts'
import { diskFailure, PublishFailure } from '../log/outcomes.ts'
import type { Steps } from '../base/steps.ts'
import { TopicFolders } from '../storage/topic-folders.ts'
import type { Leadership } from '../storage/leadership.ts'
import type { TopicPart } from '../topic/part.ts'
import { FRESH_STATE } from '../storage/stored-state.ts'
import { MountedDataPath } from './mounted-data-path.ts'
import { recoverRecords } from '../finished/recovery.ts'
import type { TopicFolder } from '../storage/topic-folder.ts'
import type { PendingIds } from '../dedupe/pending-ids.ts'

/** The local copy is rebuilt from the stream in every term, so syncing it gains nothing. */
const UNSYNCED = {
  ackAfter: 'write',
  syncEvery: Number.MAX_SAFE_INTEGER,
  syncTimeoutMs: 60_000,
  isRebuilt: true,
} as const

/** The complete copy of a node's log, with the ids that need not be read from it. */
export interface CopiedLog {
  readonly draft: TopicFolder
  readonly preparedIds: PreparedIds | undefined
  readonly pendingIds: PendingIds | undefined
}

export interface ShardTopicsOptions {
  /** The prefix of log lines. */
  readonly label: string
  /** Contains the `topics` folder. */
  readonly dataPath: string
  readonly files: LogFiles
  /** The logs that the shard has. Each must be passed to {@link ShardTopics.open}. */
  readonly stored: Iterable<string>
  readonly replicator: Replicator
  readonly leadership: Leadership
  /** Whether the catalog lists the topic as partitioned. */
  readonly isPartitioned: (name: TopicName) => boolean
  /** The version of a topic's entry in the catalog; 0 if there is none. */
  readonly catalogVersionOf: (name: TopicName) => number
  /** Set if the logs may have issued ids that they do not know of: the id prefix that follows a log's current one. */
  readonly renewedPrefixOf?: ((name: TopicName, current: number) => number) | undefined
}

/** The logs of a shard that this node leads: at most one partition of each topic or the messages of its schedules, and their dead letters. */
export class ShardTopics extends MountedDataPath {
  readonly kind = 'partition'
  /** Unused: a partition's id prefix does not depend on its leader. */
  readonly nodeId = 0
  readonly replicator: Replicator
  readonly leadership: Leadership
  readonly #store: TopicFolders
  readonly #isPartitioned: (name: TopicName) => boolean
  readonly #catalogVersionOf: (name: TopicName) => number
  readonly #renewedPrefixOf: ShardTopicsOptions['renewedPrefixOf']
  /** The stored logs that {@link open} has not finished with. */
  readonly #unopened: Set<string>

  /** @throws file system errors. */
  constructor(own: Broker, options: ShardTopicsOptions) {
    const { label, dataPath, files, replicator, leadership } = options
    super(own, label, UNSYNCED, own.logContext.openFiles.through(files))
    this.replicator = replicator
    this.leadership = leadership
    this.#unopened = new Set(options.stored)
    this.#isPartitioned = options.isPartitioned
    this.#catalogVersionOf = options.catalogVersionOf
    this.#renewedPrefixOf = options.renewedPrefixOf
    this.#store = new TopicFolders(files, dataPath, false, (_, last) => replicator.nextEpoch(last))
    own.mounts.add(this)
  }

  /** Whether the shard has this log, and it cannot be used yet. */
  isUnopened(name: string): boolean {
    return this.#unopened.has(name)
  }

  /**
   * Opens logs and rebuilds their deduplication windows. Other logs may be served meanwhile.
   *
   * @param folders whole groups of `groupLogs`.
   * @param preparedIds by the epoch of the topic.
   * @throws file system errors.
   */
  *open(
    folders: readonly TopicFolder[],
    preparedIds?: ReadonlyMap<number, PreparedIds>,
  ): Steps<void> {
    for (const folder of folders) {
      const { state } = folder
      const prefix = this.#renewedPrefix(folder.name, state.idPrefixes)
      const isRenewed = prefix !== undefined
      // The part writes the file below.
      folder.skipsFiles = true
      if (isRenewed) folder.writeState({ ...state, idPrefixes: [prefix, ...state.idPrefixes] })
      folder.skipsFiles = false
      const part = this.openPart(folder)
      // Save the new prefix now, so that the stream has it before any message that uses it.
      if (isRenewed) part.saver.saveState()
      yield
      yield* part.intake.restoreIds(part.settings.forTopic(), preparedIds?.get(part.epoch))
      yield* part.restoreSchedules(folder)
    }
    for (const { name } of folders) this.#unopened.delete(name)
    const opened = folders.flatMap(({ name }) => this.find(name) ?? [])
    try {
      recoverRecords(opened)
      recoverDeadLetters(opened)
    } catch (error) {
      for (const { name } of folders) this.#unopened.add(name)
      throw error
    }
  }

  /** Undefined if the log keeps its prefix, as it does if that is the result of the same renewal. */
  #renewedPrefix(name: TopicName, [current = 0, previous]: readonly number[]): number | undefined {
    const renew = this.#renewedPrefixOf
    if (previous !== undefined && renew?.(name, previous) === current) return undefined
    return renew?.(name, current)
  }

  /** @throws file system errors. */
  create(name: TopicName, idPrefix: number): TopicPart {
    const draft = this.draft(name)
    draft.writeState({ ...FRESH_STATE, idPrefixes: [idPrefix] })
    const part = this.openPart(this.#store.adopt(draft))
    part.saver.saveState()
    return part
  }

  /** A folder with a new epoch, into which a node's log can be copied. @throws file system errors. */
  draft(name: TopicName): TopicFolder {
    assert(!this.isUnopened(name), 'a log that is not open yet is not created again')
    return this.#store.draft(name)
  }

  /** Opens complete drafts, which belong to one topic and are frozen. @throws file system errors. */
  *openDrafts(copies: readonly CopiedLog[]): Steps<void> {
    const parts: TopicPart[] = []
    for (const { draft, preparedIds, pendingIds } of copies) {
      if (this.isUnmounted) throw new Error('the shard is closed')
      const part = this.openPart(this.#store.adopt(draft))
      parts.push(part)
      yield
      yield* part.intake.restoreIds(part.settings.forTopic(), preparedIds, pendingIds)
      yield* part.restoreSchedules(draft)
    }
    // A message is settled only once its dead letter is acknowledged, which may have come too late for the checkpoint.
    recoverDeadLetters(parts)
  }

  /** Serves a log to the subscribers of the broker's topic, unless that topic cannot be opened now. */
  join(part: TopicPart): void {
    if (this.isJoined(part)) return
    const isNew = this.own.find(part.name) === undefined && !this.#isPartition(part)
    try {
      const topic = this.own.internalTopic(part.name)
      // Creating the topic may have joined it.
      if (!this.isJoined(part)) topic.addPart(part, isNew)
    } catch (error) {
      if (!(error instanceof PublishFailure)) throw error
    }
  }

  /** Deletes a log, also from the stream. @throws file system errors. */
  remove(name: string): void {
    const part = this.find(name)
    if (part === undefined) return
    this.separate(part)
    this.#store.remove(this.forget(name)!)
  }

  /** The broker's topic is deleted. Partitions are removed only by the catalog, since they may be of a later generation. */
  delete(name: string): void {
    const part = this.find(name)
    if (part === undefined || this.#isPartition(part)) return
    try {
      this.remove(name)
    } catch (error) {
      this.logger.error(`TOPIC(${name}): failed to delete - ${(error as Error).message}`)
      this.leadership.onStorageFailure()
    }
  }

  #isPartition({ name, settings }: TopicPart): boolean {
    return !isKeptTopic(name) && (settings.isPartitioned || this.#isPartitioned(name))
  }

  deadTopic(name: TopicName, idPrefix: number): TopicPart {
    if (this.isUnopened(name))
      throw new PublishFailure('replication', `topic ${name} is not open yet`)
    let part = this.find(name)
    if (part?.channels.has(KEPT) === true) return part
    try {
      if (part === undefined) {
        part = this.create(name, deadLetterIdPrefix(idPrefix))
        // Start at the current version, so that no earlier deletion or empty applies to the new log.
        part.setCatalogVersion(this.#catalogVersionOf(name))
      }
    } catch (error) {
      throw diskFailure(error as Error)
    }
    if (this.isJoined(part)) this.own.find(name)!.channel(KEPT)
    else part.channel(KEPT)
    this.join(part)
    return part
  }

  recordTopic(name: TopicName, idPrefix: number, hasResults: boolean): TopicPart | undefined {
    if (this.isUnopened(name) || this.isUnmounted) return undefined
    // A partition's writes bypass the reserve, and results must leave most of it to dead letters.
    if (hasResults) this.own.reserve.admitRecord(0)
    return this.deadTopic(name, idPrefix)
  }

  get refusal(): PublishFailure | undefined {
    const failure = this.own.failure()
    return failure && diskFailure(failure)
  }

  get ownRefusal(): PublishFailure | undefined {
    const { refusal } = this
    return refusal === undefined || this.leadership.takesDeadLetters ? undefined : refusal
  }

  /**
   * Must be called when `Leadership.mayDeliver` becomes true again. No lease could be renewed
   * meanwhile, so each gets a whole period.
   */
  resumeDelivery(): void {
    for (const part of this.parts) part.gate.resumeLeases()
  }

  /** Stops serving, sends a last checkpoint of every channel to the stream unless that is lost, and closes the files. */
  async close(): Promise<void> {
    if (this.isUnmounted) return
    // The last checkpoints have this turn's changes, so the stream must get their tokens too.
    for (const { intake } of this.parts) intake.commitRecords()
    this.unmount()
    for (const part of this.parts) {
      part.saver.saveAll()
      this.discard(part)
    }
  }
}
