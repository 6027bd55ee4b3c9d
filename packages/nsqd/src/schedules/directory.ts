// Finds a schedule by its name: among the named schedules, or in the log of the queue that has declared it.
// See docs/dev/schedules.md#declared-schedules.

import type { Topic } from '@tsq/broker'
import type { Catalog, Definition, ScheduleEntry } from '@tsq/cluster/catalog'

import { fingerprintOf } from './declared/values.ts'
import type { ScheduleState } from './queue/calls.ts'
import type { DeclaredScheduleMigration } from './migrations/declared.ts'
import { entryOf, ownEntryOf } from './declared/entry.ts'
import { declaredIds, declaredIn, isDeclaredId } from './declared/names.ts'
import type { DeclaredRecords, RecordsContext } from './declared/records.ts'
import { checkUnambiguous, doubtsOf } from './doubts.ts'
import { ScheduleError } from './error.ts'
import { clockProblem } from './plan.ts'
import { notFound, type OwnedSchedule, type Schedules, type Selector } from './schedules.ts'
import { nextTimes, type ScheduleView, unknownView, viewOf } from './view.ts'

/** How many records a listing asks for at once. */
const LIST_BATCH = 256

type Given = Readonly<Record<string, unknown>>

export interface DirectoryContext extends RecordsContext {
  readonly named: Schedules
  readonly catalog: Catalog<ScheduleEntry>
  readonly records: DeclaredRecords
  readonly migration: DeclaredScheduleMigration
}

/** A channel's declaration, which also reaches the records that it does not list yet. */
export interface Declarer {
  readonly topic: string
  readonly channel: string
}

/** A schedule that is a record in a queue's log. */
interface Found extends ScheduleState {
  readonly topic: Topic
}

/** Each operation throws a {@link ScheduleError}, or another error if a store does not respond; a change may then still take effect. */
export class ScheduleDirectory {
  readonly named: Schedules
  readonly records: DeclaredRecords
  readonly #context: DirectoryContext

  constructor(context: DirectoryContext) {
    this.named = context.named
    this.records = context.records
    this.#context = context
  }

  get isShared(): boolean {
    return this.named.isShared
  }

  get failing(): Schedules['failing'] {
    return this.named.failing
  }

  /** Sorted by name. Each view is made on demand, since that takes up to a millisecond. */
  async list(only?: string): Promise<(() => ScheduleView)[]> {
    await this.#refresh()
    const views = this.named.views(only)
    const named = new Set(views.map(([name]) => name))
    if (only !== undefined) {
      const found = named.size > 0 ? undefined : await this.#find(only)
      return found === undefined ? views.map(([, view]) => view) : [() => this.#viewOf(found)]
    }
    const declared = this.#context.broker
      .list()
      .flatMap((topic) => Array.from(declaredIds(topic), (name) => ({ topic, name })))
      .filter(({ name }) => !named.has(name))
    for (let at = 0; at < declared.length; at += LIST_BATCH) {
      if (at > 0) await new Promise<void>((resolve) => this.#context.broker.clock.soon(resolve))
      const reads = declared.slice(at, at + LIST_BATCH).map(({ topic, name }) =>
        this.records.find(topic.name, name).then(
          (state) => state && views.push([name, () => this.#viewOf({ ...state, topic })]),
          // One queue without a leader must not hide the other schedules.
          (error: Error) => views.push([name, () => unknownView(name, topic.name, error)]),
        ),
      )
      await Promise.all(reads)
    }
    return views.toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, view]) => view)
  }

  async get(selector: Selector): Promise<ScheduleView> {
    const [view] = await this.list(selector.name)
    const shown = view?.()
    if (shown === undefined || (selector.topic ?? shown.topic) !== shown.topic)
      throw notFound(selector)
    return shown
  }

  /** Those that this node runs. It yields undefined for each other one that it has looked at. */
  *owned(): Iterable<OwnedSchedule | undefined> {
    yield* this.named.owned()
    for (const topic of this.#context.broker.list()) {
      for (const name of declaredIds(topic)) {
        const entry = this.#isNamed(name) ? undefined : ownEntryOf(topic, name)
        yield entry && { entry, nextMs: nextTimes(entry, 1)[0] }
      }
    }
  }

  /** Like `Schedules.parse`, but also refuses an ambiguous definition, as {@link set} would. */
  async check(name: string, given: Given): Promise<void> {
    const definition = this.named.parse(name, given)
    if (doubtsOf(definition).some(({ isAmbiguous }) => isAmbiguous))
      checkUnambiguous(definition, await this.definitionOf(name))
  }

  async definitionOf(name: string, declarer?: Declarer): Promise<Definition | undefined> {
    return (await this.definitions([name], declarer))[0]
  }

  /** In the order of the names. */
  async definitions(
    names: readonly string[],
    declarer?: Declarer,
  ): Promise<(Definition | undefined)[]> {
    await this.#refresh()
    const read = async (name: string): Promise<Definition | undefined> => {
      if (this.#isNamed(name)) return this.#context.catalog.get(name)!.definition
      const found = await this.#find(name, declarer)
      return found && entryOf(found.topic.name, found.saved).definition
    }
    return Promise.all(names.map(read))
  }

  /**
   * Leaves each of a queue's declared schedules in one place. Two nodes that have each declared the queue
   * before they formed a cluster bring a record each, and the queue must keep only one.
   */
  async gather(names: readonly string[], declarer: Declarer): Promise<void> {
    await this.#refresh()
    const one = async (name: string): Promise<void> => {
      const found = await this.#findForChange(name, declarer)
      if (found === undefined || found.copies === 1) return
      const afterMs = Math.max(
        await this.records.remove(found.topic.name, name),
        found.saved.afterMs,
      )
      await this.records.insert(found.topic.name, { ...found.saved, afterMs })
    }
    await Promise.all(names.map(one))
  }

  /**
   * Creates or replaces a schedule.
   *
   * @param selector its `topic` restricts what may be replaced.
   * @param sinceMs a new schedule also gets the due times from then until now.
   */
  async set(
    selector: Selector,
    given: Given,
    declarer?: Declarer,
    sinceMs?: number,
  ): Promise<ScheduleView & { readonly changed: boolean }> {
    const { name } = selector
    const parsed = this.named.parse(name, given)
    await this.#refresh()
    const before = await this.#findForChange(name, declarer)
    const { topic, ...definition } = parsed
    if (before !== undefined && before.topic.name !== topic) {
      const message = `schedule ${name} publishes to topic ${before.topic.name}: delete it first`
      throw new ScheduleError('SCHEDULE_CONFLICT', message)
    }
    const isInLog = this.#queuesOf(name, declarer).some((queue) => queue.name === topic)
    if (!isInLog || this.#isNamed(name)) return this.named.set(selector, given, sinceMs)
    const former = before && entryOf(topic, before.saved).definition
    const changed = fingerprintOf(former) !== fingerprintOf(parsed)
    if (changed) await this.records.set(topic, name, definition, sinceMs)
    return { ...(await this.#show(selector, declarer)), changed }
  }

  /** Due times during a pause are never published. */
  async setPaused(selector: Selector, isPaused: boolean): Promise<ScheduleView> {
    const topic = await this.#queueWith(selector)
    if (topic === undefined) return this.named.setPaused(selector, isPaused)
    await this.records.steer(topic, selector.name, isPaused ? 'pause' : 'unpause')
    return this.#show(selector)
  }

  /** Publishes one more message. It is refused while its id is pending. */
  async run(selector: Selector): Promise<ScheduleView> {
    const topic = await this.#queueWith(selector)
    if (topic === undefined) return this.named.run(selector)
    await this.records.steer(topic, selector.name, 'run')
    return this.#show(selector)
  }

  /** Returns the time up to which a schedule that takes the name next must not run; 0 if its store sees to that. */
  async delete(selector: Selector, declarer?: Declarer): Promise<number> {
    const topic = await this.#queueWith(selector, declarer)
    if (topic !== undefined) return this.records.remove(topic, selector.name)
    await this.named.delete(selector)
    return 0
  }

  /** The queue whose log has the schedule. Undefined if it is a named one, or missing. */
  async #queueWith(selector: Selector, declarer?: Declarer): Promise<string | undefined> {
    await this.#refresh()
    const topic = (await this.#findForChange(selector.name, declarer))?.topic.name
    if (topic !== undefined && topic !== (selector.topic ?? topic)) throw notFound(selector)
    return topic
  }

  async #findForChange(name: string, declarer?: Declarer): Promise<Found | undefined> {
    const { catalog, migration } = this.#context
    const entry = catalog.get(name)
    if (entry !== undefined && migration.mustMove(entry) && this.records.obstacle === undefined)
      await migration.move(name).finally(() => migration.request())
    return this.#isNamed(name) ? undefined : this.#find(name, declarer)
  }

  async #find(name: string, declarer?: Declarer): Promise<Found | undefined> {
    for (const topic of this.#queuesOf(name, declarer)) {
      const state = await this.records.find(topic.name, name)
      if (state !== undefined) return { ...state, topic }
    }
    return undefined
  }

  /** The topics whose log may have the schedule. */
  #queuesOf(name: string, declarer: Declarer | undefined): Topic[] {
    const isOfDeclarer = (topic: Topic): boolean =>
      topic.name === declarer?.topic &&
      declaredIn(topic).some(({ channel, isInLog }) => isInLog && channel === declarer.channel)
    return this.#context.broker
      .list()
      .filter((topic) => isOfDeclarer(topic) || isDeclaredId(topic, name))
  }

  #isNamed(name: string): boolean {
    return this.#context.catalog.get(name)?.definition !== undefined
  }

  /** The topics come second: a queue is marked before its named schedules are deleted. */
  async #refresh(): Promise<void> {
    const { replication } = this.#context
    await this.named.refresh(() => replication?.coordinator?.catalog.refresh())
  }

  async #show(selector: Selector, declarer?: Declarer): Promise<ScheduleView> {
    const found = await this.#find(selector.name, declarer)
    if (found === undefined) throw notFound(selector)
    return this.#viewOf(found)
  }

  #viewOf({ topic, saved, failure }: Found): ScheduleView {
    const entry = entryOf(topic.name, saved)
    const problem = failure ?? clockProblem(entry, this.#context.broker.clock.wallMs())
    return viewOf(entry, () => this.records.ownerOf(topic), problem)
  }
}
