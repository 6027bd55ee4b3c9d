import path from 'node:path'

import type { Broker } from '@tsq/broker'

import { AdoptedStream, ownerIn, type TakenStream } from './adopted-stream.ts'
import { claimStream } from './claim.ts'
import type { StreamView } from '../stream/replica-streams.ts'
import { POLL_EVERY_MS, Polls, type QuietStream } from './polls.ts'
import type { OwnTopics } from './own-topics.ts'
import type { StreamWorld } from '../stream/owned-stream.ts'
import { FORMAT, NO_LEGACY, withAdoption } from './owner.ts'
import { type LastOwner, lastOwnerOf } from './owners.ts'
import { pause, untilAborted } from '../persistence.ts'
import { SettledStreams } from './settled.ts'
import type { SilentStream } from '../stats.ts'

/** The shortest pause between polls. A poll takes 4 s while any stream has no leader, which includes every new stream. */
const LEAST_PAUSE_MS = 1_000
/** Each adopted stream delays a node's next claim by this much, which spreads streams over the nodes. */
const WAIT_PER_STREAM_MS = 500

/** After a failed restore, other nodes get this long to claim the stream before this one retries. */
const OTHERS_FIRST_MS = 10_000

interface Silent extends SilentStream {
  /** When it was first seen to be quiet, on the broker's clock. */
  readonly sinceMs: number
  readonly owner: LastOwner
}

export interface AdoptionOptions {
  /** Holds one data path for each adopted stream. */
  readonly folder: string
  /** 0 disables adoption. */
  readonly adoptAfterMs: number
  /** The disk space available to adoptions. Undefined if the system does not report it. */
  freeBytes(): number | undefined
}

/** Polls the streams of all nodes, and adopts those whose owner is dead. */
export class Adoptions {
  readonly adopted = new Map<string, AdoptedStream>()
  readonly settled = new SettledStreams()
  readonly #silent = new Map<string, Silent>()
  /** Streams that this node failed to restore. */
  readonly #unreadable = new Set<string>()
  /** Streams with a claim in progress. */
  readonly #taking = new Set<string>()
  readonly #own: OwnTopics
  readonly #broker: Broker
  readonly #world: StreamWorld
  readonly #options: AdoptionOptions
  readonly #signal: AbortSignal
  readonly #polls: Polls
  /** The streams from the first poll whose owner has not been checked yet. An earlier process may have adopted them. */
  #unasked: Set<string> | undefined
  /** The folders of streams that an earlier process adopted, by ascending term. */
  readonly #leftovers: { readonly name: string; readonly home: string; readonly term: number }[]

  /** @throws what the file system reports. */
  constructor(
    own: OwnTopics,
    broker: Broker,
    world: StreamWorld,
    options: AdoptionOptions,
    signal: AbortSignal,
  ) {
    this.#own = own
    this.#broker = broker
    this.#world = world
    this.#options = options
    this.#signal = signal
    this.#polls = new Polls(options.adoptAfterMs)
    this.#leftovers = world.files.list(options.folder).map((name) => {
      const [home = '', term] = name.split('-')
      return { name, home, term: Number(term) }
    })
    this.#leftovers.sort((a, b) => a.term - b.term)
  }

  get silent(): readonly SilentStream[] {
    return [...this.#silent.values()]
  }

  /** Polls every three seconds until stopped. */
  async run(): Promise<void> {
    const { clock } = this.#world
    try {
      for (;;) {
        const startMs = clock.now()
        await this.#poll()
        const leftMs = startMs + POLL_EVERY_MS - clock.now()
        await pause(clock, Math.max(leftMs, LEAST_PAUSE_MS), this.#signal)
      }
    } catch {
      // Stopped.
    }
  }

  async #poll(): Promise<void> {
    const { replicaStreams, clock } = this.#world
    const last = this.#own.owned?.writer.last ?? 0
    const askedMs = clock.now()
    let views: StreamView[]
    try {
      views = await this.#response(replicaStreams.list())
      await this.#clearLeftovers(views)
      await this.#takeBack(views)
    } catch {
      this.#polls.failed()
      return
    }
    this.#own.poll(views, last)
    if (this.#options.adoptAfterMs === 0) return
    // A draining node must not take on more messages, and would not create topics for them.
    if (this.#broker.isDraining) {
      this.#silent.clear()
      return
    }
    const quiet = this.#polls.poll(
      views.filter(({ home }) => !this.#isOurs(home)),
      askedMs,
    )
    const names = new Set(quiet.map(({ view }) => view.home))
    for (const home of this.#silent.keys()) if (!names.has(home)) this.#silent.delete(home)
    for (const home of quiet) {
      const { view } = home
      if (!this.#taking.has(view.home)) void this.#whileTaking(view, () => this.#consider(home))
    }
  }

  /** A shutdown waits for the poll, which must not wait for NATS. */
  #response<T>(request: Promise<T>): Promise<T> {
    return untilAborted(request, this.#signal)
  }

  #isOurs(home: string): boolean {
    return home === this.#own.owned?.name || this.adopted.has(home)
  }

  /** Deletes an earlier process's folders, since their streams are restored again. Serves a folder whose stream was deleted. */
  async #clearLeftovers(views: readonly StreamView[]): Promise<void> {
    // Any stream's owner record may list a folder's stream as settled.
    if (!views.every(({ isLed }) => isLed)) return
    const { files, note } = this.#world
    for (; this.#leftovers.length > 0; this.#leftovers.pop()) {
      const { name, home } = this.#leftovers.at(-1)!
      const folder = path.join(this.#options.folder, name)
      const isElsewhere = this.#isOurs(home) || views.some((view) => view.home === home)
      const owner = isElsewhere ? undefined : ownerIn(files, folder)
      if (owner === undefined || (await this.#response(this.#own.isSettled(home)))) {
        files.removeFolderLater(folder)
        continue
      }
      note('error', `replica stream ${home} is gone: its pending messages are on this disk alone`)
      const nodeId = Number.parseInt(home, 10)
      this.#serve(folder, { home, nodeId, bytes: 0, owner, claim: undefined })
    }
  }

  /** Reclaims the streams that this node had adopted before its restart, without waiting for the failure detector. */
  async #takeBack(views: readonly StreamView[]): Promise<void> {
    const unasked = (this.#unasked ??= new Set(views.map(({ home }) => home)))
    for (const view of unasked.size === 0 ? [] : views) {
      const { home, isLed } = view
      // The owner of a leaderless stream cannot be read. It is checked in a later poll.
      if (!isLed || !unasked.has(home)) continue
      const isKnown = this.#isOurs(home) || this.#taking.has(home)
      const owner = isKnown
        ? undefined
        : await this.#response(lastOwnerOf(this.#world.replicaStreams, home))
      if (
        owner !== undefined &&
        !owner.statement.isRetired &&
        this.#own.hasKey(owner.statement.key)
      ) {
        void this.#whileTaking(view, () => this.#take(view, owner))
      }
      unasked.delete(home)
    }
  }

  /** Polling continues meanwhile, because NATS may respond slowly or never for one stream. */
  async #whileTaking({ home }: StreamView, taking: () => Promise<void>): Promise<void> {
    this.#taking.add(home)
    try {
      await taking()
    } catch (error) {
      if (this.#signal.aborted) return
      this.#world.note(
        'warn',
        `cannot adopt replica stream ${home} yet - ${(error as Error).message}`,
      )
    } finally {
      this.#taking.delete(home)
    }
  }

  /** Adopts a quiet stream if it is due and this node can serve it. */
  async #consider(quiet: QuietStream): Promise<void> {
    const { view } = quiet
    const { home, bytes } = view
    const now = this.#world.clock.now()
    const known = this.#silent.get(home)
    const owner = known?.owner ?? (await lastOwnerOf(this.#world.replicaStreams, home))
    if (owner === undefined) {
      if (view.last === 0 && quiet.leftMs === 0) await this.#removeEmpty(home)
      return
    }
    const sinceMs = known?.sinceMs ?? now
    const plan = this.#plan(quiet, owner, now - sinceMs)
    const { why } = plan
    const { http, from: origin = http } = owner.statement
    const from = why === 'damaged' ? origin : http
    this.#silent.set(home, { home, from, bytes, ...plan, sinceMs, owner })
    if (why !== known?.why) this.#tell(view, owner, why)
    if (why !== 'due') return
    const isLast = this.#unreadable.has(home)
    const waitMs = isLast
      ? OTHERS_FIRST_MS
      : (this.adopted.size + this.#broker.random()) * WAIT_PER_STREAM_MS
    await pause(this.#world.clock, waitMs, this.#signal)
    await this.#take(view, owner)
  }

  /** Deletes a stream whose node died before its first record. If that node is alive, its claim fails and it creates another. */
  async #removeEmpty(home: string): Promise<void> {
    const { replicaStreams, clock } = this.#world
    const statement = this.#own.statement(NO_LEGACY)
    const claim = await claimStream(replicaStreams, clock, home, 0, 1, statement, this.#signal)
    if (claim !== undefined) await replicaStreams.delete(home)
  }

  /** @param quietMs how long it has been known to be quiet. */
  #plan(
    { view, leftMs }: QuietStream,
    { statement }: LastOwner,
    quietMs: number,
  ): Pick<SilentStream, 'why' | 'dueMs'> {
    if (statement.isRetired) return { why: 'damaged', dueMs: undefined }
    const waitMs = (statement.waitMs ?? 0) - quietMs
    if (waitMs > 0) return { why: 'stopped', dueMs: Math.max(waitMs, leftMs) }
    if (leftMs > 0) return { why: 'quiet', dueMs: leftMs }
    if (statement.format > FORMAT) return { why: 'needs a newer tsq', dueMs: undefined }
    const free = this.#options.freeBytes() ?? Infinity
    if (view.bytes > free) return { why: 'no room', dueMs: undefined }
    return { why: 'due', dueMs: 0 }
  }

  #tell({ home, bytes }: StreamView, { statement }: LastOwner, why: SilentStream['why']): void {
    const { note } = this.#world
    const seconds = Math.round(this.#options.adoptAfterMs / 1_000)
    const size = `${(bytes / 1024 ** 2).toFixed(1)} MiB`
    const whose = `${statement.node}'s replica stream ${home} (${size})`
    if (why === 'due' && statement.waitMs !== undefined) {
      note('info', `${statement.node} has stopped: adopting its replica stream ${home} (${size})`)
    } else if (why === 'due') {
      note(
        'warn',
        `${statement.node} has been silent for ${seconds} s: adopting its replica stream ${home} (${size})`,
      )
    } else if (why === 'stopped') {
      note(
        'info',
        `${statement.node} has stopped and may come back: its replica stream is left alone for now`,
      )
    } else if (why === 'damaged') {
      note('warn', `replica stream ${home} (${size}) has lost records and is kept for inspection`)
    } else if (why === 'no room') {
      note('error', `no room on this disk for ${whose}`)
    } else if (why === 'needs a newer tsq') {
      note('error', `${whose} needs a newer tsq`)
    }
  }

  async #take(view: StreamView, owner: LastOwner): Promise<void> {
    const { replicaStreams, clock } = this.#world
    const { home, last } = view
    const from = owner.statement.from ?? owner.statement.http
    const previous = withAdoption(owner.statement, home, view.isWhole ? last : 0)
    const statement = { ...this.#own.statement(previous), from }
    const claim = await claimStream(
      replicaStreams,
      clock,
      home,
      last,
      owner.term + 1,
      statement,
      this.#signal,
    )
    // The owner is alive, or another node was faster.
    if (claim === undefined) return
    this.#silent.delete(home)
    this.#world.metrics.adoptions += 1
    // Each term gets its own folder, because that of an earlier term may still be being deleted.
    const folder = path.join(this.#options.folder, `${home}-${claim.term.number}`)
    const { nodeId, bytes } = view
    this.#serve(folder, { home, nodeId, bytes, owner: previous, claim })
  }

  #serve(folder: string, taken: TakenStream): void {
    const { home } = taken
    const adopted = new AdoptedStream(
      this.#own,
      this.#broker,
      this.#world,
      folder,
      taken,
      this.#signal,
    )
    this.adopted.set(home, adopted)
    adopted.onGone = (why) => {
      this.adopted.delete(home)
      if (why === 'unreadable') this.#unreadable.add(home)
      if (why === 'settled') this.settled.add(adopted, this.#world.clock.now())
    }
  }

  /** Ends all terms on shutdown. The topics must be closed. */
  async stop(waitMs: number): Promise<void> {
    await Promise.all([...this.adopted.values()].map((home) => home.stop(waitMs)))
  }
}
