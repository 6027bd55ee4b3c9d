// Runs the schedules of one log. See docs/dev/schedules.md#a-run.

import {
  type Clock,
  type LogSchedules,
  mayWrite,
  type Publisher,
  RUN_HEADER,
  type StoredSchedule,
  type Topic,
  type TopicPart,
  whenStored,
} from '@tsq/broker'
import { withHeaders } from '@tsq/protocol'

import { bodyOf } from '../definition.ts'
import { headersOf } from '../headers.ts'
import { planDue } from '../plan.ts'
import {
  definitionOf,
  dueTimesOf,
  type QueueDefinition,
  wakeMsOf,
  withRun,
  withTally,
} from './stored.ts'

/** The limits of one batch of runs, after which other clients get their turn. */
const BATCH = { runs: 512, bytes: 1024 * 1024, ms: 4 }
/** While a schedule is due, a node checks this often whether it may write the log. */
const WRITER_CHECK_MS = 250
/** The pause after a batch in which every run has failed. */
const PAUSE_MS = 500
/** When a run that has failed is tried again. The others go first. */
const RETRY_MS = 1_000
/** A run that has not failed again for this long is no longer due. */
const FAILURE_MS = 60_000

/** A due time, with the schedule as it is afterwards. */
interface Run {
  readonly after: StoredSchedule
  readonly definition: QueueDefinition
  readonly nextMs: number
}

/** A job on its way to the partition of its key or id. */
interface Forwarded extends Run {
  /** Its number in the publisher. */
  readonly from: number
}

interface Failure {
  readonly id: string
  readonly message: string
  readonly atMs: number
}

export interface RunnerContext {
  readonly clock: Clock
  /** How soon a jump of the wall clock is noticed. Timers do not follow it. */
  readonly maxSleepMs: number
  /** The topic that serves the log; undefined while none does. */
  topic(): Topic | undefined
  onEnd(): void
}

export class LogRunner {
  readonly part: TopicPart
  /** Set while jobs are on their way to other partitions. A change of a schedule must wait for that. */
  forwarding: Promise<void> | undefined
  readonly #log: LogSchedules
  readonly #context: RunnerContext
  #failure: Failure | undefined
  #cancel: (() => void) | undefined
  /** The due time for which the timer is set; -Infinity while a batch runs or is about to. */
  #armedMs = Infinity
  #isStopped = false

  constructor(part: TopicPart, context: RunnerContext) {
    this.part = part
    this.#log = part.schedules!
    this.#context = context
    this.#log.onChange = () => this.#changed()
    this.#sleep(0)
  }

  /** The latest run that has failed, until its schedule has run, has changed or is removed. */
  get failure(): Failure | undefined {
    const { id = '', atMs = -Infinity } = this.#failure ?? {}
    const isRecent = this.#context.clock.now() - atMs < FAILURE_MS
    return isRecent && this.#log.has(id) ? this.#failure : undefined
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel?.()
  }

  #changed(): void {
    if (this.part.isExiting || this.part.schedules !== this.#log) {
      this.stop()
      this.#context.onEnd()
    } else if ((this.#log.earliest?.dueMs ?? Infinity) < this.#armedMs) {
      this.#sleep(0)
    }
  }

  #sleep(minMs: number): void {
    const { clock, maxSleepMs } = this.#context
    this.#cancel?.()
    this.#armedMs = this.#log.earliest?.dueMs ?? Infinity
    if (this.#armedMs === Infinity || this.#isStopped) return
    const ms = Math.max(Math.min(this.#armedMs - clock.wallMs(), maxSleepMs), minMs)
    this.#cancel = clock.after(ms, () => this.#wake())
  }

  #wake(): void {
    if (this.#isStopped) return
    const { clock } = this.#context
    if ((this.#log.earliest?.dueMs ?? Infinity) > clock.wallMs()) return this.#sleep(1)
    const topic = this.#context.topic()
    if (topic === undefined || !mayWrite(this.part)) return this.#sleep(WRITER_CHECK_MS)
    this.#armedMs = -Infinity
    const goOn = (hasAdvanced: boolean): void => {
      this.forwarding = undefined
      if (hasAdvanced) clock.soon(() => this.#wake())
      else this.#sleep(PAUSE_MS)
    }
    const outcome = this.#runBatch(topic)
    if (typeof outcome === 'boolean') goOn(outcome)
    else this.forwarding = outcome.then(goOn)
  }

  /** Returns whether any schedule has advanced. Never throws or rejects. */
  #runBatch(topic: Topic): boolean | Promise<boolean> {
    const { clock } = this.#context
    const log = this.#log
    const [nowMs, endMs] = [Math.floor(clock.wallMs()), clock.now() + BATCH.ms]
    const forwarded: Forwarded[] = []
    let publisher: Publisher | undefined
    let hasAdvanced = false
    for (let count = 0, bytes = 0; count < BATCH.runs && bytes < BATCH.bytes; count++) {
      const { id = '', dueMs = Infinity } = log.earliest ?? {}
      if (dueMs > nowMs || (count > 0 && clock.now() >= endMs)) break
      try {
        // This also refuses a topic whose partitions are out of reach.
        publisher ??= topic.openPublisher()
        const run = this.#plan(id, nowMs)
        bytes += run?.definition.body.length ?? 0
        if (run !== undefined && hasPartition(topic, run.definition)) {
          forwarded.push(forward(publisher, run))
          log.wakeAt(id, Infinity)
          continue
        }
        if (run !== undefined) this.#runHere(run)
        hasAdvanced = true
        if (this.#failure?.id === id) this.#failure = undefined
      } catch (error) {
        this.#failed(id, error as Error)
      }
    }
    this.#save()
    if (forwarded.length === 0) return hasAdvanced && this.#commit()
    return this.#awaitForwarded(publisher!, forwarded).then((hasRun) => hasRun || hasAdvanced)
  }

  #runHere(run: Run): void {
    const { definition, after, nextMs } = run
    const jobWith = (proof: string): Buffer =>
      jobOf(definition, after.afterMs, { [RUN_HEADER]: proof })
    if (!this.#log.run(afterJob(run), nextMs, jobWith)) this.#log.advance(afterOverlap(run), nextMs)
  }

  /** Returns false if the write has failed. Its runs are then due again. */
  #commit(): boolean {
    const { part } = this
    if (!part.intake.isDirty) return true
    const last = part.endSequence - 1
    part.commit()
    if (part.log.exists(last)) return true
    const message = part.log.failureOf(last, last + 1)?.message ?? 'the write has failed'
    this.#report(this.#log.earliest?.id ?? '', message)
    return false
  }

  /** Passes the due times that make no job. Returns the run that is due, if there is one. */
  #plan(id: string, nowMs: number): Run | undefined {
    const log = this.#log
    const stored = log.find(id)
    if (stored === undefined) return undefined
    const before = definitionOf(stored)
    const timetable = dueTimesOf(before)
    const firstMs = timetable(stored.afterMs)
    if (firstMs > nowMs) {
      log.wakeAt(id, firstMs)
      return undefined
    }
    const { dueMs, skipped } = planDue(before, firstMs, 0, nowMs, timetable)
    const afterMs = dueMs ?? skipped![1]
    const nextMs = timetable(afterMs)
    const wakeMs = wakeMsOf(before, nextMs, nowMs)
    const isPaid = afterMs >= (before.owed?.untilMs ?? Infinity)
    let definition = isPaid ? { ...before, owed: undefined } : before
    if (skipped !== undefined)
      definition = withTally(definition, ({ outages }) => ({
        outages: outages + 1,
        missed: skipped,
      }))
    const text = definition === before ? stored.definition : JSON.stringify(definition)
    const skips = stored.skipped + (skipped === undefined ? 0 : 1)
    const after = { ...stored, definition: text, afterMs, wakeMs, skipped: skips }
    if (dueMs !== undefined) return { after, definition, nextMs }
    log.advance(after, nextMs)
    return undefined
  }

  async #awaitForwarded(publisher: Publisher, forwarded: readonly Forwarded[]): Promise<boolean> {
    let hasRun = false
    for (const run of forwarded) {
      const { after, definition, nextMs, from } = run
      try {
        await whenStored(publisher.intake, from, from + 1)
        // A duplicate of an id that nsqd has made up is this run's own job, from before a failover.
        const isSkipped = definition.id !== undefined && publisher.receiptOf(from) === undefined
        this.#log.advance(isSkipped ? afterOverlap(run) : afterJob(run), nextMs)
        hasRun = true
        if (this.#failure?.id === after.id) this.#failure = undefined
      } catch (error) {
        this.#failed(after.id, error as Error)
      }
    }
    this.#save()
    return hasRun
  }

  #save(): void {
    try {
      if (mayWrite(this.part)) this.#log.saveProgress()
    } catch {
      // The progress is in effect. The log saves it once it takes records again.
    }
  }

  #failed(id: string, { message }: Error): void {
    this.#log.wakeAt(id, this.#context.clock.wallMs() + RETRY_MS)
    this.#report(id, message)
  }

  #report(id: string, message: string): void {
    if (this.failure === undefined && !this.#isStopped) {
      const text = `schedule ${JSON.stringify(id)} cannot add its job yet - ${message}`
      this.part.logger.warn(text, { about: 'schedule' })
    }
    this.#failure = { id, message, atMs: this.#context.clock.now() }
  }
}

/** Whether the job belongs to the partition of its key or id, and not to that of its schedule. */
function hasPartition({ router, settings }: Topic, { id }: QueueDefinition): boolean {
  return router !== undefined && (id !== undefined || settings.forChannel().orderBy !== 'off')
}

/** The token lets the job's partition recognize a run that the schedule's next leader repeats. */
function forward(publisher: Publisher, run: Run): Forwarded {
  const { id, afterMs } = run.after
  const job = jobOf(run.definition, afterMs, {
    '##once': String(afterMs),
    ...(run.definition.id === undefined && { '##id': `${id}@${new Date(afterMs).toISOString()}` }),
  })
  const from = publisher.intake.publishWithHeaders(job, 0, job.length, 0)
  return { ...run, from }
}

export function jobOf(
  definition: QueueDefinition,
  dueMs: number,
  headers: Readonly<Record<string, string>>,
): Buffer {
  return withHeaders(headersOf(definition, headers)!, bodyOf(definition, dueMs))
}

function afterJob(run: Run): StoredSchedule {
  const lastMs = run.after.afterMs
  return { ...run.after, lastMs, definition: textOf(withRun(run.definition, lastMs), run) }
}

/** For a due time whose id is pending. */
function afterOverlap(run: Run): StoredSchedule {
  const { afterMs, skipped } = run.after
  const counted = withTally(run.definition, ({ overlaps }) => ({
    overlaps: [(overlaps?.[0] ?? 0) + 1, afterMs],
  }))
  return { ...run.after, skipped: skipped + 1, definition: textOf(counted, run) }
}

function textOf(definition: QueueDefinition, run: Run): string {
  return definition === run.definition ? run.after.definition : JSON.stringify(definition)
}
