import { withTimeout } from '@tsq/daemon'
import type { TopicName } from '@tsq/protocol'

import { pause } from '../../replication/retry.ts'
import { retryForQuorum } from '../deadline.ts'
import { ResizeFailed } from '../errors.ts'
import type { OperationsContext } from '../operations-context.ts'
import { Conversion, type ConversionRequest, PlanOutdated } from './conversion.ts'
import { sourcesOf, survey } from './survey.ts'

const CHECK_MS = 250
const MAX_ATTEMPTS = 20
/** How long a failure is kept for a caller that asks again. */
const FAILURE_KEPT_MS = 10_000

/** Runs conversions in the background, since a copy may take longer than any request. */
export class Converter {
  readonly #context: OperationsContext
  readonly #confirm: (topic: TopicName) => Promise<void>
  readonly #running = new Map<TopicName, Promise<void>>()

  /** @param confirm resolves once every node and partition has the topic's entry. */
  constructor(context: OperationsContext, confirm: (topic: TopicName) => Promise<void>) {
    this.#context = context
    this.#confirm = confirm
  }

  /** Whether a conversion is running here, or has a failure that no caller has seen. */
  has(topic: TopicName): boolean {
    return this.#running.has(topic)
  }

  /**
   * Starts a conversion unless one is running, and waits for it. Returns whether it has ended.
   *
   * @throws like `Conversion.run`.
   */
  async convert(topic: TopicName, request: ConversionRequest, waitMs: number): Promise<boolean> {
    const work = this.#running.get(topic) ?? this.#start(topic, request)
    try {
      return await withTimeout(
        this.#context.clock,
        waitMs,
        work.then(() => true),
        () => false,
      )
    } catch (error) {
      this.#forget(topic, work)
      throw error
    }
  }

  #start(topic: TopicName, request: ConversionRequest): Promise<void> {
    const { clock, logger, signal } = this.#context
    const work = this.#run(topic, request)
    this.#running.set(topic, work)
    const forget = (): void => this.#forget(topic, work)
    work
      .catch(({ message }: Error) => {
        logger.warn(`cannot move topic ${topic} into partitions - ${message}`, { about: 'request' })
        return pause(clock, FAILURE_KEPT_MS, signal)
      })
      .then(forget, forget)
    return work
  }

  #forget(topic: TopicName, work: Promise<void>): void {
    if (this.#running.get(topic) === work) this.#running.delete(topic)
  }

  async #run(topic: TopicName, request: ConversionRequest): Promise<void> {
    const { catalog, clock, signal } = this.#context
    const version = catalog.get(topic)?.version ?? 0
    for (let attempts = 0; attempts < MAX_ATTEMPTS; await pause(clock, CHECK_MS, signal)) {
      const { members, absent } = await retryForQuorum(this.#context, () =>
        survey(this.#context, topic),
      )
      // Another node runs one. The nodes give it up if that node fails.
      if (members.some(({ report }) => report.conversion !== undefined)) continue
      if (absent.length > 0) throw new ResizeFailed(absent.join('; '))
      if (sourcesOf(members).length === 0)
        return retryForQuorum(this.#context, () => catalog.refresh())
      attempts += 1
      try {
        await new Conversion(this.#context, topic, members, request, version).run()
        return await this.#confirm(topic)
      } catch (error) {
        if (!(error instanceof PlanOutdated)) throw error
      }
    }
    throw new ResizeFailed('its nodes keep changing, or one of them does not answer')
  }
}
