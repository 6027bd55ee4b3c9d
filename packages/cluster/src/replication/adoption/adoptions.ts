import path from 'node:path'

import type { Broker } from '@tsq/broker'
import { untilAborted } from '@tsq/daemon'

import {
  ADOPTION_POLL_MS,
  MAX_ADOPTION_GAP_MS,
  QUIET_POLLS,
  WRITES_AGAIN_MS,
} from '../../detection/times.ts'
import { AdoptedStream, ownerIn, type TakenStream } from './adopted-stream.ts'
import { claimStream } from '../term/claim.ts'
import type { StreamView } from '../stream/replica-streams.ts'
import { FailureDetector } from '../term/failure-detector.ts'
import type { PrimaryStream } from '../primary/primary-stream.ts'
import type { StreamContext } from '../term/stream-term.ts'
import { FORMAT, NO_INHERITED_STATE, withAdoption } from '../record/owner-record.ts'
import { type LastOwner, lastOwnerOf } from '../term/owners.ts'
import { pause } from '../retry.ts'
import { KnownOwners } from './known-owners.ts'
import { SettledStreams } from './settled.ts'
import { UnlistedStreams, type UnlistedStreamsHost } from './unlisted-streams.ts'
import { VanishedStreams } from './vanished-streams.ts'
import type { SilentStream } from '../stats.ts'
import { isAheadOfStream, strand } from './rolled-back.ts'

/** The shortest pause between polls. A poll takes 4 s while any stream has no leader, which includes every new stream. */
const MIN_PAUSE_MS = 1_000
/**
 * Each stream that a node has already adopted delays its next claim by this much, which spreads
 * streams over the nodes.
 */
const WAIT_PER_STREAM_MS = 500

/**
 * After this node has failed to restore a stream, the other nodes get this long to claim the stream
 * before this node retries.
 */
const OTHERS_FIRST_MS = 10_000

/** A stream whose owner has written nothing lately. */
interface QuietStream {
  readonly view: StreamView
  /**
   * How much longer the stream must stay quiet before its owner counts as dead; 0 if the owner
   * already does.
   */
  readonly leftMs: number
}

interface Silent extends SilentStream {
  /** When the stream was first seen to be quiet, on the broker's clock. */
  readonly sinceMs: number
  readonly owner: LastOwner
}

export interface AdoptionOptions {
  /** Holds one data path for each adopted stream. */
  readonly folder: string
  /** 0 disables adoption. */
  readonly adoptAfterMs: number
  /** The disk space available to adoptions. Undefined if the system does not report free space. */
  freeBytes(): number | undefined
  /** Called at each poll at which an adoption is due, but the disk lacks `missingBytes` for it. */
  onNoRoom?(missingBytes: number): void
}

/** Polls the streams of all nodes, and adopts those whose owner is dead. */
export class Adoptions implements UnlistedStreamsHost {
  readonly adopted = new Map<string, AdoptedStream>()
  readonly settled = new SettledStreams()
  readonly owners: KnownOwners
  readonly #vanished: VanishedStreams
  readonly #unlisted: UnlistedStreams
  readonly #silent = new Map<string, Silent>()
  /** Streams that this node failed to restore. */
  readonly #unreadable = new Set<string>()
  /** The streams whose damaged owner record has been logged. */
  readonly #reportedOwners = new Set<string>()
  /** Streams with a claim in progress. */
  readonly #taking = new Set<string>()
  readonly #own: PrimaryStream
  readonly #broker: Broker
  readonly #context: StreamContext
  readonly #options: AdoptionOptions
  readonly #signal: AbortSignal
  readonly #detector = new FailureDetector()
  /** The latest listing. */
  #views: readonly StreamView[] = []
  /** When the last poll that the detector saw was sent. */
  #polledMs = -Infinity
  /**
   * The streams from the first poll whose owner has not been checked yet. An earlier process of
   * this node may have adopted those streams.
   */
  #unchecked: Set<string> | undefined
  /**
   * The folders of streams that are no longer served here. The folders that this process has lost
   * come first, followed by those of an earlier process, by ascending term.
   */
  readonly #formerFolders: {
    readonly name: string
    readonly streamName: string
    readonly term: number
  }[]

  /** @throws what the file system reports. */
  constructor(
    own: PrimaryStream,
    broker: Broker,
    context: StreamContext,
    options: AdoptionOptions,
    signal: AbortSignal,
  ) {
    this.owners = new KnownOwners(context.replicaStreams)
    this.#vanished = new VanishedStreams(context)
    this.#unlisted = new UnlistedStreams(context.replicaStreams, this)
    this.owners.onMissing = (streamName, owner) => this.#vanished.add(streamName, owner)
    this.#own = own
    this.#broker = broker
    this.#context = context
    this.#options = options
    this.#signal = signal
    this.#formerFolders = context.files.list(options.folder).map((name) => {
      const [streamName = '', term] = name.split('-')
      return { name, streamName, term: Number(term) }
    })
    this.#formerFolders.sort((a, b) => a.term - b.term)
  }

  get silent(): readonly SilentStream[] {
    return [...this.#silent.values()]
  }

  /** Polls every three seconds until stopped. */
  async run(): Promise<void> {
    const { clock } = this.#context
    void this.#watchUnlisted()
    try {
      for (;;) {
        const startMs = clock.now()
        await this.#poll()
        const leftMs = startMs + ADOPTION_POLL_MS - clock.now()
        await pause(clock, Math.max(leftMs, MIN_PAUSE_MS), this.#signal)
      }
    } catch {
      // `pause` rejects when nsqd stops, which ends the loop.
    }
  }

  async #watchUnlisted(): Promise<void> {
    try {
      for (;;) {
        await pause(this.#context.clock, ADOPTION_POLL_MS, this.#signal)
        this.#unlisted.tick()
      }
    } catch {
      // `pause` rejects when nsqd stops, which ends the loop.
    }
  }

  get mayAdopt(): boolean {
    if (this.#options.adoptAfterMs === 0 || this.#broker.isDraining || this.#signal.aborted) {
      return false
    }
    const confirmedMs = this.#own.term?.writer.lastConfirmedMs ?? -Infinity
    return this.#context.clock.now() - confirmedMs < MAX_ADOPTION_GAP_MS
  }

  onSilent(view: StreamView, owner: LastOwner, ticks: number): void {
    const silentMs = ticks * ADOPTION_POLL_MS
    const leftMs = Math.max(0, Math.max(this.#options.adoptAfterMs, WRITES_AGAIN_MS) - silentMs)
    const { why } = this.#plan({ view, leftMs }, owner, silentMs)
    if (why !== 'due' || this.#taking.has(view.streamName)) return
    void this.#whileTaking(view, () => {
      this.#log(view, owner, why)
      return this.#takeInTurn(view, owner)
    })
  }

  async #poll(): Promise<void> {
    const { replicaStreams, clock } = this.#context
    const { term } = this.#own
    const last = term?.writer.last ?? 0
    const polledMs = clock.now()
    let views: StreamView[]
    try {
      views = await this.#response(replicaStreams.list())
      this.#views = views
      await this.#clearFormerFolders(views)
      await this.#takeBack(views)
    } catch {
      this.#detector.reset()
      return
    }
    // Skip the check if the term has changed during the poll. A stream that was taken back keeps
    // its name, and in an older listing its purge would look like damage.
    if (this.#own.term === term) this.#own.poll(views, last)
    for (const stream of this.adopted.values()) stream.listed(views)
    this.#unlisted.listed(views)
    void this.owners.update(views.filter(({ streamName }) => !this.isOurs(streamName)))
    void this.#vanished.check(views)
    if (this.#options.adoptAfterMs === 0) return
    // A draining node adopts nothing. It must not take on more messages, and would not create their
    // topics.
    if (this.#broker.isDraining) {
      this.#silent.clear()
      return
    }
    const quiet = this.#findQuiet(views, polledMs)
    const names = new Set(quiet.map(({ view }) => view.streamName))
    for (const streamName of this.#silent.keys())
      if (!names.has(streamName)) this.#silent.delete(streamName)
    for (const stream of quiet) {
      const { view } = stream
      if (!this.#taking.has(view.streamName))
        void this.#whileTaking(view, () => this.#consider(stream))
    }
  }

  /** @param polledMs when the poll was sent, since the response may have been slow. */
  #findQuiet(views: readonly StreamView[], polledMs: number): QuietStream[] {
    const others = views.filter(({ streamName }) => !this.isOurs(streamName))
    this.#detector.reset(polledMs - this.#polledMs > MAX_ADOPTION_GAP_MS ? [] : others)
    this.#polledMs = polledMs
    const needed = Math.ceil(this.#options.adoptAfterMs / ADOPTION_POLL_MS)
    const now = this.#context.clock.now()
    return others.flatMap((view) => {
      const { repeats } = this.#detector.observe(view.streamName, view, now)
      const leftMs = Math.max(0, needed - repeats) * ADOPTION_POLL_MS
      return repeats >= QUIET_POLLS ? [{ view, leftMs }] : []
    })
  }

  /**
   * Awaits a request, but rejects at a shutdown. A shutdown waits for the poll, so the poll must
   * not keep waiting for NATS.
   */
  #response<T>(request: Promise<T>): Promise<T> {
    return untilAborted(request, this.#signal)
  }

  isOurs(streamName: string): boolean {
    return streamName === this.#own.term?.name || this.adopted.has(streamName)
  }

  /**
   * Deletes the folders that an earlier process has left, since their streams are restored from
   * NATS again. If NATS has lost a folder's stream, the folder is served instead.
   */
  async #clearFormerFolders(views: readonly StreamView[]): Promise<void> {
    // Wait until every stream can be read, because any stream's owner record may list a folder's
    // stream as settled.
    if (!views.every(({ hasLeader }) => hasLeader)) return
    const { files, logger } = this.#context
    for (; this.#formerFolders.length > 0; this.#formerFolders.pop()) {
      const { name, streamName } = this.#formerFolders.at(-1)!
      const folder = path.join(this.#options.folder, name)
      const isElsewhere =
        this.isOurs(streamName) || views.some((view) => view.streamName === streamName)
      const owner = isElsewhere ? undefined : ownerIn(files, folder)
      if (owner === undefined || (await this.#response(this.#own.isSettled(streamName)))) {
        const isAhead = await this.#response(
          isAheadOfStream(this.#context, folder, streamName, views),
        )
        if (isAhead) strand(this.#context, folder, streamName)
        else files.removeFolderLater(folder)
        continue
      }
      logger.error(
        `replica stream ${streamName} is gone: its pending messages are on this disk alone`,
      )
      const what = `NATS has lost replica stream ${streamName}`
      this.#context.metrics.addLoss({ what, isRecovered: true })
      const nodeId = Number.parseInt(streamName, 10)
      this.#serve(folder, { streamName, nodeId, bytes: 0, owner, claim: undefined })
    }
  }

  /** Reclaims the streams that this node had adopted before its restart, without waiting for the failure detector. */
  async #takeBack(views: readonly StreamView[]): Promise<void> {
    const unchecked = (this.#unchecked ??= new Set(views.map(({ streamName }) => streamName)))
    for (const view of unchecked.size === 0 ? [] : views) {
      const { streamName, hasLeader } = view
      // The owner of a stream without a NATS leader cannot be read, so that stream is checked in a
      // later poll.
      if (!hasLeader || !unchecked.has(streamName)) continue
      const isKnown = this.isOurs(streamName) || this.#taking.has(streamName)
      const owner = isKnown
        ? undefined
        : await this.#response(lastOwnerOf(this.#context.replicaStreams, streamName))
      if (
        typeof owner === 'object' &&
        !owner.ownerRecord.isRetired &&
        this.#own.hasKey(owner.ownerRecord.key)
      ) {
        void this.#whileTaking(view, () => this.#take(view, owner))
      }
      unchecked.delete(streamName)
    }
  }

  /**
   * Runs an adoption in the background. Polling continues meanwhile, because NATS may respond
   * slowly or never for one stream.
   */
  async #whileTaking({ streamName }: StreamView, taking: () => Promise<void>): Promise<void> {
    this.#taking.add(streamName)
    try {
      await taking()
    } catch (error) {
      if (this.#signal.aborted) return
      this.#context.logger.warn(
        `cannot adopt replica stream ${streamName} yet - ${(error as Error).message}`,
        { about: 'cluster' },
      )
    } finally {
      this.#taking.delete(streamName)
    }
  }

  /** Adopts a quiet stream if the adoption is due and this node can serve the stream. */
  async #consider(quiet: QuietStream): Promise<void> {
    const { view } = quiet
    const { streamName, bytes } = view
    const now = this.#context.clock.now()
    const known = this.#silent.get(streamName)
    const owner = known?.owner ?? (await lastOwnerOf(this.#context.replicaStreams, streamName))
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
    if (why === 'due') await this.#takeInTurn(view, owner)
  }

  /**
   * Logs a damaged owner record once. Without that record neither the stream's term nor its format
   * is known, so the stream cannot be claimed.
   */
  #reportDamagedOwner(streamName: string): void {
    if (this.#reportedOwners.has(streamName)) return
    this.#reportedOwners.add(streamName)
    this.#context.logger.error(
      `cannot adopt replica stream ${streamName}: its latest owner record is damaged. Its node has the messages too: start that, and then delete the stream in NATS`,
      { about: 'cluster' },
    )
  }

  async #takeInTurn(view: StreamView, owner: LastOwner): Promise<void> {
    const isLast = this.#unreadable.has(view.streamName)
    const waitMs = isLast
      ? OTHERS_FIRST_MS
      : (this.adopted.size + this.#broker.random()) * WAIT_PER_STREAM_MS
    await pause(this.#context.clock, waitMs, this.#signal)
    await this.#take(view, owner)
  }

  /**
   * Deletes a stream whose node died before writing its first record. If that node is in fact
   * alive, its own claim fails and it creates another stream.
   */
  async #removeEmpty(streamName: string): Promise<void> {
    const ownerRecord = this.#own.ownerRecord(NO_INHERITED_STATE)
    const request = { streamName, last: 0, term: 1 }
    const claim = await claimStream(this.#context, request, ownerRecord, this.#signal)
    if (claim !== undefined) await this.#context.replicaStreams.delete(streamName)
  }

  /**
   * Decides whether and when a quiet stream is adopted.
   *
   * @param quietMs how long the stream has been known to be quiet.
   */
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
    const free = this.#options.freeBytes() ?? Infinity
    if (view.bytes <= free) return { why: 'due', dueMs: 0 }
    this.#options.onNoRoom?.(view.bytes - free)
    return { why: 'no room', dueMs: undefined }
  }

  #log(
    { streamName, bytes }: StreamView,
    { ownerRecord }: LastOwner,
    why: SilentStream['why'],
  ): void {
    const { logger } = this.#context
    const seconds = Math.round(this.#options.adoptAfterMs / 1_000)
    const size = `${(bytes / 1024 ** 2).toFixed(1)} MiB`
    const whose = `${ownerRecord.node}'s replica stream ${streamName} (${size})`
    if (why === 'due' && ownerRecord.waitMs !== undefined) {
      logger.info(
        `${ownerRecord.node} has stopped: adopting its replica stream ${streamName} (${size})`,
      )
    } else if (why === 'due') {
      logger.warn(
        `${ownerRecord.node} has been silent for ${seconds} s: adopting its replica stream ${streamName} (${size})`,
        { about: 'cluster' },
      )
    } else if (why === 'stopped') {
      logger.info(
        `${ownerRecord.node} has stopped and may come back: its replica stream is left alone for now`,
      )
    } else if (why === 'damaged') {
      logger.warn(
        `replica stream ${streamName} (${size}) has lost records and is kept for inspection`,
        { about: 'loss' },
      )
    } else if (why === 'no room') {
      logger.error(`no room on this disk for ${whose}`, { about: 'cluster' })
    } else if (why === 'needs a newer tsq') {
      logger.error(`${whose} needs a newer tsq`, { about: 'cluster' })
    }
  }

  async #take(view: StreamView, owner: LastOwner): Promise<void> {
    const { streamName, last } = view
    const from = owner.ownerRecord.from ?? owner.ownerRecord.http
    const previous = withAdoption(owner.ownerRecord, streamName, view.isContiguous ? last : 0)
    const ownerRecord = { ...this.#own.ownerRecord(previous), from }
    const request = { streamName, last, term: owner.term + 1 }
    const claim = await claimStream(this.#context, request, ownerRecord, this.#signal)
    // The claim has failed, because the owner is alive or another node was faster.
    if (claim === undefined) return
    this.#silent.delete(streamName)
    this.#context.metrics.adoptions += 1
    // Each term gets its own folder, because the deletion of an earlier term's folder may still be
    // in progress.
    const folder = path.join(this.#options.folder, `${streamName}-${claim.term.number}`)
    const { nodeId, bytes } = view
    this.#serve(folder, { streamName, nodeId, bytes, owner: previous, claim })
  }

  #serve(folder: string, taken: TakenStream): void {
    const { streamName } = taken
    const adopted = new AdoptedStream(
      this.#own,
      this.#broker,
      this.#context,
      folder,
      taken,
      this.#signal,
    )
    this.adopted.set(streamName, adopted)
    adopted.listed(this.#views)
    adopted.onGone = (why) => {
      this.adopted.delete(streamName)
      if (why === 'lost')
        this.#formerFolders.unshift({ name: path.basename(folder), streamName, term: 0 })
      if (why === 'unreadable') this.#unreadable.add(streamName)
      if (why === 'settled') this.settled.add(adopted, this.#context.clock.now())
    }
  }

  /** Ends all terms on shutdown. The topics must be closed. */
  async stop(waitMs: number): Promise<void> {
    await Promise.all([...this.adopted.values()].map((stream) => stream.stop(waitMs)))
  }
}
