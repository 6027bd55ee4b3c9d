// The schedules that queues store in their own logs, on one node. See docs/dev/schedules.md.

import {
  type Broker,
  callKeyOf,
  type LogSchedules,
  type StoredSchedule,
  type Topic,
  type TopicPart,
} from '@tsq/broker'
import type { ScheduleView, SetScheduleCall } from '@tsq/protocol'

import { hasSameTiming, parseDefinition } from '../definition.ts'
import { checkUnambiguous, doubtsOf } from '../doubts.ts'
import { ScheduleError } from '../error.ts'
import { ADOPTED_SCHEDULES, MAX_QUEUE_SCHEDULES } from '../limits.ts'
import { isAhead } from '../plan.ts'
import { wildcardWarning } from '../wildcards.ts'
import { owedAfterChange } from './owed.ts'
import { LogRunner } from './runner.ts'
import {
  definitionOf,
  dueTimesOf,
  givenTextOf,
  type QueueDefinition,
  viewOf,
  wakeMsOf,
} from './stored.ts'

/** Room for the headers that a run adds to a job. */
const RUN_HEADER_BYTES = 128
const OTHER_ID =
  "its jobs get the schedule's own id, and not the value of the option id; make the two equal"

export interface QueueSchedulesContext {
  readonly broker: Broker
  readonly maxMsgSize: number
  readonly maxSleepMs: number
}

export interface FailingQueue {
  readonly topic: string
  readonly error: string
}

export class QueueSchedules {
  readonly #context: QueueSchedulesContext
  readonly #runners = new Map<LogSchedules, LogRunner>()
  #isStopped = false

  /** Begins to run the schedules of every log that the broker has or gets. */
  constructor(context: QueueSchedulesContext) {
    const { broker } = context
    this.#context = context
    broker.onSchedules = (topic) => this.#watch(topic)
    for (const topic of broker.list()) this.#watch(topic)
  }

  #watch({ parts }: Topic): void {
    const { broker, maxSleepMs } = this.#context
    for (const part of parts) {
      const { schedules } = part
      if (schedules === undefined || this.#runners.has(schedules) || this.#isStopped) continue
      const runner = new LogRunner(part, {
        clock: broker.clock,
        maxSleepMs,
        topic: () => {
          const topic = broker.find(part.name)
          return topic?.parts.includes(part) === true ? topic : undefined
        },
        onEnd: () => this.#runners.delete(schedules),
      })
      this.#runners.set(schedules, runner)
    }
  }

  stop(): void {
    this.#isStopped = true
    for (const runner of this.#runners.values()) runner.stop()
  }

  /** The queues with a schedule that cannot run now. */
  get failing(): FailingQueue[] {
    return [...this.#runners].flatMap(([{ count }, { part, failure }]) => {
      const topic = part.name
      if (part.kind === 'adopted') return count > 0 ? [{ topic, error: ADOPTED_SCHEDULES }] : []
      if (failure === undefined) return []
      return [{ topic, error: `${failure.message} (schedule ${JSON.stringify(failure.id)})` }]
    })
  }

  /** Set while a change of the topic's schedules must wait for runs in progress. */
  whenIdle({ parts }: Topic): Promise<void> | undefined {
    for (const { schedules } of parts) {
      const forwarding = schedules && this.#runners.get(schedules)?.forwarding
      if (forwarding !== undefined) return forwarding
    }
    return undefined
  }

  /**
   * A job's id is that of its schedule, since schedules that shared one would skip each other's runs.
   *
   * @throws {ScheduleError}
   */
  parse({ topic, id, definition: given }: SetScheduleCall): QueueDefinition {
    const { broker, maxMsgSize } = this.#context
    if ('topic' in given || typeof given.body !== 'string') {
      const message = 'the definition must have a string as its body, and no topic'
      throw new ScheduleError('INVALID_SCHEDULE', message)
    }
    const maxBytes = maxMsgSize - RUN_HEADER_BYTES
    const nowMs = broker.clock.wallMs()
    let parsed = parseDefinition({ ...given, topic }, maxBytes, nowMs)
    if ((parsed.id ?? id) !== id) parsed = parseDefinition({ ...given, topic, id }, maxBytes, nowMs)
    const { topic: _, ...definition } = parsed
    return definition
  }

  /**
   * Adds or replaces a schedule. The caller must confirm that, also if nothing has changed.
   *
   * @param before what the log has under the id.
   * @throws {ScheduleError}, {PublishFailure}
   */
  set(
    part: TopicPart,
    { id, next = Infinity, last = 0, skipped = 0, definition: given }: SetScheduleCall,
    definition: QueueDefinition,
    before: StoredSchedule | undefined,
    token: string | undefined,
  ): { result: 'added' | 'replaced' | 'unchanged'; warnings: string[] } {
    const nowMs = Math.floor(this.#context.broker.clock.wallMs())
    const text = JSON.stringify(definition)
    const warnings = doubtsOf(definition).map((doubt) => doubt.text)
    if ((given.id ?? id) !== id) warnings.push(OTHER_ID)
    // Progress in the future comes from a wrong clock, and would silence the schedule until then.
    const doneMs = before === undefined || isAhead(before, nowMs) ? undefined : before.afterMs
    const former = before && (before.definition === text ? definition : definitionOf(before))
    if (doneMs !== undefined && (former === definition || givenTextOf(former!) === text))
      return { result: 'unchanged', warnings }
    checkUnambiguous(definition, former)
    if (before === undefined && (part.schedules?.count ?? 0) >= MAX_QUEUE_SCHEDULES) {
      const message = `topic ${part.name} has ${MAX_QUEUE_SCHEDULES} schedules already`
      throw new ScheduleError('TOO_MANY_SCHEDULES', message)
    }
    const continues =
      doneMs !== undefined && former!.owed === undefined && hasSameTiming(former!, definition)
    const owed =
      doneMs === undefined || continues
        ? undefined
        : owedAfterChange(former!, definition, doneMs, nowMs)
    // A schedule that has moved here still owes the runs that were due at its former place.
    const startMs = before === undefined ? Math.min(next - 1, nowMs) : nowMs
    const afterMs = continues || owed !== undefined ? doneMs! : Math.max(doneMs ?? 0, startMs)
    const lastMs = before?.lastMs ?? Math.min(last, nowMs)
    const dueMs = dueTimesOf({ ...definition, owed })(afterMs)
    const wakeMs = wakeMsOf(definition, dueMs, nowMs)
    const stored = {
      id,
      definition: owed === undefined ? text : JSON.stringify({ ...definition, owed }),
      afterMs,
      lastMs,
      wakeMs,
      skipped: before?.skipped ?? skipped,
    }
    const result = part.openSchedules().set(stored, dueMs, callKeyOf(token))
    return { result, warnings: [...warnings, ...wildcardWarning(definition.cron)] }
  }

  view(stored: StoredSchedule): ScheduleView {
    return viewOf(stored)
  }
}
