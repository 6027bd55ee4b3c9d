import path from 'node:path'

import { CREATING_PREFIX } from '@tsq/broker'
import { StartupError } from '@tsq/daemon'

import { type ReadingWatcher, StreamReader } from '../reading/reader.ts'
import { SPILL_BYTES, SpillFiles } from '../spill/spill-files.ts'
import type { StreamView } from '../stream/replica-streams.ts'
import { readStateFile, type SavedState } from '../stream/state-file.ts'
import { claimStream } from '../term/claim.ts'
import { allOwners, isSettled, type LastOwner, lastOwnerOf } from '../term/owners.ts'
import { StreamTerm } from '../term/stream-term.ts'
import { topicFilter } from '../options.ts'
import type { PrimaryContext } from './context.ts'
import { Diverged, DivergenceCheck } from './divergence.ts'
import { Epochs } from './epochs.ts'
import { followedEnds } from './followed-ends.ts'
import { checkNodeId, isOwnerRunning } from './liveness.ts'
import { beginStream, discardOnceSynced, lastAcknowledged, leaveStream } from './new-stream.ts'
import { planStartup, type StartupFacts } from './startup-plan.ts'

/** Opens a process's first stream: gathers the facts for `planStartup`, and carries out the plan. */
export class Startup {
  /** Whether this process has started the first stream of its data path. */
  hasNewDataPath = false
  /** See `PrimaryStream.followedEnd`. */
  followedEnd: (topic: string) => number = () => 0
  /** The topics that the last run with replication did not replicate. */
  formerlyLocal: ReadonlySet<string> = new Set()
  readonly #primary: PrimaryContext
  /** Whether the stream that was to be resumed had unreadable records. */
  #hasLostRecords = false

  constructor(primary: PrimaryContext) {
    this.#primary = primary
  }

  /**
   * Makes one attempt to open the stream.
   *
   * @throws {StartupError} if retrying cannot help, or another error if a later attempt may
   * succeed.
   */
  async attempt(): Promise<void> {
    const primary = this.#primary
    const { replicaStreams, files } = primary.streams
    const facts = await this.#gatherFacts()
    const { saved } = facts
    const owner = typeof facts.owner === 'string' ? undefined : facts.owner
    this.followedEnd = followedEnds(saved, owner, primary.isContinuous(saved?.streamName ?? ''))
    this.formerlyLocal = formerlyLocal(primary, saved?.patterns)
    const plan = planStartup(facts)
    switch (plan.action) {
      case 'refuse':
        throw new StartupError(
          `this data path is a copy of the one that ${plan.node} is running on. ` +
            'To inspect it, start without --replicate-to. ' +
            `To run it as another node, delete ${primary.file} and give it its own --node-id`,
        )
      case 'create': {
        this.hasNewDataPath = true
        if (files.readWhole(primary.file) !== undefined) {
          primary.reports.logOnce(
            'error',
            `${primary.file} is damaged; starting a new replica stream from the local log`,
          )
        }
        // Give the topics new epochs if this node id has been used before. In a restored backup,
        // the topics have the epochs of a stream that another node may deliver, so message ids
        // would repeat.
        const owners = await allOwners(replicaStreams)
        return beginStream(
          primary,
          owners.some(({ ownerRecord }) => primary.node.nodeId in ownerRecord.epochs),
        )
      }
      case 'leave':
        primary.reports.logOnce(
          'error',
          `replica stream ${plan.saved.streamName} ${plan.reason} while this node was down; starting a new stream`,
          { about: 'cluster' },
        )
        return leaveStream(primary, plan.saved)
      case 'replace': {
        const { streamName, key } = plan.saved
        primary.reports.damage(streamName, plan.reason)
        primary.reports.countLoss(streamName)
        primary.records.replaces = streamName
        await beginStream(primary)
        if (plan.reason === 'has lost records') void discardOnceSynced(primary, streamName, key)
        return
      }
      case 'resume':
        return this.#reopen(plan.saved, plan.view, plan.owner)
    }
  }

  /**
   * Gathers the facts for the plan, and asks NATS only for those that the plan depends on.
   *
   * @throws {StartupError} if a running node has this node's id.
   */
  async #gatherFacts(): Promise<StartupFacts> {
    const primary = this.#primary
    const context = primary.streams
    const { replicaStreams, files } = context
    const saved = readStateFile(files, primary.file)
    const view = (await replicaStreams.list()).find(
      ({ streamName }) => streamName === saved?.streamName,
    )
    if (view?.hasLeader === false)
      throw new Error(`stream TSQ_${view.streamName} has no leader yet`)
    const owner = view === undefined ? 'none' : await lastOwnerOf(replicaStreams, view.streamName)
    const known = { saved, view, owner } as const
    const facts = { ...known, isOwnerRunning: false, isSettled: false }
    if (saved !== undefined && typeof owner !== 'string' && owner.ownerRecord.key === saved.key) {
      const { streamName } = saved
      facts.isOwnerRunning = await isOwnerRunning(
        context,
        streamName,
        owner.ownerRecord,
        primary.signal,
      )
    } else {
      await checkNodeId(context, primary.node.nodeId, primary.signal)
      if (saved !== undefined && typeof owner === 'string')
        facts.isSettled = await isSettled(primary.streams.replicaStreams, saved.streamName)
    }
    return facts
  }

  /**
   * Resumes a stream that was last written from this data path, or from a copy of the data path. If
   * the stream and the data path have diverged, starts a new stream instead.
   */
  async #reopen(saved: SavedState, view: StreamView, owner: LastOwner): Promise<void> {
    const primary = this.#primary
    const { streamName, key } = saved
    primary.records.key = key
    try {
      if (owner.ownerRecord.nodeId !== primary.node.nodeId) await this.#checkNewNodeId()
      await this.#resume(saved, view, owner)
    } catch (error) {
      if (!(error instanceof Diverged)) throw error
      primary.reports.logOnce(
        'warn',
        `cannot resume replica stream ${streamName} from this data path: ${error.message}. ` +
          'Adopting the stream and starting a new one; some messages may be delivered twice',
      )
      primary.records.formerKey = key
      const isIntact =
        view.isContiguous &&
        !this.#hasLostRecords &&
        view.last >= lastAcknowledged(primary, streamName, saved.coverage)
      await (isIntact ? leaveStream(primary, saved) : beginStream(primary, true))
    }
  }

  /** @throws {Diverged} if the topics need new epochs to keep their message ids unique. */
  async #checkNewNodeId(): Promise<void> {
    const primary = this.#primary
    const { nodeId } = primary.node
    await checkNodeId(primary.streams, nodeId, primary.signal)
    const owners = await allOwners(primary.streams.replicaStreams)
    if (owners.some(({ ownerRecord }) => nodeId in ownerRecord.epochs)) {
      throw new Diverged(`the new node id ${nodeId} has been used before`)
    }
  }

  /** Resumes this data path's previous stream. @throws {Diverged} */
  async #resume(saved: SavedState, view: StreamView, owner: LastOwner): Promise<void> {
    const primary = this.#primary
    const { clock, logger } = primary.streams
    const { last } = view
    primary.records.inherited = owner.ownerRecord
    primary.records.replaces = owner.ownerRecord.replaces
    const isReselected = (saved.patterns ?? primary.patterns) !== primary.patterns
    const at = isReselected ? last + 1 : owner.ownerRecord.reselectedAt[saved.streamName]
    primary.records.reselectedAt = at === undefined ? {} : { [saved.streamName]: at }
    primary.records.epochs = new Epochs(primary.broker.replicated.lastEpoch, 0, () =>
      primary.writeOwnerRecord(),
    )
    primary.records.allowForOpening(primary.broker)
    const ownerRecord = primary.records.current()
    const request = { streamName: saved.streamName, last, term: owner.term + 1 }
    const claim = await claimStream(primary.streams, request, ownerRecord, primary.signal)
    // The previous process may have had a record in flight, so throw an error that leads to another
    // attempt.
    if (claim === undefined)
      throw new Error(`replica stream ${saved.streamName} received another record before the claim`)
    primary.records.epochs.reserved()
    const term = new StreamTerm(primary.streams, claim, primary.records.current)
    try {
      // Read a second index, because the divergence check needs the saved index unchanged.
      const { streamIndex } = readStateFile(primary.streams.files, primary.file)!
      const check = new DivergenceCheck(saved, primary.isContinuous(saved.streamName))
      const watcher: ReadingWatcher = {
        read: (record) => {
          check.checkRecord(record)
          streamIndex.add(record.number, record.bytes)
        },
        clear: () => {
          throw new Diverged('it was compacted after these files were written')
        },
        end: (tail) => check.checkTopics(tail, primary.broker.replicated.closedTopics()),
      }
      // On a full disk the records are compared in memory. That usually needs little memory,
      // because the local logs already have all the records.
      const prefix = path.join(primary.node.dataPath, 'topics', CREATING_PREFIX)
      const files = new SpillFiles(primary.streams.files, {
        clock,
        limitBytes: SPILL_BYTES,
        prefix,
      })
      const reader = new StreamReader(
        saved.streamName,
        { ...primary.streams, files },
        watcher,
        primary.signal,
      )
      const first = saved.record + 1
      const problems = await reader
        .complete(primary.node.dataPath, first, claim.number)
        .finally(() => (this.#hasLostRecords = reader.reportLost(primary.streams.metrics)))
      for (const text of problems) logger.warn(text)
      if (this.#hasLostRecords) {
        primary.reports.damage(saved.streamName, 'has lost records')
        await beginStream(primary)
        // Retire the old stream only once the new stream has everything. Until then, the old stream
        // must remain adoptable.
        void primary
          .term()!
          .synced()
          .then((isSynced) => (isSynced ? term.retire() : term.close()))
        return
      }
      streamIndex.add(claim.number, claim.record)
      await primary.serve({ term, streamIndex, record: saved.record, origin: 'resumed' })
    } catch (error) {
      term.close()
      throw error
    }
  }
}

/** @param patterns those of the last run with replication, if they are known. */
function formerlyLocal({ broker }: PrimaryContext, patterns = '*'): Set<string> {
  const wasSelected = topicFilter(patterns)
  const names = new Set<string>()
  for (const { folder } of broker.replicated.closedTopics())
    if (!wasSelected(folder.name) && folder.state.isRaised !== true) names.add(folder.name)
  return names
}
