// What the reassembly of TCP hands to whoever decodes it. All calls are synchronous and in the order of the capture.

/** How a direction of a connection ended. `idle` and `capture-end` mean that no end was seen. */
export type StreamEnd = 'fin' | 'rst' | 'idle' | 'capture-end'

/**
 * One direction of a connection, as the capture saw it: bytes in order, and holes where bytes are missing for good. Times are capture
 * times, whole microseconds since 1970.
 */
export interface StreamListener {
  /** The next bytes. The view is only good until this returns. `at` is the time of the packet that brought them. */
  bytes(view: Uint8Array, at: number): void
  /**
   * The next `length` bytes were not captured and never will be.
   *
   * @param isTimed whether they passed at that time: the capture cut them off. Else they passed at some time before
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

/** What the network did to one direction. It goes on counting while the connection lives. */
export interface NetworkCounts {
  /** Bytes in holes. */
  readonly missingBytes: number
  /** Segments that brought nothing new. */
  readonly repeatedSegments: number
  /** Segments that came before those they follow. */
  readonly earlySegments: number
  /** Segments that repeated bytes as others than before. */
  readonly conflicts: number
  /** How often its sender could receive nothing more: it doesn't read. */
  readonly stalls: number
}

export interface Connection {
  /** Counts from 1, in the order of the capture. */
  readonly number: number
  readonly client: Endpoint
  readonly nsqd: Endpoint
  /** nsqd's addresses on the other side of a NAT. Grows when the capture shows one. */
  readonly nsqdAliases?: readonly Endpoint[]
  readonly openedAt: number
  /** The capture began when the connection was already open: the first bytes are somewhere inside the conversation. */
  readonly isMidStream: boolean
  readonly network: { readonly fromClient: NetworkCounts; readonly fromNsqd: NetworkCounts }
}

export interface ConnectionListener {
  readonly fromClient: StreamListener
  readonly fromNsqd: StreamListener
}

/** Told of each connection before its first byte. */
export type OnConnection = (connection: Connection) => ConnectionListener
