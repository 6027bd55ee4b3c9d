// The schedules that queues store in their own logs, on one node. See docs/dev/schedules.md.

import {
  type Broker,
  callKeyOf,
  type LogSchedules,
  mayWrite,
  type StoredSchedule,
  storedSequenceOf,
  type Topic,
  type TopicPart,
  whenStored,
} from '@tsq/broker'
import type { ScheduleView, SetScheduleCall } from '@tsq/protocol'

import type { NodeSetCall } from './calls.ts'
import { hasSameTiming, parseDefinition } from '../definition.ts'
import { checkUnambiguous, doubtsOf } from '../doubts.ts'
import { ScheduleError } from '../error.ts'
import { MAX_QUEUE_SCHEDULES } from '../limits.ts'
import { isAhead } from '../plan.ts'
import { wildcardWarning } from '../wildcards.ts'
import { owedAfterChange } from './owed.ts'
import { jobOf, LogRunner } from './runner.ts'
import {
  definitionOf,
  dueTimesOf,
  givenTextOf,
  nextOf,
  NO_RUNS,
  type QueueDefinition,
  type SavedSchedule,
  viewOf,
  wakeMsOf,
  withRun,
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
    return [...this.#runners.values()].flatMap(({ part: { name: topic }, failure }) => {
      if (failure === undefined) return []
      return [{ topic, error: `${failure.message} (schedule ${JSON.stringify(failure.id)})` }]
    })
  }

  /** Why a schedule cannot run now, if so. A log remembers only its latest failure, which stands for all late schedules. */
  failureOf(part: TopicPart, saved: SavedSchedule): string | undefined {
    const failure = this.#runners.get(part.schedules!)?.failure
    if (failure === undefined || failure.id === saved.id) return failure?.message
    const nextMs = nextOf(definitionOf(saved), saved.afterMs) ?? Infinity
    return nextMs <= this.#context.broker.clock.wallMs() ? failure.message : undefined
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
    { id, next = Infinity, last = 0, skipped = 0, definition: given, declared }: NodeSetCall,
    definition: QueueDefinition,
    before: StoredSchedule | undefined,
    token: string | undefined,
  ): { result: 'added' | 'replaced' | 'unchanged'; warnings: string[] } {
    const nowMs = Math.floor(this.#context.broker.clock.wallMs())
    const text = JSON.stringify(definition)
    const warnings = doubtsOf(definition).map((doubt) => doubt.text)
    if (declared === undefined && (given.id ?? id) !== id) warnings.push(OTHER_ID)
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
    const state = declared && { isPaused: former?.isPaused, tally: former?.tally ?? NO_RUNS }
    const whole = { ...definition, owed, ...state }
    const dueMs = dueTimesOf(whole)(afterMs)
    const wakeMs = wakeMsOf(definition, dueMs, nowMs)
    const stored = {
      id,
      definition: (owed ?? state) === undefined ? text : JSON.stringify(whole),
      afterMs,
      lastMs,
      wakeMs,
      skipped: before?.skipped ?? skipped,
    }
    const result = part.openSchedules().set(stored, dueMs, callKeyOf(token))
    return { result, warnings: [...warnings, ...wildcardWarning(definition.cron)] }
  }

  /** Adds a schedule that has run elsewhere. The caller must confirm that. @throws {PublishFailure} */
  insert(part: TopicPart, saved: SavedSchedule, token: string | undefined): void {
    part.openSchedules().set(...this.#timed(saved, definitionOf(saved)), callKeyOf(token))
  }

  /** Due times during a pause never run. The caller must confirm the change. @throws {PublishFailure} */
  setPaused({ schedules }: TopicPart, stored: StoredSchedule, isPaused: boolean): void {
    const before = definitionOf(stored)
    if ((before.isPaused ?? false) === isPaused) return
    const nowMs = Math.floor(this.#context.broker.clock.wallMs())
    // Progress in the future is forgotten, unless a small skew explains it.
    const afterMs = Math.max(isAhead(stored, nowMs) ? 0 : stored.afterMs, nowMs)
    const definition = { ...before, owed: undefined, isPaused: isPaused || undefined }
    schedules!.update(...this.#timed({ ...stored, afterMs }, definition))
  }

  /**
   * Adds a job that is due now, as a client would. The schedule's due times stay as they are.
   *
   * @throws {ScheduleError} while the job's id is pending, {PublishFailure}
   */
  async runNow(
    topic: Topic,
    part: TopicPart,
    stored: StoredSchedule,
    token: string,
  ): Promise<void> {
    const { id } = stored
    const definition = definitionOf(stored)
    const dueMs = Math.floor(this.#context.broker.clock.wallMs())
    const job = jobOf(definition, dueMs, {
      '##once': token,
      ...(definition.id === undefined && { '##id': `${id}@${token}` }),
    })
    const publisher = topic.openPublisher()
    const next = publisher.endSequence
    const from = publisher.intake.publishWithHeaders(job, 0, job.length, 0)
    const sequence = storedSequenceOf(publisher, next)
    await whenStored(publisher.intake, Math.min(from, next), publisher.endSequence)
    if (sequence === undefined || publisher.receiptOf(sequence) === undefined) {
      const message = `schedule ${id} was not run: its message with the id ${JSON.stringify(definition.id)} is still pending`
      throw new ScheduleError('SCHEDULE_CONFLICT', message)
    }
    await this.whenIdle(topic)
    try {
      const current = mayWrite(part) ? part.schedules?.find(id) : undefined
      if (current === undefined) return
      const counted = withRun(definitionOf(current), dueMs)
      part.schedules!.update(...this.#timed({ ...current, lastMs: dueMs }, counted))
    } catch {
      // The job is stored, and only the schedule's count lacks it.
    }
  }

  /** The record of a schedule, and when to look at it next. The runner reports a zone that this node does not know. */
  #timed(saved: SavedSchedule, definition: QueueDefinition): [StoredSchedule, dueMs: number] {
    const nowMs = Math.floor(this.#context.broker.clock.wallMs())
    const dueMs = definition.isPaused ? Infinity : (nextOf(definition, saved.afterMs) ?? nowMs)
    const wakeMs = wakeMsOf(definition, dueMs, nowMs)
    return [{ ...saved, definition: JSON.stringify(definition), wakeMs }, dueMs]
  }

  view(stored: StoredSchedule): ScheduleView {
    return viewOf(stored)
  }
}
