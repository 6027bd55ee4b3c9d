// Refused publishes and logins are recorded where the client is answered, so that every cause is
// covered.

import { type Broker, PublishFailure } from '@tsq/broker'
import type {
  ConnectionRefusalReason,
  DenialCode,
  DenialsSnapshot,
  RefusalReason,
  RefusalSnapshot,
  RefusedConnections,
} from '@tsq/admin/stats'
import type { TopicName } from '@tsq/protocol'

import { Run } from './run.ts'

/** No topic can have this name. */
const OTHER = '(other)'
/** Once this many names are recorded, only those of existing topics are added. */
const MAX_NAMES = 100
/** Enough for the former settings and channels of a typical topic. */
const MAX_ERROR_LENGTH = 500

/** Cuts between words where it can, since half of a value may look like a valid one. */
function shortened(error: string): string {
  if (error.length <= MAX_ERROR_LENGTH) return error
  const space = error.lastIndexOf(' ', MAX_ERROR_LENGTH - 2)
  return `${error.slice(0, space < MAX_ERROR_LENGTH / 2 ? MAX_ERROR_LENGTH - 1 : space + 1)}…`
}
const EXPECTED: ReadonlySet<RefusalReason> = new Set([
  'stopping',
  'maintenance',
  'invalid',
  'unauthorized',
])

interface Cause {
  readonly reason: RefusalReason
  /**
   * The system's error code for `disk`, and the one that the client received for `unauthorized`.
   */
  readonly code?: string | undefined
}

/** The latest run of refusals for one topic and reason, with the last one's text and code. */
interface Entry {
  readonly run: Run
  error: string
  code: string
}

/** A node's recent refusals, by topic and reason. */
export class Refusals {
  readonly #broker: Broker
  readonly #topics = new Map<string, Map<RefusalReason, Entry>>()
  readonly #connections = new Map<ConnectionRefusalReason, Omit<Entry, 'code'>>()
  readonly #denials = { run: new Run(), error: '', code: '', host: '' }

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** nsqd could not take a valid publish, or could not create its topic. */
  failed(topic: TopicName, failure: PublishFailure): void {
    const isNamed =
      this.#topics.size < MAX_NAMES ||
      this.#topics.has(topic) ||
      this.#broker.find(topic) !== undefined
    this.#add(isNamed ? topic : OTHER, this.#causeOf(failure), failure.message)
  }

  /**
   * A publish was refused before it reached its topic.
   *
   * @param topic as the client sent it.
   * @param error for `unauthorized`, the bare code that the client received.
   */
  rejected(topic: string, reason: 'invalid' | 'unauthorized' | 'other', error: string): void {
    const code = reason === 'unauthorized' ? error : undefined
    this.#add(this.#broker.find(topic)?.name ?? OTHER, { reason, code }, error)
  }

  /**
   * A client could not connect, log in or subscribe. A producer then never gets as far as a
   * publish.
   */
  denied(code: DenialCode, error: string, host: string): void {
    // The client has done nothing wrong, and counting it here would hide one that has.
    if (code === 'E_SUB_FAILED') {
      this.turnedAway('subscription', host === '' ? error : `${error} from ${host}`)
      return
    }
    this.#denials.run.add(1, this.#broker.clock.now())
    this.#denials.error = shortened(error)
    this.#denials.code = code
    this.#denials.host = host
  }

  /** A connection was refused or closed, for a reason that lies with nsqd or the protocol. */
  turnedAway(reason: ConnectionRefusalReason, error: string): void {
    const run = this.#connections.get(reason)?.run ?? new Run()
    run.add(1, this.#broker.clock.now())
    this.#connections.set(reason, { run, error })
  }

  get connections(): RefusedConnections {
    const nowMs = this.#broker.clock.now()
    return [...this.#connections]
      .filter(([, { run }]) => run.isRecent(nowMs))
      .map(([reason, { run, error }]) => ({ reason, ...run.snapshot(nowMs), error }))
  }

  /** Undefined if there was none within the last hour. */
  get denials(): DenialsSnapshot | undefined {
    const { run, error, code, host } = this.#denials
    const nowMs = this.#broker.clock.now()
    return run.isRecent(nowMs) ? { ...run.snapshot(nowMs), error, code, host } : undefined
  }

  /**
   * The reason that operators see. It is the failure's own, unless a state of the whole node is
   * behind it: a node that stops interrupts any publish, and one whose disk fails cannot replicate.
   */
  #causeOf(failure: PublishFailure): Cause {
    const broker = this.#broker
    const { reason } = failure
    if (reason === 'full') return { reason: 'max_depth' }
    if (broker.isDraining || broker.isStopping) return { reason: 'stopping' }
    if (reason === 'disk') return { reason, code: systemCodeOf(failure) }
    const diskError = reason === 'replication' ? broker.failure() : undefined
    return diskError ? { reason: 'disk', code: systemCodeOf(diskError) } : { reason }
  }

  #add(topic: string, { reason, code = '' }: Cause, error: string): void {
    const { clock, logger } = this.#broker
    let reasons = this.#topics.get(topic)
    if (reasons === undefined) this.#topics.set(topic, (reasons = new Map()))
    let entry = reasons.get(reason)
    if (entry === undefined) reasons.set(reason, (entry = { run: new Run(), error, code }))
    entry.error = shortened(error)
    entry.code = code
    if (!entry.run.add(1, clock.now())) return
    const text = `TOPIC(${topic}): refusing publishes (${reason}): ${entry.error}`
    if (EXPECTED.has(reason)) logger.info(text)
    else logger.warn(text, { about: 'refusal' })
  }

  get topics(): string[] {
    return [...this.#topics.keys()]
  }

  of(topic: string): RefusalSnapshot[] {
    const reasons = this.#topics.get(topic)
    if (reasons === undefined) return []
    const nowMs = this.#broker.clock.now()
    return Array.from(reasons, ([reason, { run, error, code }]) => ({
      reason,
      ...run.snapshot(nowMs),
      error,
      code,
    }))
  }

  totalOf(topic: string, reason: string): number {
    return this.#topics.get(topic)?.get(reason as RefusalReason)?.run.total ?? 0
  }

  forgetOld(): void {
    const nowMs = this.#broker.clock.now()
    for (const [topic, reasons] of this.#topics) {
      for (const [reason, { run }] of reasons) if (!run.isRecent(nowMs)) reasons.delete(reason)
      if (reasons.size === 0) this.#topics.delete(topic)
    }
  }
}

/** The code of the system's error behind an error, such as `ENOSPC`. */
function systemCodeOf(error: Error): string | undefined {
  const deeper = error.cause instanceof Error ? systemCodeOf(error.cause) : undefined
  if (deeper !== undefined || error instanceof PublishFailure) return deeper
  return (error as NodeJS.ErrnoException).code
}
