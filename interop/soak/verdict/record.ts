// What the applications and the operator saw during a run. Times are those of `performance.now()`.

import type { Interval } from '../../partitions/limping/verdict/pauses.ts'

/** How often a failing job runs before it becomes a dead letter. */
export const ATTEMPTS = 3
export const RETRY_MS = 1_000

/** One call of a handler. */
export interface Run {
  readonly worker: string
  /** As the worker was told. */
  readonly attempt: number
  readonly startMs: number
  /** Infinity while it lasts. */
  endMs: number
  /** `lost` means that its lease or its worker has ended first. */
  outcome?: 'done' | 'failed' | 'lost'
}

/** A `flaky` job fails once. A `doomed` one fails until an operator returns the dead letters. */
export type Kind = 'short' | 'long' | 'delayed' | 'flaky' | 'doomed'

export interface Job {
  readonly id: string
  readonly key: string
  readonly kind: Kind
  /** It must not start earlier. */
  readonly dueMs: number
  /** Infinity if its transaction was rolled back. Without one, the first attempt to add it. */
  committedMs: number
  isCancelled: boolean
  /** In the order of their starts. */
  readonly runs: Run[]
}

/** From the beginning of a fault until the cluster has recovered from it. */
export interface Fault extends Interval {
  /** The workers whose runs it may repeat; by default all. */
  readonly workers?: readonly string[] | undefined
  /** Whether runs that had begun well before it must survive it. */
  readonly keepsLeases?: boolean | undefined
  /** A full disk may cost the records of the jobs that have ended so far. */
  readonly fillsDisk?: boolean | undefined
}

/** From a stop of all machines until those that return are ready. */
export interface Outage extends Interval {
  readonly leavesOneDown?: boolean
}

export interface JobRecord {
  /** Those of one key are in the order of their commits. */
  readonly jobs: readonly Job[]
  readonly faults: readonly Fault[]
  /** When an operator began to return the dead letters. */
  readonly returnsMs: readonly number[]
}

/** One call of a library. A job is found or cancelled only once it is acknowledged or rolled back. */
export interface Answer extends Interval {
  readonly library: string
  readonly call: 'add' | 'find' | 'cancel'
  readonly id: string
  /**
   * A state or result of `Queue`, or one of these:
   *
   * - `completed`: finished, and known to have succeeded
   * - `not_waiting`: `cancel` has returned false in Python or Go
   * - `in_doubt`: `cancel` has said that it cannot tell its outcome
   * - `error`: any other failure
   */
  readonly result: string
}

export interface AnswerRecord extends Pick<JobRecord, 'jobs' | 'faults'> {
  readonly answers: readonly Answer[]
}

/** The topics of the HTTP clients. The second is replicated when the cluster grows. */
export const LOCAL_TOPIC = 'clicks'
export const PARTITIONED_TOPIC = 'receipts'

export interface MachineInterval extends Interval {
  /** The machine's number. */
  readonly machine: number
}

/** The request to `/receive` that has got a message. */
export interface HttpDelivery extends MachineInterval {
  /** The message's index in the response. */
  readonly position: number
  /** The request to `/finish`, if its outcome was `ok`. */
  finish?: Interval
}

export interface HttpMessage {
  readonly id: string
  readonly topic: string
  /** The machine that has got its publish, and any cancellation. */
  readonly machine: number
  readonly sentMs: number
  readonly delayMs: number
  acknowledgedMs?: number
  /** Whether a cancellation was sent, unless nsqd has said that it came too late. */
  mayBeCancelled?: boolean
  /** The request to cancel it, if nsqd has confirmed that. */
  cancellation?: Interval
  /** In the order of their arrival. */
  readonly deliveries: HttpDelivery[]
}

export interface FailedRequest extends MachineInterval {
  readonly topic: string
  readonly text: string
}

export interface HttpRecord extends Pick<JobRecord, 'faults'> {
  /** Those of one topic and machine are in the order of their publishes. */
  readonly messages: readonly HttpMessage[]
  readonly failures: readonly FailedRequest[]
  /** From a stop or fault of a machine's nsqd or of its disk until the recovery, in the order of their starts. */
  readonly disruptions: readonly MachineInterval[]
  /** The moments at which a power cut or a disk error has cost an nsqd what it had not synced. */
  readonly syncFailures: readonly MachineInterval[]
  /** A moment between the stop of the previous release and the start of the new one. */
  readonly upgradedMs: number
}

export interface Violation {
  readonly kind:
    | 'loss'
    | 'unwanted'
    | 'order'
    | 'repeat'
    | 'undone'
    | 'attempt'
    | 'progress'
    | 'answer'
    | 'status'
    | 'operation'
  readonly atMs: number
  readonly text: string
}

export function isOwed({ committedMs, isCancelled }: Job): boolean {
  return committedMs < Infinity && !isCancelled
}

export function isDone({ runs }: Job): boolean {
  return runs.some(({ outcome }) => outcome === 'done')
}

export function overlaps(a: Interval, b: Interval): boolean {
  return a.startMs <= b.endMs && b.startMs <= a.endMs
}
