import { type SecureContextOptions, TLSSocket } from 'node:tls'

import { hostPort, HttpClient, HttpError, type HttpRequest, type Logger } from '@tsq/daemon'

import type { Directory } from './directory.ts'

/** It hides nothing, so it can outlast a script that waits for consumers before it sends the deletion. */
const LIFETIME_MS = 3_600_000
/** Shorter than the request timeout of NSQ's nsqadmin, which waits for the relay. */
const RELAY_MS = 2_000

/**
 * A tombstone hides nothing from a gossiping cluster. But the deletion that follows means something else for a partitioned topic, so
 * the node must know of the tombstone first. Gossip could be overtaken by that deletion, so it is relayed over HTTP.
 */
export class Tombstones {
  /** Called for a tombstone of this node, before it is acknowledged. */
  onAdd: (topic: string) => void = () => undefined
  /** How to verify a node that requires HTTPS. By default, with the system's trust store. */
  relayTls: () => SecureContextOptions | undefined = () => undefined
  readonly #directory: Directory
  readonly #logger: Logger
  readonly #ownName: () => string | undefined
  /** When each topic of this node was tombstoned. */
  readonly #sinceMs = new Map<string, number>()

  constructor(directory: Directory, logger: Logger, ownName: () => string | undefined) {
    this.#directory = directory
    this.#logger = logger
    this.#ownName = ownName
  }

  /**
   * Resolves once the node has the tombstone. Only members are contacted, including those that seem to be down.
   *
   * @param node `broadcast_address:http_port`
   * @param mayRelay false for a request that was relayed already.
   * @param sender the request whose secret is passed on if the node asks for one.
   * @throws {HttpError} 503 if the node could not be reached. It would take the request that follows for a deletion.
   */
  async add(topic: string, node: string, mayRelay = true, sender?: HttpRequest): Promise<void> {
    const member = [...this.#directory.listed(), ...this.#directory.nodes.values()].find(
      ({ about: { broadcastAddress: host, httpPort } }) =>
        [hostPort(host, httpPort), `${host}:${httpPort}`].includes(node),
    )
    if (member === undefined) return
    if (member.name === this.#ownName()) {
      this.#dropExpired()
      if (!member.topics.has(topic)) return
      this.#sinceMs.set(topic, performance.now())
      this.onAdd(topic)
    } else if (mayRelay) {
      await this.#relay(
        topic,
        hostPort(member.about.broadcastAddress, member.about.httpPort),
        sender,
      )
    }
  }

  /** Consumes this node's tombstone for the topic, and returns whether there was one. */
  take(topic: string): boolean {
    this.#dropExpired()
    return this.#sinceMs.delete(topic)
  }

  #dropExpired(): void {
    const now = performance.now()
    for (const [topic, ms] of this.#sinceMs) if (now - ms > LIFETIME_MS) this.#sinceMs.delete(topic)
  }

  async #relay(topic: string, node: string, sender?: HttpRequest): Promise<void> {
    const query = new URLSearchParams({ topic, node, relayed: 'true' }).toString()
    try {
      const url = new URL(`http://${node}/topic/tombstone?${query}`)
      let status = await this.#post(url)
      if (status === 401 && sender?.headers.authorization !== undefined)
        status = await this.#post(url, sender)
      if (status !== 200) throw new Error(`status ${status}`)
    } catch (error) {
      const detail = `cannot relay a tombstone to ${node} - ${(error as Error).message}`
      this.#logger.warn(`GOSSIP: ${detail}`, { about: 'request' })
      throw new HttpError(503, 'NOT_RELAYED', {}, detail)
    }
  }

  /** Returns the status. @param sender the request whose secret to use. */
  async #post(url: URL, sender?: HttpRequest): Promise<number> {
    const client = new HttpClient({
      connectTimeoutMs: RELAY_MS,
      requestTimeoutMs: RELAY_MS,
      tls: this.relayTls(),
      nsqdAuthorization: sender?.headers.authorization,
      // A secret that has arrived encrypted does not leave in plain text.
      requiresTls: sender?.raw.socket instanceof TLSSocket,
    })
    try {
      return (await client.request(url, { method: 'POST' })).status
    } finally {
      client.close()
    }
  }
}
