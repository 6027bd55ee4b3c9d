import path from 'node:path'

import { CREATING_PREFIX } from '@tsq/broker'
import { StartupError } from '@tsq/daemon'

import { type ReadingWatcher, StreamReader } from '../../replication/reading/reader.ts'
import { SPILL_BYTES, SpillFiles } from '../../replication/spill/spill-files.ts'
import type { StreamView } from '../../replication/stream/replica-streams.ts'
import { readStateFile, type SavedState } from '../../replication/stream/state-file.ts'
import { claimStream } from '../../replication/term/claim.ts'
import { type LastOwner, lastOwnerOf } from '../../replication/term/owners.ts'
import { StreamTerm } from '../../replication/term/stream-term.ts'
import { topicFilter } from '../../replication/options.ts'
import type { OwnContext } from './context.ts'
import { Diverged, DivergenceCheck } from './divergence.ts'
import { Epochs } from './epochs.ts'
import { followedEnds } from './followed-ends.ts'
import { lastAcknowledged, leaveStream } from './leaving.ts'
import { isOwnerRunning } from '../../replication/term/liveness.ts'
import { planStartup, type StartupFacts } from './startup-plan.ts'

/** Opens the replicated topics of a process: gathers the facts for `planStartup`, and carries out the plan. */
export class Startup {
  /** See `OwnStream.followedEnd`. */
  followedEnd: (topic: string) => number = () => 0
  /** The topics that the last run with replication did not replicate. */
  formerlyLocal: ReadonlySet<string> = new Set()
  readonly #own: OwnContext
  /** Whether the stream that was to be resumed had unreadable records. */
  #hasLostRecords = false

  constructor(own: OwnContext) {
    this.#own = own
  }

  /**
   * Makes one attempt to open the topics.
   *
   * @throws {StartupError} if retrying cannot help, or another error if a later attempt may
   * succeed.
   */
  async attempt(): Promise<void> {
    const own = this.#own
    const { files } = own.streams
    const saved = readStateFile(files, own.file)
    if (saved === undefined) {
      const isDamaged = files.readWhole(own.file) !== undefined
      if (isDamaged)
        own.reports.logOnce('error', `${own.file} is damaged; keeping all local messages`)
      return own.openStreamless(isDamaged)
    }
    own.records.key = saved.key
    const facts = await this.#gatherFacts(saved)
    const owner = typeof facts.owner === 'string' ? undefined : facts.owner
    this.followedEnd = followedEnds(saved, owner, own.isContinuous(saved.streamName))
    this.formerlyLocal = formerlyLocal(own, saved.patterns)
    const plan = planStartup(facts)
    switch (plan.action) {
      case 'refuse':
        throw new StartupError(
          `this data path is a copy of the one that ${plan.node} is running on. ` +
            'To inspect it, start without --replicate-to. ' +
            `To run it as another node, delete ${own.file} and give it its own --node-id`,
        )
      case 'leave':
        own.reports.logOnce(
          'error',
          `replica stream ${saved.streamName} ${plan.reason} while this node was down`,
          { about: 'cluster' },
        )
        return leaveStream(own, saved)
      case 'keep':
        own.reports.damage(saved.streamName, plan.reason)
        own.reports.countLoss(saved.streamName)
        return own.openStreamless(true)
      case 'resume':
        return this.#reopen(saved, plan.view, plan.owner)
    }
  }

  /** Gathers the facts for the plan, and asks NATS only for those that the plan depends on. */
  async #gatherFacts(saved: SavedState): Promise<StartupFacts> {
    const own = this.#own
    const context = own.streams
    const { replicaStreams } = context
    const view = (await replicaStreams.list()).find(
      ({ streamName }) => streamName === saved.streamName,
    )
    if (view?.hasLeader === false)
      throw new Error(`stream TSQ_${view.streamName} has no leader yet`)
    const owner = view === undefined ? 'none' : await lastOwnerOf(replicaStreams, view.streamName)
    const known = { saved, view, owner } as const
    const facts = { ...known, isOwnerRunning: false, isSettled: false }
    if (typeof owner !== 'string' && owner.ownerRecord.key === saved.key) {
      const { streamName } = saved
      facts.isOwnerRunning = await isOwnerRunning(
        context,
        streamName,
        owner.ownerRecord,
        own.signal,
      )
    } else if (typeof owner === 'string') {
      facts.isSettled = await own.deleted.isSettled(saved.streamName)
    }
    return facts
  }

  /**
   * Resumes a stream that was last written from this data path, or from a copy of the data path. If
   * the stream and the data path have diverged, opens the topics without the stream.
   */
  async #reopen(saved: SavedState, view: StreamView, owner: LastOwner): Promise<void> {
    const own = this.#own
    const { streamName } = saved
    try {
      // The stream's epochs make message ids unique only together with the former node id.
      if (owner.ownerRecord.nodeId !== own.node.nodeId) throw new Diverged('it has another node id')
      await this.#resume(saved, view, owner)
    } catch (error) {
      if (!(error instanceof Diverged)) throw error
      own.reports.logOnce(
        'warn',
        `cannot resume replica stream ${streamName} from this data path: ${error.message}. ` +
          'Both will be moved into shards, so some messages may be delivered twice',
      )
      const isIntact =
        view.isContiguous &&
        !this.#hasLostRecords &&
        view.last >= lastAcknowledged(own, streamName, saved.coverage)
      if (isIntact) await leaveStream(own, saved)
      else own.openStreamless(true)
    }
  }

  /** Resumes this data path's previous stream. @throws {Diverged} */
  async #resume(saved: SavedState, view: StreamView, owner: LastOwner): Promise<void> {
    const own = this.#own
    const { clock, logger } = own.streams
    const { last } = view
    own.records.inherited = owner.ownerRecord
    const isReselected = (saved.patterns ?? own.patterns) !== own.patterns
    const at = isReselected ? last + 1 : owner.ownerRecord.reselectedAt[saved.streamName]
    own.records.reselectedAt = at === undefined ? {} : { [saved.streamName]: at }
    own.records.epochs = new Epochs(own.broker.replicated.lastEpoch, () => own.writeOwnerRecord())
    own.records.allowForOpening(own.broker)
    const ownerRecord = own.records.current()
    const request = { streamName: saved.streamName, last, term: owner.term + 1 }
    const claim = await claimStream(own.streams, request, ownerRecord, own.signal)
    // The previous process may have had a record in flight, so throw an error that leads to another
    // attempt.
    if (claim === undefined)
      throw new Error(`replica stream ${saved.streamName} received another record before the claim`)
    own.records.epochs.reserved()
    const term = new StreamTerm(own.streams, claim, own.records.current)
    try {
      // Read a second index, because the divergence check needs the saved index unchanged.
      const { streamIndex } = readStateFile(own.streams.files, own.file)!
      const check = new DivergenceCheck(saved, own.isContinuous(saved.streamName))
      const watcher: ReadingWatcher = {
        read: (record) => {
          check.checkRecord(record)
          streamIndex.add(record.number, record.bytes)
        },
        clear: () => {
          throw new Diverged('it was compacted after these files were written')
        },
        end: (tail) => check.checkTopics(tail, own.broker.replicated.closedTopics()),
      }
      // On a full disk the records are compared in memory. That usually needs little memory,
      // because the local logs already have all the records.
      const prefix = path.join(own.node.dataPath, 'topics', CREATING_PREFIX)
      const files = new SpillFiles(own.streams.files, {
        clock,
        limitBytes: SPILL_BYTES,
        prefix,
      })
      const reader = new StreamReader(
        saved.streamName,
        { ...own.streams, files },
        watcher,
        own.signal,
      )
      const first = saved.record + 1
      const problems = await reader
        .complete(own.node.dataPath, first, claim.number)
        .finally(() => (this.#hasLostRecords = reader.reportLost(own.streams.metrics)))
      for (const text of problems) logger.warn(text)
      if (this.#hasLostRecords) throw new Diverged('the stream has lost records')
      streamIndex.add(claim.number, claim.record)
      await own.serve({ term, streamIndex, record: saved.record })
    } catch (error) {
      term.close()
      throw error
    }
  }
}

/** @param patterns those of the last run with replication, if they are known. */
function formerlyLocal({ broker }: OwnContext, patterns = '*'): Set<string> {
  const wasSelected = topicFilter(patterns)
  const names = new Set<string>()
  for (const { folder } of broker.replicated.closedTopics())
    if (!wasSelected(folder.name) && folder.state.isRaised !== true) names.add(folder.name)
  return names
}
