import { isDeepStrictEqual } from 'node:util'

import {
  changed,
  Deadline,
  type Definition,
  type ScheduleEntry,
  SCHEDULES,
} from '@tsq/cluster/catalog'
import type { TopicName } from '@tsq/protocol'

import { checkName, hasSameTiming, parseDefinition } from './definition.ts'
import { checkUnambiguous, doubtsOf } from './doubts.ts'
import { MAX_SCHEDULES, STORE_WAIT_MS } from './limits.ts'
import { ManualRun } from './manual-run.ts'
import { ScheduleError } from './error.ts'
import { clockProblem, isAhead } from './plan.ts'
import { type RunContext, shardOf } from './run.ts'
import { Runner } from './runner.ts'
import { nextTimes, type ScheduleView, viewOf } from './view.ts'

/** How long a request for a manual run waits for its message. */
const RUN_WAIT_MS = 5_000
const NO_ROOM = `nsqd keeps up to ${MAX_SCHEDULES} named schedules. For one for each user or account, call a queue's schedule()`

/** Changes a copy of an entry, and returns whether to store it. */
type Edit = (entry: ScheduleEntry, nowMs: number) => boolean

export interface SchedulesContext extends RunContext {
  /** Whether the schedules belong to a cluster, and not to this node. */
  readonly isShared: boolean
  /** Those of this node's configuration file, by name. */
  readonly configured: ReadonlyMap<string, Definition>
  readonly maxMsgSize: number
  readonly maxSleepMs: number
  readonly signal: AbortSignal
}

/** Selects a schedule. With `topic`, only if it publishes to that. */
export interface Selector {
  readonly name: string
  readonly topic?: string | undefined
}

/** What the metrics need of a schedule that this node owns. */
export interface OwnedSchedule {
  readonly entry: ScheduleEntry
  readonly nextMs: number | undefined
}

/**
 * The operations on the named schedules of a node or a cluster. Each throws a {@link ScheduleError}, or another error if the store does not
 * respond; the change may then still take effect.
 */
export class Schedules {
  readonly isShared: boolean
  readonly #context: SchedulesContext
  readonly #runner: Runner
  readonly #waiters = new Set<() => void>()

  constructor(context: SchedulesContext) {
    this.isShared = context.isShared
    this.#context = context
    this.#runner = new Runner(context, context.maxSleepMs)
  }

  /** Begins to publish. */
  start(): void {
    const { catalog, logger } = this.#context
    catalog.onChange = (entry) => {
      this.#runner.watch(entry)
      for (const check of this.#waiters) check()
    }
    for (const entry of catalog.entries) {
      this.#runner.watch(entry)
      for (const { text } of doubtsOf(entry.definition ?? {}))
        logger.warn(`SCHEDULE(${entry.name}): ${text}`)
    }
  }

  stop(): Promise<void> {
    return this.#runner.stop()
  }

  get #entries(): ScheduleEntry[] {
    return this.#context.catalog.entries.filter(({ definition }) => definition !== undefined)
  }

  /** The schedules as of the last {@link refresh}, each with its name. */
  views(only?: string): [name: string, view: () => ScheduleView][] {
    return this.#entries
      .filter(({ name }) => only === undefined || name === only)
      .map((entry) => [entry.name, () => this.#viewOf(entry)])
  }

  *owned(): Iterable<OwnedSchedule | undefined> {
    const { logs } = this.#context
    for (const entry of this.#entries) {
      const [nextMs] = nextTimes(entry, 1)
      yield logs.access(shardOf(logs, entry, nextMs ?? entry.afterMs)) && { entry, nextMs }
    }
  }

  /** Those that cannot publish now, as far as this node knows. */
  get failing(): { name: string; topic: string; error: string }[] {
    const { logs } = this.#context
    return this.#entries.flatMap((entry) => {
      if (entry.isPaused) return []
      const { name, definition, afterMs } = entry
      const shard = shardOf(logs, entry, afterMs)
      const noOwner = logs.ownerOf(shard) === undefined ? `shard ${shard} has no leader` : undefined
      const error = noOwner ?? this.#failureOf(entry) ?? entry.error
      return error === undefined ? [] : [{ name, topic: definition!.topic, error }]
    })
  }

  /** Validates a schedule without storing it. */
  parse(name: string, given: Readonly<Record<string, unknown>>): Definition {
    checkName(name)
    return parseDefinition(given, this.#context.maxMsgSize, this.#context.clock.wallMs())
  }

  /** The names of those that publish to a topic and come from no configuration file, as far as this node knows. */
  deletableOf(topic: string): string[] {
    return this.#entries
      .filter(({ definition, isConfigured }) => definition!.topic === topic && !isConfigured)
      .map(({ name }) => name)
      .toSorted()
  }

  /**
   * Creates or replaces a schedule.
   *
   * @param selector its `topic` restricts what may be replaced.
   * @param sinceMs a new schedule also gets the due times from then until now.
   */
  async set(
    selector: Selector,
    given: Readonly<Record<string, unknown>>,
    sinceMs?: number,
  ): Promise<ScheduleView & { readonly changed: boolean }> {
    const { configured } = this.#context
    const { name } = selector
    const definition = this.parse(name, given)
    const isConfigured = configured.has(name)
    if (isConfigured && !isDeepStrictEqual(definition, configured.get(name))) throw inFile(name)
    const isChanged = await this.define(selector, definition, isConfigured, sinceMs)
    return { ...this.#view({ name }), changed: isChanged }
  }

  /** Returns whether anything has changed. */
  async define(
    { name, topic }: Selector,
    definition: Definition,
    isConfigured: boolean,
    sinceMs = Infinity,
  ): Promise<boolean> {
    let isChanged = false
    await this.#update(name, (entry, nowMs) => {
      checkNotMoving(entry)
      const before = entry.definition
      isChanged = !isDeepStrictEqual(before, definition)
      if (!isChanged && (entry.isConfigured || !isConfigured)) return false
      if (entry.isConfigured && !isConfigured) {
        const message = `schedule ${name} comes from an nsqd's configuration: change it there, or remove it there and delete it`
        throw new ScheduleError('SCHEDULE_CONFLICT', message)
      }
      if (before === undefined && this.#entries.length >= MAX_SCHEDULES) {
        const message = `there are ${MAX_SCHEDULES} schedules already: ${NO_ROOM}`
        throw new ScheduleError('SCHEDULE_CONFLICT', message)
      }
      if (before !== undefined && topic !== undefined && before.topic !== topic) {
        const message = `schedule ${name} publishes to topic ${before.topic}: delete it first`
        throw new ScheduleError('SCHEDULE_CONFLICT', message)
      }
      checkUnambiguous(definition, before)
      if (before === undefined || !hasSameTiming(before, definition))
        startAt(entry, Math.min(sinceMs, nowMs))
      Object.assign(entry, { definition, isConfigured, error: undefined })
      return true
    })
    return isChanged
  }

  /** Due times during a pause are never published. */
  async setPaused(selector: Selector, isPaused: boolean): Promise<ScheduleView> {
    await this.#update(selector.name, (entry, nowMs) => {
      checkFound(entry, selector)
      checkNotMoving(entry)
      if (entry.isPaused === isPaused) return false
      entry.isPaused = isPaused
      entry.error = undefined
      if (!isPaused) startAt(entry, nowMs)
      return true
    })
    return this.#view(selector)
  }

  /** Asks the owner to publish one more message, and waits a few seconds for that. It is refused while its id is pending. */
  async run(selector: Selector): Promise<ScheduleView> {
    const { catalog, clock } = this.#context
    const request = new ManualRun()
    const add: Edit = (entry, nowMs) => {
      checkFound(entry, selector)
      checkNotMoving(entry)
      return request.addTo(entry, nowMs)
    }
    await this.#update(selector.name, add, () => request.failed())
    await new Promise<void>((resolve) => {
      const end = (): void => {
        this.#waiters.delete(check)
        cancel()
        resolve()
      }
      const check = (): void => {
        if (!catalog.get(selector.name)!.requests.includes(request.dueMs)) end()
      }
      const cancel = clock.after(RUN_WAIT_MS, end)
      this.#waiters.add(check)
      check()
    })
    const { refusedRequests, definition } = catalog.get(selector.name)!
    if (refusedRequests?.includes(request.dueMs) === true) {
      const message = `schedule ${selector.name} was not run: its message with the id ${JSON.stringify(definition?.id)} is still pending`
      throw new ScheduleError('SCHEDULE_CONFLICT', message)
    }
    return this.#view(selector)
  }

  async delete(selector: Selector): Promise<void> {
    const { name } = selector
    let hasTried = false
    let mayBeStored = false
    const remove: Edit = (entry) => {
      if (mayBeStored && entry.definition === undefined) return false
      checkFound(entry, selector)
      if (this.#context.configured.has(name)) throw inFile(name)
      hasTried = true
      // A claimed run may still be stored, and must not be repeated by a new schedule of this name.
      const afterMs = Math.max(entry.afterMs, entry.run?.dueMs ?? 0)
      Object.assign(entry, SCHEDULES.empty(entry.name as TopicName), {
        version: entry.version,
        afterMs,
      })
      return true
    }
    await this.#update(name, remove, () => (mayBeStored = hasTried))
  }

  /** Reads the other nodes' changes. @param readMore is called afterwards, within the same time limit. */
  refresh(readMore: () => Promise<void> | undefined): Promise<void> {
    return this.#repeat(() => this.#context.catalog.refresh().then(readMore))
  }

  /** @param onFailure is called after an attempt whose edit may have been stored without a response. */
  #update(name: string, edit: Edit, onFailure?: () => void): Promise<void> {
    const { catalog, clock } = this.#context
    return this.#repeat(async () => {
      try {
        await catalog.update(name as TopicName, (entry) => {
          const nowMs = clock.wallMs()
          return edit(entry, nowMs) && changed(entry, nowMs)
        })
      } catch (error) {
        onFailure?.()
        throw error
      }
    })
  }

  /** NATS drops the requests for a stream that is electing a leader, as the store does when the first schedule creates it. */
  #repeat(attempt: () => Promise<void>): Promise<void> {
    if (!this.isShared) return attempt()
    const { clock, signal } = this.#context
    const deadline = new Deadline(clock, STORE_WAIT_MS, signal)
    return deadline.retry(attempt, (error) => error instanceof ScheduleError)
  }

  #view(selector: Selector): ScheduleView {
    const entry = this.#context.catalog.get(selector.name)
    checkFound(entry, selector)
    return this.#viewOf(entry!)
  }

  #failureOf(entry: ScheduleEntry): string | undefined {
    return this.#runner.failureOf(entry.name) ?? clockProblem(entry, this.#context.clock.wallMs())
  }

  #viewOf(entry: ScheduleEntry): ScheduleView {
    const { logs } = this.#context
    const ownerAt = (dueMs: number): string | undefined => logs.ownerOf(shardOf(logs, entry, dueMs))
    return viewOf(entry, ownerAt, this.#failureOf(entry))
  }
}

/** Due times before now are never published. Progress in the future is forgotten, unless a small skew explains it. */
function startAt(entry: ScheduleEntry, nowMs: number): void {
  entry.afterMs = Math.max(isAhead(entry, nowMs) ? 0 : entry.afterMs, Math.floor(nowMs))
  entry.activeMs = Math.min(entry.activeMs, nowMs)
}

function checkFound(entry: ScheduleEntry | undefined, selector: Selector): void {
  const topic = entry?.definition?.topic
  if (topic === undefined || topic !== (selector.topic ?? topic)) throw notFound(selector)
}

export function notFound({ name, topic }: Selector): ScheduleError {
  const scope = topic === undefined ? '' : ` for topic ${topic}`
  return new ScheduleError('SCHEDULE_NOT_FOUND', `there is no schedule ${name}${scope}`)
}

function checkNotMoving({ name, moving }: ScheduleEntry): void {
  if (moving === undefined) return
  const message = `schedule ${name} is moving into its queue's log: repeat the request`
  throw new ScheduleError('SCHEDULE_CONFLICT', message)
}

function inFile(name: string): ScheduleError {
  const message = `schedule ${name} is defined in this nsqd's configuration: change it there, or pause it`
  return new ScheduleError('SCHEDULE_CONFLICT', message)
}
