// The nsqd that a consumer connects to. Configured nodes are retried forever, discovered nodes as
// long as an nsqlookupd lists them. Any node is also retried while leases need it, even after it
// was removed or the consumer has begun to close.

import { asError } from '@tsq/protocol'

import { parseAddress, type Address } from '../connection/address.ts'
import { reconnectDelayMs, type ReconnectLimits } from '../backoff.ts'
import { Outage } from '../outage.ts'

/** The longest wait before a reconnect that may still save a lease. */
const URGENT_RETRY_MS = 500

/** A connection to a node. */
export interface NodeConnection {
  drain(): void
}

export interface NodesSettings<C extends NodeConnection> extends ReconnectLimits {
  /** Connects and subscribes. {@link Nodes.onClosed} must be called when the connection closes. */
  connect(address: Address, signal: AbortSignal): Promise<C>
  onConnectFailed(address: Address, error: Error, isRepeated: boolean): void
  /** A discovered node disconnected, so nsqlookupd should be polled again. */
  onDiscoveredNodeLost(): void
  /** Whether leases need a connection to this node, and how soon. */
  needOf(address: Address): 'none' | 'patient' | 'urgent'
}

interface Node<C> {
  readonly address: Address
  isConfigured: boolean
  connection: C | undefined
  failures: number
  readonly outage: Outage
  retryTimer: NodeJS.Timeout | undefined
}

export class Nodes<C extends NodeConnection> {
  readonly #settings: NodesSettings<C>
  readonly #nodes = new Map<string, Node<C>>()
  /** Removed nodes. Each stays until it has no connection and needs none. */
  readonly #removed = new Set<Node<C>>()
  /** Aborts the connection attempts in progress. */
  #aborter = new AbortController()
  #isClosing = false
  #listed: ReadonlySet<string> = new Set()

  constructor(settings: NodesSettings<C>) {
    this.#settings = settings
  }

  has(key: string): boolean {
    return this.#nodes.has(key)
  }

  /**
   * Adds a node to stay connected to. Rejects when the first attempt fails; further attempts follow
   * anyway.
   */
  add(address: Address): Promise<void> {
    const known = this.#nodes.get(address.key)
    if (known !== undefined) {
      known.isConfigured = true
      return Promise.resolve()
    }
    return this.#connect(this.#make(address, true))
  }

  /**
   * Sets the nodes that nsqlookupd currently lists. Connected nodes stay connected, listed or not.
   */
  setListed(keys: readonly string[]): void {
    this.#listed = new Set(keys)
    this.connectTo(keys)
  }

  /** The nodes that the program has named. */
  get configured(): string[] {
    return [...this.#nodes].filter(([, node]) => node.isConfigured).map(([key]) => key)
  }

  /** Connects to nodes that it does not know yet. They are retried only if they become listed. */
  connectTo(keys: readonly string[]): void {
    for (const key of keys) {
      if (this.#nodes.has(key) || this.#isClosing) continue
      let address: Address
      try {
        address = parseAddress(key)
      } catch {
        continue
      }
      // onConnectFailed reports failures, and connecting is tried again.
      this.#connect(this.#make(address, false)).catch(() => {})
    }
  }

  /**
   * Forgets a node and drains its connection.
   *
   * @returns whether it was there.
   */
  remove(key: string): boolean {
    const node = this.#nodes.get(key)
    if (node === undefined) return false
    this.#nodes.delete(key)
    this.#removed.add(node)
    if (node.retryTimer !== undefined) this.#retryLater(node)
    node.connection?.drain()
    return true
  }

  onClosed(connection: C): void {
    for (const node of [...this.#nodes.values(), ...this.#removed]) {
      if (node.connection !== connection) continue
      node.connection = undefined
      this.#retryLater(node)
      if (!node.isConfigured && this.#isWanted(node)) this.#settings.onDiscoveredNodeLost()
    }
  }

  /** Removes all nodes, and aborts the connection attempts in progress. */
  drain(): void {
    this.#isClosing = true
    this.#aborter.abort()
    this.#aborter = new AbortController()
    for (const key of this.#nodes.keys()) this.remove(key)
  }

  /** After {@link drain}: connects no more, not even for leases. */
  stop(): void {
    this.#aborter.abort()
    for (const node of this.#removed) clearTimeout(node.retryTimer)
    this.#removed.clear()
  }

  /** False once the node has been removed. */
  #isWanted(node: Node<C>): boolean {
    return this.#nodes.get(node.address.key) === node
  }

  #make(address: Address, isConfigured: boolean): Node<C> {
    const node: Node<C> = {
      address,
      isConfigured,
      connection: undefined,
      failures: 0,
      outage: new Outage(),
      retryTimer: undefined,
    }
    this.#nodes.set(address.key, node)
    return node
  }

  async #connect(node: Node<C>): Promise<void> {
    const { signal } = this.#aborter
    try {
      const connection = await this.#settings.connect(node.address, signal)
      node.connection = connection
      node.failures = 0
      node.outage.end()
      // It was removed while it connected.
      if (!this.#isWanted(node)) connection.drain()
    } catch (error) {
      node.failures++
      // That a node which only leases need is gone is no news.
      if (!signal.aborted && this.#isListed(node)) {
        const failure = asError(error)
        this.#settings.onConnectFailed(node.address, failure, node.outage.repeats(failure))
      }
      this.#retryLater(node)
      throw error
    }
  }

  #isListed(node: Node<C>): boolean {
    return this.#isWanted(node) && (node.isConfigured || this.#listed.has(node.address.key))
  }

  #retryLater(node: Node<C>): void {
    clearTimeout(node.retryTimer)
    node.retryTimer = undefined
    const need = this.#aborter.signal.aborted ? 'none' : this.#settings.needOf(node.address)
    if (need === 'none' && !this.#isWanted(node)) {
      this.#removed.delete(node)
      return
    }
    const { reconnectMinMs, reconnectMaxMs } = this.#settings
    const limitMs = need === 'urgent' ? URGENT_RETRY_MS : Infinity
    const delayMs = reconnectDelayMs(Math.max(0, node.failures - 1), {
      reconnectMinMs: Math.min(reconnectMinMs, limitMs),
      reconnectMaxMs: Math.min(reconnectMaxMs, limitMs),
    })
    node.retryTimer = setTimeout(() => {
      node.retryTimer = undefined
      if (this.#isListed(node) || this.#settings.needOf(node.address) !== 'none')
        this.#connect(node).catch(() => {})
      else if (this.#isWanted(node)) this.#nodes.delete(node.address.key)
      else this.#removed.delete(node)
    }, delayMs)
  }
}
