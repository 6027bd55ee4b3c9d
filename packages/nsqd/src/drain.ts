import { type Broker, isDeadLetterTopic, type Topic } from '@tsq/broker'
import type { Logger } from '@tsq/daemon'

import { countAllUnfinished } from './unfinished.ts'

const POLL_INTERVAL_MS = 100
const LOG_INTERVAL_MS = 10_000

/**
 * Takes an nsqd out of service: publishes are refused, deliveries continue, and `drained` resolves once no message is
 * waiting, in flight or deferred. Messages without a consumer keep it waiting. nsqd can be stopped at any time; nothing is lost.
 */
export class Drain {
  readonly drained: Promise<void>
  readonly #broker: Broker
  readonly #logger: Logger
  readonly #moved: () => number
  #resolve: () => void = () => undefined
  #timer: NodeJS.Timeout | undefined
  #loggedAtMs = 0

  /** @param moved counts the messages of shards that have left, whose responses need this node. */
  constructor(broker: Broker, logger: Logger, moved: () => number = () => 0) {
    this.#moved = moved
    this.#broker = broker
    this.#logger = logger
    this.drained = new Promise((resolve) => {
      this.#resolve = resolve
    })
  }

  /** Further calls do nothing. */
  begin(): void {
    if (this.#broker.isDraining) return
    this.#broker.isDraining = true
    this.#loggedAtMs = performance.now()
    this.#logger.info(`DRAIN: refusing publishes, ${this.#describeBacklog()}`)
    this.#timer = setInterval(() => this.#poll(), POLL_INTERVAL_MS)
  }

  /** Messages not finished yet, counted once per channel. */
  get left(): number {
    return sum(this.#broker.list()) + this.#moved()
  }

  /** The part of `left` that is dead letters, which only an operator can clear. */
  get deadLeft(): number {
    return sum(this.#broker.list().filter(({ name }) => isDeadLetterTopic(name)))
  }

  #describeBacklog(): string {
    const { left, deadLeft } = this
    if (deadLeft === 0) return `${left} messages left`
    const deadLetters = `${deadLeft} dead letters left: run tsq dead return or tsq dead drop`
    return left === deadLeft ? deadLetters : `${left - deadLeft} messages and ${deadLetters}`
  }

  #poll(): void {
    const { left } = this
    if (left === 0) {
      this.close()
      this.#logger.info('DRAIN: complete')
      this.#resolve()
      return
    }
    if (performance.now() - this.#loggedAtMs < LOG_INTERVAL_MS) return
    this.#loggedAtMs = performance.now()
    this.#logger.info(`DRAIN: ${this.#describeBacklog()}`)
  }

  close(): void {
    clearInterval(this.#timer)
  }
}

function sum(topics: readonly Topic[]): number {
  let left = 0
  for (const topic of topics) {
    // The backlog of an ephemeral topic without channels is lost at shutdown anyway.
    if (!topic.isEphemeral) left += topic.stats().depth
    left += countAllUnfinished(topic)
  }
  return left
}
