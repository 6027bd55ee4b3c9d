// The nsqd that a consumer connects to. Configured nodes are retried forever, discovered nodes as
// long as an nsqlookupd lists them.

import { asError } from '@tsq/protocol'

import { parseAddress, type Address } from '../connection/address.ts'
import { reconnectDelayMs, type ReconnectLimits } from '../backoff.ts'

/** A connection to a node. */
export interface NodeConnection {
  drain(): void
}

export interface NodesSettings<C extends NodeConnection> extends ReconnectLimits {
  /** Connects and subscribes. {@link Nodes.onClosed} must be called when the connection closes. */
  connect(address: Address, signal: AbortSignal): Promise<C>
  onConnectFailed(address: Address, error: Error): void
  /** A discovered node disconnected, so nsqlookupd should be polled again. */
  onDiscoveredNodeLost(): void
}

interface Node<C> {
  readonly address: Address
  isConfigured: boolean
  connection: C | undefined
  failures: number
  retryTimer: NodeJS.Timeout | undefined
}

export class Nodes<C extends NodeConnection> {
  readonly #settings: NodesSettings<C>
  readonly #nodes = new Map<string, Node<C>>()
  readonly #aborter = new AbortController()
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
    for (const key of keys) {
      if (this.#nodes.has(key) || this.#aborter.signal.aborted) continue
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
    clearTimeout(node.retryTimer)
    node.connection?.drain()
    return true
  }

  onClosed(connection: C): void {
    for (const node of this.#nodes.values()) {
      if (node.connection !== connection) continue
      node.connection = undefined
      this.#retryLater(node)
      if (!node.isConfigured) this.#settings.onDiscoveredNodeLost()
    }
  }

  /** Starts no more connection attempts and aborts those in progress. */
  stop(): void {
    this.#aborter.abort()
    for (const node of this.#nodes.values()) clearTimeout(node.retryTimer)
    this.#nodes.clear()
  }

  #make(address: Address, isConfigured: boolean): Node<C> {
    const node: Node<C> = {
      address,
      isConfigured,
      connection: undefined,
      failures: 0,
      retryTimer: undefined,
    }
    this.#nodes.set(address.key, node)
    return node
  }

  async #connect(node: Node<C>): Promise<void> {
    try {
      const connection = await this.#settings.connect(node.address, this.#aborter.signal)
      node.connection = connection
      node.failures = 0
      // It was removed while it connected.
      if (this.#nodes.get(node.address.key) !== node) connection.drain()
    } catch (error) {
      node.failures++
      if (!this.#aborter.signal.aborted) {
        this.#settings.onConnectFailed(node.address, asError(error))
        this.#retryLater(node)
      }
      throw error
    }
  }

  #retryLater(node: Node<C>): void {
    if (this.#aborter.signal.aborted || this.#nodes.get(node.address.key) !== node) return
    const delayMs = reconnectDelayMs(Math.max(0, node.failures - 1), this.#settings)
    clearTimeout(node.retryTimer)
    node.retryTimer = setTimeout(() => {
      if (node.isConfigured || this.#listed.has(node.address.key)) {
        this.#connect(node).catch(() => {})
      } else if (this.#nodes.get(node.address.key) === node) {
        this.#nodes.delete(node.address.key)
      }
    }, delayMs)
  }
}
