const MAX_IN_FLIGHT = 16

interface QueuedMessage {
  readonly node: string
  readonly write: () => Uint8Array
}

/** Queues large unicast messages. Only a few are encoded and in flight at a time, however many are requested. */
export class UnicastQueue {
  readonly #send: (node: string, bytes: Uint8Array) => Promise<void>
  readonly #waiting = new Map<string, QueuedMessage>()
  #inFlight = 0

  /** @param send must not reject */
  constructor(send: (node: string, bytes: Uint8Array) => Promise<void>) {
    this.#send = send
  }

  /**
   * Queues a message, replacing a queued one of the same kind to the same node.
   *
   * @param write encodes the message just before it is sent.
   */
  add(node: string, kind: string, write: () => Uint8Array): void {
    this.#waiting.set(`${kind} ${node}`, { node, write })
    this.#sendNext()
  }

  #sendNext(): void {
    for (const [key, { node, write }] of this.#waiting) {
      if (this.#inFlight === MAX_IN_FLIGHT) return
      this.#waiting.delete(key)
      this.#inFlight++
      void this.#deliver(node, write())
    }
  }

  async #deliver(node: string, bytes: Uint8Array): Promise<void> {
    await this.#send(node, bytes)
    this.#inFlight--
    this.#sendNext()
  }
}
