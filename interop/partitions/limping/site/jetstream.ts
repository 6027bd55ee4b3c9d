// NATS as its own client sees it: the leaders of streams, and the plain streams that are the control.

import { connect, type NatsConnection } from '@nats-io/transport-node'
import { until } from '@tsq/testing'

import { type Machine, PORTS } from './site.ts'

const WAIT = { timeoutMs: 90_000, everyMs: 500 }
const REQUEST_MS = 2_000
const PUBLISH_INTERVAL_MS = 500

interface StreamInfo {
  readonly config: { readonly name: string }
  readonly cluster?: { readonly leader?: string }
}

interface ApiResponse extends Partial<StreamInfo> {
  readonly error?: object
  readonly seq?: number
  readonly streams?: readonly StreamInfo[]
}

/** One connection to each server. */
export class JetStream {
  readonly #connections: readonly NatsConnection[]

  static async connect(machines: readonly Machine[]): Promise<JetStream> {
    const files = { caFile: 'admin/ca.pem', certFile: 'admin/nats.pem', keyFile: 'admin/nats.key' }
    const connections = machines.map(({ address }) =>
      connect({
        servers: `${address}:${PORTS.nats}`,
        tls: { ...files, servername: 'localhost' } as typeof files,
        ignoreClusterUpdates: true,
        waitOnFirstConnect: true,
        maxReconnectAttempts: -1,
        reconnectTimeWait: 500,
      }),
    )
    return new JetStream(await Promise.all(connections))
  }

  private constructor(connections: readonly NatsConnection[]) {
    this.#connections = connections
  }

  /** Creates a stream with three replicas, whose subject is its name. */
  create(name: string): Promise<void> {
    const config = { name, subjects: [name], num_replicas: 3 }
    const exists = async (): Promise<boolean> =>
      (await this.#ask(`$JS.API.STREAM.CREATE.${name}`, config)) !== undefined
    return until(`NATS creates ${name}`, exists, WAIT)
  }

  /** The name of the server that leads each stream. */
  async leaders(): Promise<Map<string, string | undefined>> {
    const { streams = [] } = (await this.#ask('$JS.API.STREAM.LIST', {})) ?? {}
    return new Map(streams.map(({ config, cluster }) => [config.name, cluster?.leader]))
  }

  /** Moves the leaders of streams to the given servers. */
  place(wanted: ReadonlyMap<string, string>): Promise<void> {
    const isPlaced = async (): Promise<boolean> => {
      const leaders = await this.leaders()
      const misplaced = [...wanted].filter(([stream, server]) => leaders.get(stream) !== server)
      for (const [stream, preferred] of misplaced) {
        await this.#ask(`$JS.API.STREAM.LEADER.STEPDOWN.${stream}`, { placement: { preferred } })
      }
      return misplaced.length === 0
    }
    return until('every stream has the chosen leader', isPlaced, WAIT)
  }

  /**
   * Publishes to a stream twice a second from now on, and returns the growing list of the times of
   * acknowledgements. While none comes it tries every server, so it measures the best that any
   * client could get.
   */
  keepPublishing(stream: string, body: string): readonly number[] {
    const acknowledgedMs = [performance.now()]
    let working = this.#connections[0]!
    const publish = async (connection: NatsConnection): Promise<void> => {
      if ((await this.#ask(stream, body, connection))?.seq === undefined) return
      working = connection
      acknowledgedMs.push(performance.now())
    }
    setInterval(() => {
      const isLate = performance.now() - acknowledgedMs.at(-1)! > 1.5 * PUBLISH_INTERVAL_MS
      for (const connection of isLate ? this.#connections : [working]) void publish(connection)
    }, PUBLISH_INTERVAL_MS)
    return acknowledgedMs
  }

  /** Undefined for an error, or without a response. */
  async #ask(
    subject: string,
    body: unknown,
    connection = this.#connections[0]!,
  ): Promise<ApiResponse | undefined> {
    const message = await connection
      .request(subject, JSON.stringify(body), { timeout: REQUEST_MS })
      .catch(() => undefined)
    const response = message?.json<ApiResponse>()
    return response?.error === undefined ? response : undefined
  }
}
