import { isRecordTopic } from '@tsq/protocol'

import type { ReplicaEvents } from '../../log/replicator.ts'
import type { PartLevel } from '../../part/level.ts'
import type { TopicFolder } from '../../storage/topic-folder.ts'
import type { PartHost } from '../part-host.ts'
import type { PartCore } from './core.ts'

interface LeveledPart extends PartCore {
  readonly epoch: number
  readonly level: PartLevel
}

/** Brings a part's log, folder and replica to its level of durability. */
export class LevelChanges {
  readonly #part: LeveledPart
  readonly #host: PartHost
  readonly #folder: TopicFolder | undefined
  readonly #events: ReplicaEvents

  constructor(
    part: LeveledPart,
    host: PartHost,
    folder: TopicFolder | undefined,
    events: ReplicaEvents,
  ) {
    this.#part = part
    this.#host = host
    this.#folder = folder
    this.#events = events
  }

  openReplica(): void {
    const part = this.#part
    const replicator = this.#host.replicator!
    part.level.isRaised ||= replicator.raised?.names.has(part.name) === true
    if (replicator.isStreamless === true) return
    part.replica = replicator.replicaOf(part.name, part.epoch, this.#events)
    this.#folder!.replica = part.replica
  }

  /** Puts the log at the level that its settings and marks ask for. */
  apply(): void {
    const part = this.#part
    const { level, replica } = part
    const { replicator, logContext } = this.#host
    // No client waits for a record. A rebuilt log is never synced.
    if (this.#folder === undefined || isRecordTopic(part.name) || logContext.options.isRebuilt)
      return
    level.update()
    part.log.setLevel(level.ackAfter, replica)
    // Without syncs, a power cut could leave the replica with newer metadata than this disk.
    this.#folder.isSynced = level.ackAfter === 'fsync' || replicator !== undefined
  }

  /** Like {@link apply}, for a log that is in use. */
  update(): void {
    const part = this.#part
    const before = part.level.ackAfter
    const wasSynced = this.#folder?.isSynced
    part.level.update()
    if (part.level.ackAfter === before) return
    if (part.intake.isDirty) part.commit()
    this.apply()
    if (wasSynced === false && this.#folder!.isSynced) part.saver.saveDurably()
    if (before === 'fsync') this.#events.onAcked()
  }

  /** Gives the log the level of events from now on, unless its topic states another. */
  markEvents(): void {
    const part = this.#part
    if (part.level.hasEvents || part.isEphemeral || part.isExiting) return
    part.level.hasEvents = true
    this.update()
    part.saver.saveState()
  }

  /**
   * Replicates a local log from now on. The caller must have the backlog copied.
   *
   * @throws {PublishFailure} without changing anything, if the next start would not know of it.
   */
  beginReplicating(): void {
    const part = this.#part
    if (part.intake.isDirty) part.commit()
    part.saver.saveStateNow({ isRaised: true })
    this.openReplica()
    this.apply()
    this.#events.onAcked()
  }

  /**
   * Goes on without the replica, and resolves once the disk alone has everything. No publish may be
   * waiting for the replica.
   *
   * @throws file system errors. The call can then be repeated.
   */
  async endReplicating(): Promise<void> {
    const part = this.#part
    const { log, saver } = part
    part.replica = this.#folder!.replica = undefined
    // `apply` leaves a log of records alone.
    log.setLevel(isRecordTopic(part.name) ? 'write' : part.level.ackAfter, undefined)
    this.apply()
    if (log.countBetween(log.firstSequence, log.endSequence) === 0) return
    await part.moves.syncSuccessors(log, [log.firstSequence, log.committedSequence])
    if (part.isExiting) return
    saver.saveDurably()
    const [error] = saver.unsaved.values()
    if (error !== undefined) throw error
  }
}
