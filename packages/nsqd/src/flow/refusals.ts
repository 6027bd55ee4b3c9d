// Refused publishes and logins are recorded where the client is answered, so that every cause is covered.

import { type Broker, type PublishFailure, TopicFull } from '@tsq/broker'
import type { DenialsSnapshot, RefusalReason, RefusalSnapshot } from '@tsq/admin/stats'
import type { TopicName } from '@tsq/protocol'

import { Run } from './run.ts'

/** No topic can have this name. */
const OTHER = '(other)'
/** Once this many names are recorded, only those of existing topics are added. */
const MAX_NAMES = 100
const MAX_ERROR_LENGTH = 200
const EXPECTED: ReadonlySet<RefusalReason> = new Set([
  'stopping',
  'maintenance',
  'invalid',
  'unauthorized',
])

/** A node's recent refusals, by topic and reason. */
export class Refusals {
  readonly #broker: Broker
  readonly #topics = new Map<string, Map<RefusalReason, { readonly run: Run; error: string }>>()
  readonly #denials = { run: new Run(), error: '', host: '' }

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** nsqd could not take a valid publish, or could not create its topic. */
  failed(topic: TopicName, failure: PublishFailure): void {
    const isNamed =
      this.#topics.size < MAX_NAMES ||
      this.#topics.has(topic) ||
      this.#broker.find(topic) !== undefined
    this.#add(isNamed ? topic : OTHER, this.#reasonOf(topic, failure), failure.message)
  }

  /** The request did not reach its topic. @param topic as the client sent it. */
  rejected(topic: string, reason: 'invalid' | 'unauthorized' | 'other', error: string): void {
    this.#add(this.#broker.find(topic)?.name ?? OTHER, reason, error)
  }

  /** A client could not connect, log in or subscribe. A producer then never gets as far as a publish. */
  denied(error: string, host: string): void {
    this.#denials.run.add(1, this.#broker.clock.now())
    this.#denials.error = error.slice(0, MAX_ERROR_LENGTH)
    this.#denials.host = host
  }

  /** Undefined if there was none within the last hour. */
  get denials(): DenialsSnapshot | undefined {
    const { run, error, host } = this.#denials
    const nowMs = this.#broker.clock.now()
    return run.isRecent(nowMs) ? { ...run.snapshot(nowMs), error, host } : undefined
  }

  #reasonOf(name: TopicName, failure: PublishFailure): RefusalReason {
    const broker = this.#broker
    const topic = broker.find(name)
    if (failure instanceof TopicFull) return 'max_depth'
    if (broker.isDraining || broker.isStopping) return 'stopping'
    if (failure.message === 'exiting' || topic?.router?.isPaused === true) return 'maintenance'
    const isSystemError = failure.cause instanceof Error && 'syscall' in failure.cause
    if (isSystemError || broker.failure() !== undefined) return 'disk'
    const isReplicated =
      topic?.settings.isPartitioned === true || broker.replicator?.isReplicated(name) === true
    return isReplicated ? 'replication' : 'other'
  }

  #add(topic: string, reason: RefusalReason, error: string): void {
    const { clock, logger } = this.#broker
    let reasons = this.#topics.get(topic)
    if (reasons === undefined) this.#topics.set(topic, (reasons = new Map()))
    let entry = reasons.get(reason)
    if (entry === undefined) reasons.set(reason, (entry = { run: new Run(), error }))
    entry.error = error.slice(0, MAX_ERROR_LENGTH)
    if (!entry.run.add(1, clock.now())) return
    logger[EXPECTED.has(reason) ? 'info' : 'warn'](
      `TOPIC(${topic}): refusing publishes (${reason}): ${entry.error}`,
    )
  }

  get topics(): string[] {
    return [...this.#topics.keys()]
  }

  of(topic: string): RefusalSnapshot[] {
    const reasons = this.#topics.get(topic)
    if (reasons === undefined) return []
    const nowMs = this.#broker.clock.now()
    return Array.from(reasons, ([reason, { run, error }]) => ({
      reason,
      ...run.snapshot(nowMs),
      error,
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
