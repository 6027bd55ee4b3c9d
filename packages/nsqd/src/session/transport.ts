/** A session's connection to its peer, created by the code that accepts the connection. */
export interface Transport {
  /** The peer's IP address; empty if it has none, as on a Unix socket. */
  readonly remoteHost: string
  readonly remotePort: number | undefined
  /** Whether {@link upgrade} can start TLS. */
  readonly offersTls: boolean
  /** Undefined without TLS. */
  readonly tls: TlsInfo | undefined
  readonly compression: Compression['name'] | undefined
  /** More than 0 while something written has not been handed to the operating system. */
  readonly pendingBytes: number
  /** Bytes that wait only because the peer does not read them. */
  readonly unreadBytes: number
  /** Bytes waiting here, in both directions. */
  readonly heldBytes: number
  /** Those of them that are still slices of what was written, which other connections may hold too. */
  readonly heldSlices?: readonly Uint8Array[] | undefined
  /** Starts reading. Called once, before any other method. */
  start(events: TransportEvents): void
  /**
   * Sends the pieces in order, at once.
   *
   * @param pieces at least one; borrowed until `written`, which is called for each write, in their order, perhaps before
   * this returns.
   */
  write(pieces: readonly Uint8Array[], written: () => void): void
  /** Stops reading until {@link resume}. A little more may still arrive. */
  pause(): void
  resume(): void
  /**
   * Keeps reading but discards the input. Closing with unread bytes would reset the connection, and the peer would lose the
   * last responses.
   */
  discardInput(): void
  /**
   * Starts what IDENTIFY granted: first TLS, then compression. All earlier writes must be complete, and the peer must
   * expect the upgrade.
   */
  upgrade(upgrades: Upgrades, events: UpgradeEvents): void
  /** Closes the writing side once everything written has been sent. Reading continues. */
  end(): void
  /** Closes the connection at once. */
  destroy(): void
}

export interface TransportEvents {
  /**
   * @param bytes borrowed for the call.
   * @param isWhole whether the call comes straight from the event loop, with all that the socket had.
   */
  onBytes(bytes: Buffer, isWhole?: boolean): void
  /** The peer sends no more. */
  onEnd(): void
  /** The peer sent something invalid for its compression. Called at most once. */
  onBroken(why: string): void
  onError(error: Error): void
  /** The connection is closed, whichever side did it. */
  onClosed(): void
  /** Whether output should be encrypted and compressed only as fast as the peer reads it. */
  isMemoryShort?(): boolean
}

export type Compression =
  | { readonly name: 'snappy' }
  | { readonly name: 'deflate'; readonly level: number }

export interface Upgrades {
  readonly tls: boolean
  readonly compression: Compression | undefined
}

export interface UpgradeEvents {
  /** TLS or compression is in place and must be confirmed by an `OK` sent through it. */
  confirm(): void
  succeeded(): void
  /** The session sends `why` over the layers established so far, and closes. */
  failed(why: string): void
}

/** A connection's TLS as `/stats` shows it. */
export interface TlsInfo {
  /** `TLS1.0`…`TLS1.3` */
  readonly version: string
  /** IANA's name, or `Unknown` and the number for suites without a name in NSQ's nsqd. */
  readonly cipherSuite: string
  /** The common name of the client's certificate; empty without one. */
  readonly commonName: string
}
