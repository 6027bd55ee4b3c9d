import { connect, type NatsConnection } from '@nats-io/transport-node'

const INTERVAL_MS = 50
const TIMEOUT_MS = 2_000

interface StreamInfo {
  readonly cluster?: { readonly leader?: string }
}

/** Measures how long a JetStream stream has no leader, which is the least that any of its writers waits. */
export class ElectionProbe {
  /** The longest time between two responses of a leader. */
  longestGapMs = 0
  readonly #connection: NatsConnection
  readonly #timer: NodeJS.Timeout
  #lastMs = performance.now()

  /** @param server one that stays up. */
  static async start(server: string, stream: string): Promise<ElectionProbe> {
    return new ElectionProbe(await connect({ servers: server }), stream)
  }

  private constructor(connection: NatsConnection, stream: string) {
    this.#connection = connection
    // The requests overlap, since those to a frozen leader get no response.
    this.#timer = setInterval(() => void this.#ask(stream).catch(() => undefined), INTERVAL_MS)
  }

  async #ask(stream: string): Promise<void> {
    const subject = `$JS.API.STREAM.INFO.${stream}`
    const response = await this.#connection.request(subject, '', { timeout: TIMEOUT_MS })
    if (!response.json<StreamInfo>().cluster?.leader) return
    const nowMs = performance.now()
    this.longestGapMs = Math.max(this.longestGapMs, nowMs - this.#lastMs)
    this.#lastMs = nowMs
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer)
    await this.#connection.close()
  }
}
