// A message as a handler or a listener sees it.

import { setImmediate } from 'node:timers/promises'

import type { Message } from '@tsq/client'
import { CHILDREN_HEADER, PARENT_HEADER, sizeProblem } from '@tsq/protocol'
import { guard, type Signature, checkCall } from '@tsq/protocol/calls'

import { JOB_API, JOB_CALLS } from './arguments/api.ts'
import { holdMsOf, retryAfterMsOf } from './arguments/delay.ts'
import { warnOfUnnamedSchedule } from './arguments/likely-mistakes.ts'
import { ChildIsPending, readChildren } from './children.ts'
import type { QueueConnector } from './connector.ts'
import { refuse } from './options.ts'
import { reportText } from './reports.ts'
import type { Delay, EndedChild, Job } from './types.ts'

/**
 * A job that holds its queue comes due this long before the hold ends, so that it is waiting by
 * then. Its delay counts from the arrival of its requeue, so an equal one would end after the hold.
 */
const HOLD_LEAD_MS = 1_000
/** The shortest delay of a requeue, because nsqd reads a delay of 0 as the queue's `retry`. */
const MIN_DELAY_MS = 1
const RESOLVED = Promise.resolve()
/** How long a loop that awaits only `updateProgress` may keep the event loop from renewals and cancellations. */
const TIME_SLICE_MS = 20
const INSPECT = Symbol.for('nodejs.util.inspect.custom')

let yieldedAtMs = 0

/** What a job needs of its worker. */
export interface JobHost {
  readonly connector: QueueConnector
  /** Whether the queue has a schedule whose jobs get no name. */
  readonly hasUnnamedSchedule: boolean
  /** Takes no jobs until nsqd holds the queue back for this long. Never rejects. */
  hold(delayMs: number): Promise<void>
  onError(error: Error): void
}

/** The methods are bound, so a handler may destructure the job. */
export class MessageJob<Data> implements Job<Data> {
  static {
    guard<MessageJob<unknown>, unknown>(this.prototype, JOB_API)
  }

  readonly #message: Message<Data>
  readonly #host: JobHost
  #hasLostProgress = false

  constructor(message: Message<Data>, host: JobHost) {
    this.#host = host
    this.#message = message
  }

  get message(): Message<Data> {
    // A handler with a backoff of its own requeues the message, and then throws.
    this.#message.owningJob ??= this
    return this.#message
  }

  /** The publisher's id, or else nsqd's: a job from a schedule or another client may have none. */
  get id(): string {
    return this.#message.publishId ?? this.#message.id
  }

  get name(): string | undefined {
    const name = this.#readName()
    if (name === undefined && this.#host.hasUnnamedSchedule) warnOfUnnamedSchedule()
    return name
  }

  #readName(): string | undefined {
    const { name } = this.#message.headers
    return typeof name === 'string' ? name : undefined
  }

  get data(): Data {
    return this.#message.data
  }

  get attempts(): number {
    return this.#message.attempts
  }

  get isLastAttempt(): boolean {
    if (this.#message.deadLetterReason !== undefined) return true
    if (this.#message.isPostponed === true) return false
    return this.#message.isLastOf(this.#host.connector.attemptLimit.value)
  }

  get key(): string | undefined {
    return this.#message.key
  }

  get parent(): string | undefined {
    const parent = this.#message.headers[PARENT_HEADER]
    return typeof parent === 'string' ? parent : undefined
  }

  get signal(): AbortSignal {
    return this.#message.signal
  }

  /** The fields are getters, which a logger would otherwise leave out. */
  toJSON(): Pick<Job, 'id' | 'name' | 'key' | 'attempts' | 'data'> {
    const { id, key, attempts } = this
    const name = this.#readName()
    try {
      return { id, name, key, attempts, data: this.data }
    } catch {
      // Another client may publish a body that is not JSON, and such a job is likely to be logged.
      return { id, name, key, attempts, data: this.#message.text() }
    }
  }

  [INSPECT](): object {
    return this.toJSON()
  }

  get deadLetter(): (reason?: unknown) => void {
    return checking(JOB_CALLS.deadLetter, (reason) => this.#message.deadLetter(reason))
  }

  get postpone(): (delay: Delay) => void {
    return checking(JOB_CALLS.postpone, (delay) => {
      const delayMs = retryAfterMsOf(delay, this.#host.connector.nowMs)
      this.#message.requeue(Math.max(delayMs, MIN_DELAY_MS), { counts: false })
    })
  }

  get holdQueue(): (delay: Delay) => Promise<void> {
    return checking(JOB_CALLS.holdQueue, (delay) => {
      const delayMs = Math.max(holdMsOf(delay, this.#host.connector.nowMs), MIN_DELAY_MS)
      // First, or the slot that the requeue frees would get another job.
      const held = this.#host.hold(delayMs)
      const leadMs = Math.min(HOLD_LEAD_MS, Math.floor(delayMs / 2))
      this.#message.requeue(delayMs - leadMs, { counts: false })
      return held
    })
  }

  get children(): Job['children'] {
    const read = checking(JOB_CALLS.children, async (): Promise<EndedChild[]> => {
      const message = this.#message
      if (!(CHILDREN_HEADER in message.headers)) return []
      try {
        return await readChildren(this.#host.connector, message.id)
      } catch (error) {
        if (error instanceof ChildIsPending && !message.hasResponded)
          message.requeue(error.waitMs, { counts: false })
        throw error
      }
    })
    // A wrong argument rejects, as in every other call that is awaited.
    return (async (...given: []) => await read(...given)) as Job['children']
  }

  get markCompleted(): () => void {
    return checking(JOB_CALLS.markCompleted, () => void (this.#message.hasCompleted = true))
  }

  get updateProgress(): (progress: unknown) => Promise<void> {
    return checking(JOB_CALLS.updateProgress, (progress) => {
      const json = reportText('progress', progress)
      const problem = sizeProblem('progress', json)
      const { heldLease, hasResponded } = this.#message
      if (heldLease === undefined && !hasResponded)
        refuse('job.updateProgress needs leases; omit leases: false')
      if (problem === undefined && !hasResponded) heldLease!.reportProgress(json)
      // A progress that has grown, as a list of errors does, must not fail its job.
      if (problem !== undefined && !this.#hasLostProgress) {
        this.#hasLostProgress = true
        this.#host.onError(new Error(`job ${this.id} keeps its earlier progress: ${problem}`))
      }
      return performance.now() - yieldedAtMs < TIME_SLICE_MS ? RESOLVED : yieldToEventLoop()
    })
  }
}

async function yieldToEventLoop(): Promise<void> {
  await setImmediate()
  yieldedAtMs = performance.now()
}

/** Makes a function of one argument refuse further ones. */
function checking<Argument, Result>(
  signature: Signature,
  call: (argument: Argument) => Result,
): (...given: [argument?: Argument]) => Result {
  return (...given) => {
    checkCall(signature, given, JOB_API.invalid)
    return call(given[0] as Argument)
  }
}
