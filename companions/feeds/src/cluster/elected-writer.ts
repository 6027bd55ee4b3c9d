// Elects one writer among the processes of a shared store. Safety rests on the compare-and-swap of the head alone. The
// timing here only decides how soon a failed writer is replaced, and it counts polls, so no clocks are compared.

import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'

import { type Logger, StartupError } from '@tsq/daemon'

import type { Observer } from '../store/observed.ts'
import type { SharedStore } from '../store/shared-store.ts'
import { ChangeLog } from './change-log.ts'
import type { Candidate, Coordinator, Loss } from './coordinator.ts'
import { FencedTerm } from './fenced-term.ts'
import { FIRST_HEAD, type Head, HEAD_KEY } from './head.ts'

export interface ElectionOptions {
  readonly topicPrefix: string
  readonly hasRealtime: boolean
  readonly logger: Logger
  /** Between two polls or heartbeats; 0 leaves it to the caller to call {@link ElectedWriter.poll}. */
  readonly pollMs?: number
}

const ID_KEY = 'meta id'
const POLL_MS = 1_000
/** A writer is replaced after this many polls without a write or heartbeat, and resigns after as many without nsqd. */
export const MAX_SILENT_POLLS = 5
/** A poll that has taken this long makes the process unready before any timeout has expired. */
const SLOW_POLL_MS = 3_000
/** Between two reads of the log while a notice is awaited, if the store cannot wake this process. */
const NOTICE_POLL_MS = 10

export class ElectedWriter implements Coordinator {
  readonly store: SharedStore
  readonly sharedId: string
  readonly #options: ElectionOptions
  readonly #log: ChangeLog
  #candidate: Candidate | undefined
  #term: FencedTerm | undefined
  /** The head at the last poll, and the number of polls for which it has not changed. */
  #seen: Head
  #silentPolls = 0
  #ineligiblePolls = 0
  #hasWriter = false
  #failure: string | undefined
  #pollStartedMs: number | undefined
  #polling: Promise<void> | undefined
  #timer: NodeJS.Timeout | undefined
  #noticeTimer: NodeJS.Timeout | undefined
  /** Losses that were noticed before the campaign. */
  readonly #earlyLosses: Loss[] = []
  #isClosed = false

  /** @throws {StartupError} if the current writer consumes other topics. */
  static async open(store: SharedStore, options: ElectionOptions): Promise<ElectedWriter> {
    const id = await store.putIfAbsent(ID_KEY, randomUUID())
    const head = JSON.parse(await store.putIfAbsent(HEAD_KEY, JSON.stringify(FIRST_HEAD))) as Head
    if (
      head.process !== 0 &&
      head.topicPrefix !== options.topicPrefix &&
      ((await store.isPresent(head.process)) ?? (await isBeating(store, head)))
    ) {
      throw new StartupError(
        `${head.who} uses this database with --topic-prefix=${head.topicPrefix}; all processes of a database need the same prefix`,
      )
    }
    return new ElectedWriter(store, id, head, options)
  }

  private constructor(store: SharedStore, id: string, head: Head, options: ElectionOptions) {
    this.store = store
    this.sharedId = id
    this.#options = options
    this.#seen = head
    this.#log = new ChangeLog(store, head.position, {
      entry: ({ clock, notice }) => {
        this.#candidate?.stamps.observe(clock)
        if (notice !== undefined) this.#candidate?.notified(notice)
      },
      lost: (loss) => (this.#candidate ? this.#candidate.lost(loss) : this.#earlyLosses.push(loss)),
    })
    store.onWake(() => this.#readNotices())
    store.onServerChange(() => {
      // What the term has read so far may not be on this server.
      this.#term?.end('the database server has changed')
      this.#log.doubt()
    })
  }

  get isWriter(): boolean {
    return this.#term?.isUnfollowed === false
  }

  get problem(): string | undefined {
    if (this.#failure !== undefined) return `the database is unavailable: ${this.#failure}`
    const pollMs = performance.now() - (this.#pollStartedMs ?? Infinity)
    if (pollMs > SLOW_POLL_MS) return 'the database is not responding'
    return this.isWriter || this.#hasWriter ? undefined : 'no process is writing to the database'
  }

  addObservers(...observers: readonly Observer[]): void {
    this.#log.observers.push(...observers)
  }

  catchUp(): Promise<void> {
    return this.#log.catchUp()
  }

  async campaign(candidate: Candidate): Promise<void> {
    this.#candidate = candidate
    for (const loss of this.#earlyLosses.splice(0)) candidate.lost(loss)
    const { pollMs = POLL_MS } = this.#options
    if (pollMs > 0) this.#timer = setInterval(() => void this.poll(), pollMs).unref()
    await this.poll()
  }

  /** Sends the writer's heartbeat, or checks on the writer and replaces it if necessary. Never fails. */
  poll(): Promise<void> {
    return (this.#polling ??= this.#pollOnce().finally(() => (this.#polling = undefined)))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    clearInterval(this.#timer)
    clearInterval(this.#noticeTimer)
    await this.#polling
    await this.#term?.resign('shutting down')
    await this.store.close()
  }

  async #pollOnce(): Promise<void> {
    const { logger } = this.#options
    this.#pollStartedMs = performance.now()
    try {
      await (this.isWriter ? this.#lead(this.#term!) : this.#follow())
      if (this.#failure !== undefined) logger.info('STORE: the database is available again')
      this.#failure = undefined
    } catch (error) {
      if (this.#failure === undefined)
        logger.error('STORE: the database is unavailable', { err: error })
      this.#failure = (error as Error).message || String((error as NodeJS.ErrnoException).code)
    } finally {
      this.#pollStartedMs = undefined
    }
    if (this.store.canWake || this.#isClosed) return
    this.#noticeTimer ??= setInterval(() => {
      if (this.#failure === undefined && this.#candidate!.awaitsNotices()) this.#readNotices()
    }, NOTICE_POLL_MS).unref()
  }

  /** A failed read is repeated and reported by the next poll. */
  #readNotices(): void {
    if (!this.isWriter) this.#log.catchUp().catch(() => {})
  }

  async #lead(term: FencedTerm): Promise<void> {
    this.#ineligiblePolls = this.#candidate!.isEligible() ? 0 : this.#ineligiblePolls + 1
    if (this.#ineligiblePolls >= MAX_SILENT_POLLS) return term.resign('not connected to nsqd')
    try {
      await Promise.all([term.heartbeat(), this.store.isPresent(this.store.processId)])
    } catch (error) {
      term.end((error as Error).message)
      // It may only have been deposed. If the database has failed, this throws too.
      await this.#follow()
    }
    return undefined
  }

  async #follow(): Promise<void> {
    const known = this.#log.position
    const [text] = await this.store.get([HEAD_KEY])
    if (text === undefined) throw new Error('the table was emptied; restart tsq feeds')
    const head = JSON.parse(text) as Head
    this.#silentPolls = text === JSON.stringify(this.#seen) ? this.#silentPolls + 1 : 0
    // A database that was restored, or failed over to a lagging replica, may have lost writes that are cached here.
    if (head.term !== this.#seen.term || head.position < known) this.#log.doubt()
    if (head.term !== this.#seen.term) this.#checkSettings(head)
    this.#seen = head
    await this.#log.catchUp()
    const isPresent = (await this.store.isPresent(head.process)) ?? true
    // If the head names this process, its term has ended with a write whose outcome is unknown.
    const isOther = head.process !== 0 && head.process !== this.store.processId
    this.#hasWriter = isOther && isPresent && this.#silentPolls < MAX_SILENT_POLLS
    if (!this.#hasWriter && !this.#isClosed && this.#candidate!.isEligible())
      await this.#takeOver(text, head)
  }

  #checkSettings(head: Head): void {
    const { topicPrefix, hasRealtime, logger } = this.#options
    if (head.process === 0) return
    if (head.topicPrefix !== topicPrefix) {
      logger.error(
        `STORE: the writer (${head.who}) uses --topic-prefix=${head.topicPrefix}, so it misses this process's commands`,
      )
    }
    if (hasRealtime && !head.hasRealtime) {
      logger.warn(
        `STORE: the writer (${head.who}) has no --realtime-address, so subscribers get no messages`,
      )
    }
  }

  async #takeOver(expected: string, old: Head): Promise<void> {
    const { topicPrefix, hasRealtime, logger } = this.#options
    const candidate = this.#candidate!
    const who = `process ${process.pid} on ${hostname()}`
    const head: Head = {
      ...old,
      term: old.term + 1,
      process: this.store.processId,
      who,
      topicPrefix,
      hasRealtime,
    }
    const next = JSON.stringify(head)
    // If the swap fails, the writer is alive after all or another process has won.
    this.#hasWriter = !(await this.store.swap({
      key: HEAD_KEY,
      expected,
      next,
      changes: [],
      wakes: false,
    }))
    if (this.#hasWriter) return
    this.#seen = head
    this.#ineligiblePolls = 0
    this.#term = new FencedTerm(head, {
      shared: this.store,
      log: this.#log,
      stamps: candidate.stamps,
      notified: (notice) => candidate.notified(notice),
      onEnd: (reason) =>
        logger[this.#isClosed ? 'info' : 'warn'](`STORE: no longer the writer: ${reason}`),
    })
    logger.info(`STORE: elected as the writer for term ${head.term}`)
    candidate.elected(this.#term)
  }
}

/** Whether the writer changes the head, as it does every second. */
async function isBeating(store: SharedStore, head: Head): Promise<boolean> {
  await sleep(SLOW_POLL_MS)
  return (await store.get([HEAD_KEY]))[0] !== JSON.stringify(head)
}
