// The core's interfaces to time, network and randomness. Tests inject simulated ones.

/** A member's address, for both packets and streams. */
export interface Endpoint {
  /** An IP address as `formatAddress` writes it. */
  readonly address: string
  readonly port: number
}

export interface Timer {
  cancel(): void
}

export interface Clock {
  /** Monotonic milliseconds. */
  now(): number
  /**
   * Calls `run` once, after at least `delayMs`. Pending network input is delivered first, so that a
   * stalled process does not time out on responses that have already arrived.
   */
  after(delayMs: number, run: () => void): Timer
}

/** A connection for one message each way. */
export interface Stream {
  write(bytes: Buffer): void
  /** Nothing more will be written. */
  end(): void
  /** Closes immediately, and discards unsent data. */
  abort(): void
}

export interface StreamListener {
  /** @param chunk borrowed until this returns */
  onBytes(chunk: Buffer): void
  /** Called exactly once, and last. */
  onClose(error: Error | undefined): void
}

export interface Network {
  /** Sends a packet, and ignores errors. */
  send(packet: Buffer, to: Endpoint): void
  connect(to: Endpoint, listener: StreamListener): Stream
  /** Resolves all addresses of a host name. The list is empty if the lookup fails. */
  resolve(host: string, done: (addresses: readonly string[]) => void): void
}

/** Returns a number in [0, 1). */
export type Random = () => number
