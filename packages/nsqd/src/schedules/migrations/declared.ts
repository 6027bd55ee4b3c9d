// Moves a queue's declared schedules from the named schedules, where 0.9.0 and earlier releases store them,
// into the queue's log. Any node can repeat each step:
//
// 1. Mark the channel. Declarations then use the log, and an earlier release changes none of its schedules.
// 2. Freeze each entry between two runs, by compare-and-set. It is then paused for every release.
// 3. Store the record with the frozen progress, unless the log has one.
// 4. Delete the entry.
//
// See docs/dev/schedules.md#moving-into-the-log.

import { DECLARED, decodeDeclared, encodeDeclared, type Topic } from '@tsq/broker'
import {
  type Catalog,
  changed,
  Deadline,
  retryForever,
  type ScheduleEntry,
  SCHEDULES,
} from '@tsq/cluster/catalog'
import type { ChannelName, TopicName } from '@tsq/protocol'

import { withSchedulesInLog } from '../declared/values.ts'
import { declaredIn, isDeclaredId } from '../declared/names.ts'
import type { DeclaredRecords, RecordsContext } from '../declared/records.ts'
import { STORE_WAIT_MS } from '../limits.ts'
import type { QueueDefinition, SavedSchedule } from '../queue/stored.ts'

export class DeclaredScheduleMigration {
  readonly #context: RecordsContext
  readonly #catalog: Catalog<ScheduleEntry>
  readonly #records: DeclaredRecords
  #working: Promise<void> | undefined

  constructor(context: RecordsContext, catalog: Catalog<ScheduleEntry>, records: DeclaredRecords) {
    this.#context = context
    this.#catalog = catalog
    this.#records = records
  }

  /** Whether a named schedule belongs in its queue's log. It must not run then, since the log may have it already. */
  mustMove({ name, definition, isConfigured, moving }: ScheduleEntry): boolean {
    const topic = definition && this.#context.broker.find(definition.topic)
    if (topic === undefined || isConfigured) return false
    if (moving !== undefined) return true
    return isDeclaredId(topic, name) && this.#records.obstacle === undefined
  }

  /** Begins to move the schedules of the queues whose log this node writes, and repeats what fails. */
  request(): void {
    const { broker, signal } = this.#context
    if (this.#working !== undefined || signal.aborted) return
    const onFailure = ({ message }: Error): void =>
      broker.logger.warn(`cannot move a declared schedule into its queue's log yet - ${message}`, {
        about: 'schedule',
      })
    this.#working = retryForever(broker.clock, signal, () => this.#moveAll(), onFailure)
      // It rejects only when nsqd stops.
      .catch(() => undefined)
      .finally(() => (this.#working = undefined))
  }

  /** Resolves once nothing is being moved. The context's signal must be aborted. */
  async stopped(): Promise<void> {
    await this.#working
  }

  /** One queue's failure does not hold up the others. */
  async #moveAll(): Promise<void> {
    const { broker, signal } = this.#context
    const records = this.#records
    let failure: unknown
    const failed = (error: unknown): void => void (failure ??= error)
    for (const topic of broker.list()) {
      for (const { channel, names, isInLog } of declaredIn(topic)) {
        if (isInLog || names.size === 0 || signal.aborted) continue
        if (records.takes(topic, channel) && records.isOwner(topic))
          await this.#mark(topic, channel).catch(failed)
      }
    }
    for (const entry of this.#catalog.entries) {
      if (signal.aborted || !this.mustMove(entry)) continue
      if (records.isOwner(broker.find(entry.definition!.topic)!))
        await this.move(entry.name).catch(failed)
    }
    if (failure !== undefined) throw failure
  }

  async #mark(topic: Topic, channel: ChannelName): Promise<void> {
    const { broker, replication } = this.#context
    // It may have been deleted while another was marked.
    if (broker.find(topic.name) !== topic || !topic.channels.has(channel)) return
    const declared = withSchedulesInLog(decodeDeclared(topic.settings.declaredFor(channel)))
    const values = { [DECLARED]: encodeDeclared(declared) }
    if (replication === undefined) {
      topic.changeSettings(values, channel)
      const { settingsError } = topic.own.saver
      if (settingsError !== undefined) throw settingsError
    } else {
      const { catalog, operations } = replication.coordinator!
      const ifVersion = catalog.get(topic.name)?.version ?? 0
      await operations.change(topic.name, { kind: 'set', channel, values }, { ifVersion })
    }
  }

  /** Steps 2 to 4, for a schedule that {@link mustMove}. @throws if a step has failed. */
  async move(name: string): Promise<void> {
    const { clock, logger } = this.#context.broker
    const deadline = new Deadline(clock, STORE_WAIT_MS, this.#context.signal)
    await deadline.retry(() => this.#freeze(name))
    const frozen = this.#catalog.get(name)!
    if (frozen.moving === undefined) return
    const { topic } = frozen.definition!
    // The token keeps a delayed attempt from bringing back a schedule that was deleted since.
    await this.#records.insert(topic, recordOf(frozen), `moved ${frozen.version}`)
    await this.#catalog.update(name as TopicName, (entry) => {
      const { version, afterMs } = entry
      if (entry.moving === undefined) return false
      Object.assign(entry, SCHEDULES.empty(name as TopicName), { version, afterMs })
      return changed(entry, clock.wallMs())
    })
    logger.info(`SCHEDULE(${name}): moved into the log of queue ${topic}`)
  }

  #freeze(name: string): Promise<void> {
    return this.#catalog.update(name as TopicName, (entry) => {
      if (entry.moving !== undefined || !this.mustMove(entry)) return false
      // Only the writer of the run's log can tell whether it has stored the message.
      if (entry.run !== undefined || entry.requests.length > 0)
        throw new Error(`schedule ${name} has a run in progress`)
      entry.moving = { isPaused: entry.isPaused }
      entry.isPaused = true
      return changed(entry, this.#context.broker.clock.wallMs())
    })
  }
}

function recordOf(entry: ScheduleEntry): SavedSchedule {
  const { name: id, afterMs, lastDueMs: lastMs = 0, skipCount: outages, overlaps } = entry
  const { topic: _, ...given } = entry.definition!
  const definition: QueueDefinition = {
    ...given,
    isPaused: entry.moving!.isPaused || undefined,
    tally: { runs: entry.runCount, lastMs, outages, missed: entry.skipped, overlaps },
  }
  const skipped = outages + (overlaps?.[0] ?? 0)
  return { id, definition: JSON.stringify(definition), afterMs, lastMs, skipped }
}
