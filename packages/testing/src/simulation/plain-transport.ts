/** What the simulated implementations of nsqd's `Transport` share: a connection without TLS and compression. */
export abstract class PlainTransport<Events> {
  readonly remoteHost: string
  readonly remotePort: number
  readonly offersTls = false
  readonly tls = undefined
  readonly compression = undefined
  /** The server's session; undefined before it starts. */
  protected events: Events | undefined

  constructor(remoteHost: string, remotePort: number) {
    this.remoteHost = remoteHost
    this.remotePort = remotePort
  }

  /** Override it to simulate a client that does not read. */
  get pendingBytes(): number {
    return 0
  }

  get unreadBytes(): number {
    return this.pendingBytes
  }

  get heldBytes(): number {
    return this.pendingBytes
  }

  start(events: Events): void {
    this.events = events
  }

  upgrade(): void {
    throw new Error('the simulation has neither TLS nor compression')
  }
}
