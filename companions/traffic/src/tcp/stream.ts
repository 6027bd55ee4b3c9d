// The interface between TCP reassembly and the decoder. All calls are synchronous and in capture order.

/** How a direction of a connection ended. `idle` and `capture-end` mean that no end was seen. */
export type StreamEnd = 'fin' | 'rst' | 'idle' | 'capture-end'

/**
 * Receives one direction of a connection: bytes in order, and holes where bytes are lost. Times are capture times, in
 * whole microseconds since 1970.
 */
export interface StreamListener {
  /** The next bytes. The view is valid only during the call. `at` is the time of their packet. */
  bytes(view: Uint8Array, at: number): void
  /**
   * The next `length` bytes were not captured and never will be.
   *
   * @param isTimed true if the packet was captured at `at` but truncated; false if it was sent at some earlier time
   */
  hole(length: number, at: number, isTimed: boolean): void
  /** Called once, after everything else. */
  end(at: number, how: StreamEnd): void
}

export interface Endpoint {
  /** Such as `127.0.0.1` or `fd00::7`, without brackets. */
  readonly host: string
  readonly port: number
}

export interface Connection {
  /** Counts from 1, in the order of the capture. */
  readonly number: number
  readonly client: Endpoint
  readonly nsqd: Endpoint
  /** nsqd's addresses on the other side of a NAT. Grows when the capture shows one. */
  readonly nsqdAliases?: readonly Endpoint[]
  readonly openedAt: number
  /** Whether the connection was already open when the capture began. */
  readonly isMidStream: boolean
}

export interface ConnectionListener {
  readonly fromClient: StreamListener
  readonly fromNsqd: StreamListener
}

/** Called for each connection before its first byte. */
export type OnConnection = (connection: Connection) => ConnectionListener
