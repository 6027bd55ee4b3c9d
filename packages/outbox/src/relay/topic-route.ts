// One topic's nodes, and its rows that wait for a stopped one.
// See docs/dev/calls-across-nodes.md#the-outbox-relay-and-stopped-nodes.
//
// A held row stays in the outbox and is left out of the batches, so other rows pass it. Rows with its
// id are held too, and so are the later jobs with a held job's key. A cancellation is held until
// the node returns or is forgotten, however long that takes.

import type { TopicNodes } from '@tsq/admin/api'
import { ArgumentError, IdTakenError, type ProducerPool, ServerError } from '@tsq/client'

import type { Row } from '../sql/table.ts'
import { cancels, supersedes } from './superseding.ts'

/** How long a replacement waits for a stopped node. It is the default `timeoutMs` of a `Queue`. */
export const JOB_WAIT_MS = 30_000
/** Each query for a batch lists the held rows. Beyond this many, their whole topic waits. */
export const MAX_HELD_ROWS = 10_000
const SURVEY_INTERVAL_MS = 1_000
/** nsqd's refusals of a row's content, which the batch knows how to handle. */
const ROW_ERRORS: ReadonlySet<string> = new Set(['E_BAD_MESSAGE', 'E_INVALID'])

export type Publisher = Pick<ProducerPool, 'publish'>
/** Publishes a row to one node, or else through the pool. */
export type Send = (node?: Publisher) => Promise<void>

export interface RouteContext {
  readonly nodes: Pick<TopicNodes, 'survey' | 'lookUp'>
  readonly isUsable: (tcpAddress: string) => boolean
  producerFor(tcpAddress: string): Publisher
  /** Limits how many lookups run at once. `work` must not reject. */
  inTurn<T>(work: () => Promise<T>): Promise<T>
  readonly now: () => number
  readonly warn: (text: string) => void
}

/** How far the relay has got with an id's cancellation or replacement. */
interface Progress {
  readonly seq: string
  readonly sinceMs: number
  /** The nodes that a cancellation is done with. A job that they get later is not its job. */
  readonly cleared: Set<string>
}

interface Located {
  /** The nodes that know the id. */
  readonly holders: readonly string[]
  /** Whether the job waits on the first of them. It then is on no other node, so there are no gaps. */
  readonly isWaiting: boolean
  /** The nodes that could not be asked. */
  readonly gaps: readonly string[]
}

export class TopicRoute {
  heldRows: string[] = []
  readonly #topic: string
  readonly #context: RouteContext
  readonly #progress = new Map<string, Progress>()
  readonly #heldIds = new Set<string>()
  readonly #heldKeys = new Set<string | null>()
  readonly #firstSurvey: Promise<void>
  /** TCP addresses by HTTP address. Empty if the pool is left to choose the node. */
  #running = new Map<string, string>()
  /** When each node has stopped or failed, by HTTP address. */
  #stoppedAt = new Map<string, number>()
  /** Whether discovery has answered yet. */
  #isSurveyed = false
  /** Whether the one running node is the whole cluster. The pool then knows best how to reach it. */
  #isLone = false
  /** False after a survey that has failed or was slow, since no batch should wait for such a survey again. */
  #wasSurveyQuick = true
  /** Infinity during a survey. */
  #nextSurveyMs = Infinity
  /** When the held rows are to be read again. */
  #retryAtMs = Infinity

  constructor(topic: string, context: RouteContext) {
    this.#topic = topic
    this.#context = context
    this.#firstSurvey = this.#survey()
  }

  /** Whether it knows nothing that a new one would not quickly find out. */
  get isIdle(): boolean {
    const count = this.#stoppedAt.size + this.#progress.size + this.heldRows.length
    return count === 0 && this.#wasSurveyQuick
  }

  /** Call it between batches. Surveys run in the background, so that a hung node delays none. */
  release(): boolean {
    if (!this.isIdle && this.#context.now() >= this.#nextSurveyMs) void this.#survey()
    if (this.#context.now() < this.#retryAtMs) return false
    this.#retryAtMs = Infinity
    this.heldRows = []
    this.#heldIds.clear()
    this.#heldKeys.clear()
    return true
  }

  /** Resolves to false if the row is held. Undefined if the pool can publish it as any other. */
  route(row: Row, send: Send): Promise<boolean> | undefined {
    if (!this.#heldIds.has(row.id) && (cancels(row) || !this.#heldKeys.has(row.key)))
      return supersedes(row) ? this.#supersede(row, send) : undefined
    const progress = this.#progress.get(row.id)
    // An earlier row is superseded by the held one, and only waits to be deleted with it.
    const isLater = progress === undefined || BigInt(row.seq) > BigInt(progress.seq)
    // It may take the place of a held cancellation, which needs both rows in one batch.
    if (isLater && supersedes(row) && progress !== undefined)
      this.#retryAtMs = Math.min(this.#retryAtMs, this.#context.now() + SURVEY_INTERVAL_MS)
    this.#hold(row, isLater)
    return Promise.resolve(false)
  }

  async #supersede(row: Row, send: Send): Promise<boolean> {
    await this.#firstSurvey
    const { id, seq } = row
    const known = this.#progress.get(id)
    const progress =
      known?.seq === seq ? known : { seq, sinceMs: this.#context.now(), cleared: new Set<string>() }
    const hasChoice = this.#running.size > 1 || this.#stoppedAt.size > 0 || known !== undefined
    let isDone = true
    if (cancels(row) && !this.#isSurveyed) {
      // The pool may well reach the job, but only a survey can confirm that.
      await send()
      this.#hold(row, true)
      if (this.#isSurveyed) this.#retryAtMs = 0
      isDone = false
    } else if (!hasChoice) await send()
    else if (cancels(row)) isDone = await this.#cancel(row, send, progress)
    else isDone = await this.#replace(row, send, progress)
    if (isDone) this.#progress.delete(id)
    else this.#progress.set(id, progress)
    return isDone
  }

  async #cancel(row: Row, send: Send, progress: Progress): Promise<boolean> {
    const { holders, isWaiting, gaps } = await this.#locate(row, progress)
    const failed: string[] = []
    // Where the job has ended, the cancellation still frees its id.
    for (const node of holders) {
      if (await this.#sendTo(node, send)) progress.cleared.add(node)
      else failed.push(node)
    }
    const hasMetJob = failed.length > 0 || isWaiting
    // The pool may have a node that was not surveyed.
    if (!hasMetJob && this.#progress.get(row.id) !== progress) await send()
    return !this.#waitsFor([...gaps, ...failed], row, progress)
  }

  async #replace(row: Row, send: Send, progress: Progress): Promise<boolean> {
    const { holders, gaps } = await this.#locate(row, progress)
    if (this.#waitsFor(gaps, row, progress)) return false
    const node = holders[0]
    if (node !== undefined) {
      if (await this.#sendTo(node, send)) return true
      if (this.#waitsFor([node], row, progress)) return false
    }
    await send()
    return true
  }

  #locate(row: Row, { cleared }: Progress): Promise<Located> {
    return this.#context.inTurn(async () => {
      const waiting: string[] = []
      const others: string[] = []
      const gaps = [...this.#stoppedAt.keys()].filter((node) => !cleared.has(node))
      const ask = async (node: string): Promise<void> => {
        try {
          const state = await this.#context.nodes.lookUp(node, this.#topic, row.id)
          if (state === 'waiting') waiting.push(node)
          else if (state === 'late') others.push(node)
          else if (cancels(row)) cleared.add(node)
        } catch (error) {
          gaps.push(node)
          this.#onFailed(node, error as Error)
        }
      }
      await Promise.all([...this.#running.keys()].filter((node) => !cleared.has(node)).map(ask))
      const isWaiting = waiting.length > 0
      return { holders: [...waiting, ...others], isWaiting, gaps: isWaiting ? [] : gaps }
    })
  }

  async #sendTo(node: string, send: Send): Promise<boolean> {
    const tcpAddress = this.#running.get(node)
    if (tcpAddress === undefined) return false
    try {
      await send(this.#isLone ? undefined : this.#context.producerFor(tcpAddress))
      return true
    } catch (thrown) {
      const error = thrown as Error
      const isRefused =
        error instanceof IdTakenError ||
        (error instanceof ServerError && ROW_ERRORS.has(error.serverCode))
      if (isRefused || error instanceof ArgumentError || error.name === 'AbortError') throw error
      this.#onFailed(node, error)
      return false
    }
  }

  /** The node counts as stopped until the next survey. */
  #onFailed(node: string, { message }: Error): void {
    if (!this.#running.delete(node)) return
    this.#stoppedAt.set(node, this.#context.now())
    this.#context.warn(`cannot cancel or replace jobs of ${this.#topic} on ${node}: ${message}`)
  }

  /** Holds a row for the nodes that it has not reached. Only a replacement ever goes on without them. */
  #waitsFor(gaps: readonly string[], row: Row, { sinceMs }: Progress): boolean {
    if (gaps.length === 0) return false
    const { now, warn } = this.#context
    const stoppedMs = Math.max(...gaps.map((node) => this.#stoppedAt.get(node) ?? sinceMs))
    const endMs = cancels(row) ? Infinity : Math.min(sinceMs, stoppedMs) + JOB_WAIT_MS
    if (!cancels(row) && (now() >= endMs || this.heldRows.length >= MAX_HELD_ROWS)) {
      warn(
        `job ${JSON.stringify(row.id)} of ${row.topic} is replaced without ${gaps.join(', ')}; if that node has the job, it will still run`,
      )
      return false
    }
    warn(`cancellations and replacements of ${row.topic} wait in the outbox for ${describe(gaps)}`)
    this.#hold(row, true)
    // A survey may have ended during the lookup.
    if (gaps.some((node) => !this.#stoppedAt.has(node))) this.#retryAtMs = 0
    this.#retryAtMs = Math.min(this.#retryAtMs, endMs)
    return true
  }

  /** @throws at the limit. The batch then leaves all of the topic's remaining rows in the outbox. */
  #hold(row: Row, delaysJob: boolean): void {
    if (this.heldRows.length >= MAX_HELD_ROWS)
      throw new Error(`${MAX_HELD_ROWS} rows wait for ${describe([...this.#stoppedAt.keys()])}`)
    this.heldRows.push(row.seq)
    this.#heldIds.add(row.id)
    if (delaysJob && !cancels(row) && row.key !== null) this.#heldKeys.add(row.key)
  }

  async #survey(): Promise<void> {
    const { nodes, now, isUsable, warn } = this.#context
    const startMs = now()
    this.#nextSurveyMs = Infinity
    try {
      const { running, stopped, lacksAccess, isReplicated, isLone } = await nodes.survey(
        this.#topic,
      )
      if (!this.#isSurveyed && this.heldRows.length > 0) this.#retryAtMs = 0
      this.#isSurveyed = true
      // The cluster may then have replication, and waiting would never end.
      if (lacksAccess === true) throw new Error('none responds over HTTP')
      const unusable = running.values().find((address) => !isUsable(address))
      if (unusable !== undefined) throw new Error(`${unusable} is not among the TCP addresses`)
      const before = this.#stoppedAt
      if (before.keys().some((node) => !stopped.has(node))) this.#retryAtMs = 0
      // A node that lacked a job may have adopted it since.
      if (isReplicated && before.keys().some((node) => !stopped.has(node) && !running.has(node)))
        for (const { cleared } of this.#progress.values()) cleared.clear()
      this.#running = new Map(running)
      this.#isLone = isLone === true
      this.#stoppedAt = new Map(
        Array.from(stopped, ([node, ageMs]) => [node, before.get(node) ?? now() - ageMs]),
      )
      this.#wasSurveyQuick = now() - startMs < SURVEY_INTERVAL_MS
    } catch (error) {
      this.#wasSurveyQuick = false
      warn(
        `cannot tell which nodes have ${this.#topic}, so without replication a cancellation or a replacement may miss its job: ${(error as Error).message}`,
      )
    }
    this.#nextSurveyMs = now() + SURVEY_INTERVAL_MS
  }
}

function describe(stopped: readonly string[]): string {
  if (stopped.length === 0) return 'an nsqlookupd to list the nodes'
  return `${stopped.join(', ')}, which may have their jobs; if it is gone for good, run "tsq forget ${stopped[0]}" or remove it from the relay's addresses`
}
