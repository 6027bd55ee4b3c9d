// Ends the streams that the nodes of 0.9.0 have left. See docs/dev/migrations.md#the-streams-of-nodes.

import path from 'node:path'

import { untilAborted } from '@tsq/daemon'

import {
  MAX_STREAM_POLL_GAP_MS,
  NODE_GONE_MS,
  QUIET_POLLS,
  STREAM_POLL_MS,
} from '../../detection/times.ts'
import { FORMAT, NO_INHERITED_STATE, withClaim } from '../../replication/record/owner-record.ts'
import { pause } from '../../replication/retry.ts'
import type { SilentStream } from '../../replication/stats.ts'
import type { StreamView } from '../../replication/stream/replica-streams.ts'
import { claimStream } from '../../replication/term/claim.ts'
import { FailureDetector } from '../../replication/term/failure-detector.ts'
import {
  allOwners,
  type LastOwner,
  lastOwnerOf,
  type StreamOwner,
} from '../../replication/term/owners.ts'
import { StreamTerm } from '../../replication/term/stream-term.ts'
import { type FormerFolder, formerFoldersIn, ownerIfOnlyCopy } from './former-folders.ts'
import { KnownOwners } from './known-owners.ts'
import {
  RELEASED_WAIT_MS,
  type RestoreContext,
  RestoredStream,
  type TakenStream,
} from './restored-stream.ts'

/** The shortest pause between polls. A poll takes 4 s while any stream has no leader. */
const MIN_PAUSE_MS = 1_000
/** Each stream that a node has claimed delays its next claim by this much, which spreads the work. */
const WAIT_PER_STREAM_MS = 500
/** After this node has failed to restore a stream, the other nodes get this long to claim it. */
const OTHERS_FIRST_MS = 10_000

/** A stream whose owner has written nothing lately. */
interface QuietStream {
  readonly view: StreamView
  /** How much longer the stream must stay quiet before its owner counts as gone; 0 if it already does. */
  readonly leftMs: number
}

interface Silent extends SilentStream {
  /** When the stream was first seen to be quiet, on the broker's clock. */
  readonly sinceMs: number
  readonly owner: LastOwner
}

export interface NodeStreamsContext extends RestoreContext {
  /** Holds one data path for each restored stream. */
  readonly folder: string
  /** Whether a node of 0.9.0 runs. Undefined until this node has heard all others. */
  hasOlderPeers(): boolean | undefined
  /** The disk space for restores. Undefined if the system does not report it. */
  freeBytes(): number | undefined
  /** Called at each poll at which a restore is due, but the disk lacks `missingBytes` for it. */
  onNoRoom(missingBytes: number): void
}

/**
 * Polls the streams of all nodes for as long as any exists. Once no node of 0.9.0 runs, it claims
 * those whose node is gone, and deletes this node's own when its logs have moved.
 */
export class NodeStreams {
  /** By folder. */
  readonly restored = new Map<string, RestoredStream>()
  readonly known: KnownOwners
  readonly #context: NodeStreamsContext
  readonly #silent = new Map<string, Silent>()
  /** Streams that this node failed to restore. */
  readonly #unreadable = new Set<string>()
  /** The streams whose damaged owner record has been logged. */
  readonly #reportedOwners = new Set<string>()
  /** Streams with a claim in progress. */
  readonly #taking = new Set<string>()
  readonly #detector = new FailureDetector()
  /** The latest listing. */
  #views: readonly StreamView[] | undefined
  /** When the last poll that the detector saw was sent. */
  #polledMs = -Infinity
  /** The streams that an earlier process of this node may have claimed, and whose owner is not checked yet. */
  #unchecked: Set<string> | undefined
  readonly #formerFolders: FormerFolder[]

  /** @throws what the file system reports. */
  constructor(context: NodeStreamsContext) {
    this.#context = context
    this.known = new KnownOwners(context.streams.replicaStreams)
    this.#formerFolders = formerFoldersIn(context, context.folder)
  }

  get silent(): readonly SilentStream[] {
    return [...this.#silent.values()]
  }

  /** Whether no stream is left, this node has noticed that of its own, and no node runs that could create one. */
  get #areGone(): boolean {
    const { own } = this.#context
    return this.#views?.length === 0 && !own.term && this.#context.hasOlderPeers() !== true
  }

  /** The last owner of each stream. @throws errors of NATS. */
  async owners(): Promise<StreamOwner[]> {
    return this.#areGone ? [] : allOwners(this.#context.streams.replicaStreams)
  }

  /** Resolves when nsqd stops. */
  async run(): Promise<void> {
    const { signal, streams } = this.#context
    const { clock } = streams
    try {
      for (;;) {
        const startMs = clock.now()
        if (!this.#areGone || this.#formerFolders.length > 0) await this.#poll()
        await pause(clock, Math.max(startMs + STREAM_POLL_MS - clock.now(), MIN_PAUSE_MS), signal)
      }
    } catch {
      // `pause` rejects when nsqd stops, which ends the loop.
    }
  }

  async #poll(): Promise<void> {
    const { broker, own, streams } = this.#context
    const last = own.term?.writer.last ?? 0
    const polledMs = streams.clock.now()
    let views: StreamView[]
    try {
      views = await this.#response(streams.replicaStreams.list())
      this.#views = views
      void this.known.update(views.filter(({ streamName }) => !this.#isOurs(streamName)))
      await this.#clearFormerFolders(views)
      await this.#takeBack(views)
    } catch {
      this.#detector.reset()
      return
    }
    own.poll(views, last)
    for (const stream of this.restored.values())
      if (!views.some(({ streamName }) => streamName === stream.streamName)) stream.vanished()
    const isUpgraded = this.#context.hasOlderPeers() === false
    if (isUpgraded) own.finishIfMoved()
    // A node of 0.9.0 can deliver a backlog where it is. A draining node can lead no shard.
    const quiet = isUpgraded && !broker.isDraining ? this.#findQuiet(views, polledMs) : []
    const names = new Set(quiet.map(({ view }) => view.streamName))
    for (const streamName of this.#silent.keys())
      if (!names.has(streamName)) this.#silent.delete(streamName)
    for (const stream of quiet) void this.#whileTaking(stream.view, () => this.#consider(stream))
  }

  /** @param polledMs when the poll was sent, since the response may have been slow. */
  #findQuiet(views: readonly StreamView[], polledMs: number): QuietStream[] {
    const others = views.filter(({ streamName }) => !this.#isOurs(streamName))
    this.#detector.reset(polledMs - this.#polledMs > MAX_STREAM_POLL_GAP_MS ? [] : others)
    this.#polledMs = polledMs
    const needed = Math.ceil(NODE_GONE_MS / STREAM_POLL_MS)
    const now = this.#context.streams.clock.now()
    return others.flatMap((view) => {
      const { repeats } = this.#detector.observe(view.streamName, view, now)
      const leftMs = Math.max(0, needed - repeats) * STREAM_POLL_MS
      return repeats >= QUIET_POLLS ? [{ view, leftMs }] : []
    })
  }

  /** Awaits a request, but rejects at a shutdown, which waits for the poll. */
  #response<T>(request: Promise<T>): Promise<T> {
    return untilAborted(request, this.#context.signal)
  }

  #isOurs(streamName: string): boolean {
    if (streamName === this.#context.own.term?.name) return true
    return this.restored.values().some((one) => one.streamName === streamName)
  }

  /** Deletes the folders whose streams can be restored from NATS again, and opens the others. */
  async #clearFormerFolders(views: readonly StreamView[]): Promise<void> {
    const { files, logger, metrics } = this.#context.streams
    for (; this.#formerFolders.length > 0; this.#formerFolders.pop()) {
      const folder = this.#formerFolders.at(-1)!
      const { streamName } = folder
      const owner = await this.#response(ownerIfOnlyCopy(this.#context, folder, views))
      if (owner === undefined) {
        files.removeFolderLater(folder.path)
        continue
      }
      const what = `NATS has lost all or part of replica stream ${streamName}`
      logger.error(`${what}: moving its messages from this disk`, { about: 'loss' })
      metrics.addLoss({ what, isRecovered: true })
      const nodeId = Number.parseInt(streamName, 10)
      this.#restore(folder.path, { streamName, nodeId, bytes: 0, owner, claim: undefined })
    }
  }

  /** Claims the streams that this data path has written, without waiting for the failure detector. */
  async #takeBack(views: readonly StreamView[]): Promise<void> {
    const { own, streams } = this.#context
    if (this.#context.hasOlderPeers() === undefined) return
    const unchecked = (this.#unchecked ??= new Set(views.map(({ streamName }) => streamName)))
    for (const view of views) {
      const { streamName, hasLeader } = view
      // The owner of a stream without a NATS leader cannot be read, so a later poll checks it.
      if (!hasLeader || !unchecked.has(streamName)) continue
      const owner = this.#isOurs(streamName)
        ? 'none'
        : await this.#response(lastOwnerOf(streams.replicaStreams, streamName))
      const record = typeof owner === 'object' ? owner.ownerRecord : undefined
      if (record !== undefined && !record.isRetired && own.hasKey(record.key))
        void this.#whileTaking(view, () => this.#take(view, owner as LastOwner))
      unchecked.delete(streamName)
    }
  }

  /** Runs a claim in the background, because NATS may respond slowly or never for one stream. */
  async #whileTaking({ streamName }: StreamView, taking: () => Promise<void>): Promise<void> {
    if (this.#taking.has(streamName)) return
    this.#taking.add(streamName)
    try {
      await taking()
    } catch (error) {
      if (this.#context.signal.aborted) return
      this.#context.streams.logger.warn(
        `cannot claim replica stream ${streamName} yet - ${(error as Error).message}`,
        { about: 'cluster' },
      )
    } finally {
      this.#taking.delete(streamName)
    }
  }

  /** Claims a quiet stream if that is due, and this node can restore the stream. */
  async #consider(quiet: QuietStream): Promise<void> {
    const { broker, signal, streams } = this.#context
    const { view } = quiet
    const { streamName, bytes } = view
    const now = streams.clock.now()
    const known = this.#silent.get(streamName)
    const owner = known?.owner ?? (await lastOwnerOf(streams.replicaStreams, streamName))
    if (owner === 'damaged') return this.#reportDamagedOwner(streamName)
    if (owner === 'none') {
      if (view.last === 0 && quiet.leftMs === 0) await this.#removeEmpty(streamName)
      return
    }
    const sinceMs = known?.sinceMs ?? now
    const plan = this.#plan(quiet, owner, now - sinceMs)
    const { why } = plan
    const { http, from: origin = http } = owner.ownerRecord
    const from = why === 'damaged' ? origin : http
    const isDrained = owner.ownerRecord.waitMs === 0
    this.#silent.set(streamName, { streamName, from, bytes, isDrained, ...plan, sinceMs, owner })
    if (why !== known?.why) this.#log(view, owner, why)
    if (why !== 'due') return
    const turnMs = (this.restored.size + broker.random()) * WAIT_PER_STREAM_MS
    await pause(streams.clock, this.#unreadable.has(streamName) ? OTHERS_FIRST_MS : turnMs, signal)
    await this.#take(view, owner)
  }

  /** Without its owner record, neither a stream's term nor its format is known, so nobody can claim it. */
  #reportDamagedOwner(streamName: string): void {
    if (this.#reportedOwners.has(streamName)) return
    this.#reportedOwners.add(streamName)
    this.#context.streams.logger.error(
      `cannot restore replica stream ${streamName}: its latest owner record is damaged. Its node has the messages too: start that, and then delete the stream in NATS`,
      { about: 'cluster' },
    )
  }

  /** Deletes a stream whose node died before writing its first record. */
  async #removeEmpty(streamName: string): Promise<void> {
    const { own, signal, streams } = this.#context
    const request = { streamName, last: 0, term: 1 }
    const claim = await claimStream(streams, request, own.ownerRecord(NO_INHERITED_STATE), signal)
    if (claim !== undefined) await streams.replicaStreams.delete(streamName)
  }

  /** Decides whether and when a quiet stream is claimed. @param quietMs how long it has been known to be quiet. */
  #plan(
    { view, leftMs }: QuietStream,
    { ownerRecord }: LastOwner,
    quietMs: number,
  ): Pick<SilentStream, 'why' | 'dueMs'> {
    if (ownerRecord.isRetired) return { why: 'damaged', dueMs: undefined }
    const waitMs = (ownerRecord.waitMs ?? 0) - quietMs
    if (waitMs > 0) return { why: 'stopped', dueMs: Math.max(waitMs, leftMs) }
    const isStopped = ownerRecord.waitMs !== undefined
    if (leftMs > 0) return { why: isStopped ? 'stopped' : 'quiet', dueMs: leftMs }
    if (ownerRecord.format > FORMAT) return { why: 'needs a newer tsq', dueMs: undefined }
    const free = this.#context.freeBytes() ?? Infinity
    if (view.bytes <= free) return { why: 'due', dueMs: 0 }
    this.#context.onNoRoom(view.bytes - free)
    return { why: 'no room', dueMs: undefined }
  }

  #log(
    { streamName, bytes }: StreamView,
    { ownerRecord }: LastOwner,
    why: SilentStream['why'],
  ): void {
    const { logger } = this.#context.streams
    const size = `${(bytes / 1024 ** 2).toFixed(1)} MiB`
    const whose = `${ownerRecord.node}'s replica stream ${streamName} (${size})`
    if (why === 'due') logger.info(`restoring ${whose}, whose node has not returned`)
    else if (why === 'stopped') logger.info(`leaving ${whose} alone, since that node may return`)
    else if (why === 'damaged')
      logger.warn(`${whose} has lost records and is kept for inspection`, { about: 'loss' })
    else if (why === 'no room')
      logger.error(`no room on this disk for ${whose}`, { about: 'cluster' })
    else if (why === 'needs a newer tsq')
      logger.error(`${whose} needs a newer tsq`, { about: 'cluster' })
  }

  async #take(view: StreamView, owner: LastOwner): Promise<void> {
    const { folder, own, signal, streams } = this.#context
    const { streamName, last, nodeId, bytes } = view
    const from = owner.ownerRecord.from ?? owner.ownerRecord.http
    const previous = withClaim(owner.ownerRecord, streamName, view.isContiguous ? last : 0)
    const ownerRecord = { ...own.ownerRecord(previous), from }
    const request = { streamName, last, term: owner.term + 1 }
    const claim = await claimStream(streams, request, ownerRecord, signal)
    // The claim has failed, because the owner is alive or another node was faster.
    if (claim === undefined) return
    this.#silent.delete(streamName)
    // A node of 0.9.0 can deliver the backlog at once, and need not wait for this one to return.
    if (this.#context.hasOlderPeers() === true)
      return new StreamTerm(streams, claim, () => ownerRecord).stop(RELEASED_WAIT_MS)
    // The deletion of an earlier term's folder may still be in progress.
    const ofTerm = path.join(folder, `${streamName}-${claim.term.number}`)
    this.#restore(ofTerm, { streamName, nodeId, bytes, owner: previous, claim })
  }

  #restore(folder: string, taken: TakenStream): void {
    const { streamName } = taken
    const stream = new RestoredStream(this.#context, folder, taken)
    this.restored.set(folder, stream)
    stream.onGone = (why) => {
      this.restored.delete(folder)
      if (why === 'lost') this.#formerFolders.unshift({ path: folder, streamName })
      if (why === 'unreadable') this.#unreadable.add(streamName)
    }
  }

  /** Ends all terms on shutdown. The topics must be closed. */
  async stop(): Promise<void> {
    await Promise.all(Array.from(this.restored.values(), (stream) => stream.stop()))
  }
}
