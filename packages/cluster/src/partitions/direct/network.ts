// What direct forwarding needs of the network. Tests substitute a simulated one.

import type { Duplex } from 'node:stream'

/** An authenticated and encrypted byte stream to another node. */
export interface Wire {
  write(bytes: Buffer): void
  /** Bytes that have not been sent yet may be lost. */
  close(): void
}

export interface WireEvents {
  /** @param bytes belong to the listener. */
  onBytes(bytes: Buffer): void
  /** The last event, whichever side closed the connection, and also if it never opened. */
  onClose(reason: string): void
}

export interface WireListener {
  /** Whether the process with this public key may connect. */
  isKnown(key: string): boolean
  /** The peer has proved that the key is its own. */
  onWire(key: string, wire: Wire): WireEvents
}

export interface Network {
  /** This process's public key. */
  readonly key: string
  /** Opens only if the process at `host:port` proves that the key is its own. Nothing may be written before. */
  connect(address: string, key: string, events: WireEvents & { onOpen(): void }): Wire
  listen(listener: WireListener): void
  /** Takes over a connection on the TCP port that comes from a node. Returns false if it accepts none now. */
  accept?(connection: Duplex): boolean
  /** Closes the connections that other nodes have opened, and accepts no more. */
  stopListening(): void
  /** Closes all connections, and accepts no more. */
  close(): void
}
