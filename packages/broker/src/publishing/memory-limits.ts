import type { EphemeralUsage } from '../log/memory/evacuated-messages.ts'
import type { Logger } from '../base/logger.ts'
import { TopicFull } from '../log/outcomes.ts'
import type { BrokerOptions } from '../settings/options.ts'
import type { PartState } from '../part/part-state.ts'

/** Without `--max-deferred`, nsqd warns of a channel with this many deferred messages. */
const MANY_DEFERRED = 20_000_000
/** Without `--max-ephemeral-bytes`, nsqd warns when ephemeral topics take this share of memory. */
const LARGE_SHARE = 0.75

type Maximums = Pick<BrokerOptions, 'maxDeferred' | 'maxEphemeralBytes'>

/**
 * The limits on what publishes can make a node keep in memory. Each is checked once per turn. The
 * limits are off by default, because a large machine can hold more than any default would allow.
 * While a limit is off, high usage logs one warning that names the limit's flag.
 */
export class MemoryLimits {
  readonly #options: Maximums
  readonly #memoryBytes: number
  readonly #logger: Logger
  readonly #loggedChannels = new WeakSet<object>()
  #hasLoggedEphemeral = false

  /** @param memoryBytes the total memory of the machine or container. */
  constructor(options: Maximums, memoryBytes: number, logger: Logger) {
    this.#options = options
    this.#memoryBytes = memoryBytes
    this.#logger = logger
  }

  /**
   * Each partition has the limit to itself. The node's own log shares it with all others.
   *
   * @throws {TopicFull} if a channel of the topic has reached `--max-deferred`.
   */
  checkDeferred({ name, kind, channels }: PartState): void {
    const max = this.#options.maxDeferred
    for (const log of channels.values()) {
      const { deferredCount } = kind === 'own' ? log.channel.stats() : log.depth.stats()
      if (deferredCount < (max || MANY_DEFERRED)) continue
      const where = `${name}/${log.name}`
      if (max > 0) {
        throw new TopicFull(`${where} is full: ${deferredCount} deferred, --max-deferred is ${max}`)
      }
      if (this.#loggedChannels.has(log)) continue
      this.#loggedChannels.add(log)
      this.#logger.warn(
        `${where} has ${deferredCount} deferred messages, which take about 30 bytes of memory each; set --max-deferred to refuse more`,
      )
    }
  }

  /** @throws {TopicFull} if all ephemeral topics together have reached `--max-ephemeral-bytes`. */
  checkEphemeral({ ephemeralBytes }: EphemeralUsage): void {
    const max = this.#options.maxEphemeralBytes
    if (ephemeralBytes < (max || this.#memoryBytes * LARGE_SHARE)) return
    if (max > 0) {
      throw new TopicFull(
        `ephemeral topics are full: they take ${ephemeralBytes} bytes, --max-ephemeral-bytes is ${max}`,
      )
    }
    if (this.#hasLoggedEphemeral) return
    this.#hasLoggedEphemeral = true
    this.#logger.warn(
      `ephemeral topics take ${ephemeralBytes} of ${this.#memoryBytes} bytes of memory; set --max-ephemeral-bytes to refuse publishes before it runs out`,
    )
  }
}
