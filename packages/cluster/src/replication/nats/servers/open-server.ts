import type { StreamAPI } from '@nats-io/jetstream'
import type { NatsConnection } from '@nats-io/transport-node'

import { reasonOf } from '../api.ts'
import { watchSilence } from '../silence.ts'
import type { ServerConnection } from './server-choice.ts'

/** A connection of the NATS library, which a node either uses or keeps as a spare. */
export class OpenServer implements ServerConnection {
  readonly nats: NatsConnection
  readonly streams: StreamAPI
  readonly maxResponseBytes: number
  readonly serverName: string
  readonly closed: Promise<string>
  /** The server has entered lame duck mode. */
  onRetiring: () => void = () => undefined
  readonly #beaconSubject: string
  #reason = ''

  constructor(
    nats: NatsConnection,
    streams: StreamAPI,
    maxResponseBytes: number,
    beaconSubject: string,
  ) {
    this.nats = nats
    this.streams = streams
    this.maxResponseBytes = maxResponseBytes
    this.serverName = nats.info?.server_name ?? ''
    this.#beaconSubject = beaconSubject
    this.closed = nats.closed().then((error) => (error ? reasonOf(error) : this.#reason))
    watchSilence(nats, () => {
      this.#reason = 'no answer'
      this.close()
    })
    void this.#watchStatus()
  }

  async #watchStatus(): Promise<void> {
    for await (const { type } of this.nats.status()) if (type === 'ldm') this.onRetiring()
  }

  onBeacon(receive: (body: Buffer) => void): void {
    if (this.nats.isClosed()) return
    this.nats.subscribe(this.#beaconSubject, {
      callback: (error, message) => {
        if (error === null) receive(Buffer.from(message.data))
      },
    })
  }

  sendBeacon(body: Uint8Array): void {
    if (!this.nats.isClosed()) this.nats.publish(this.#beaconSubject, body)
  }

  /** Returns at once even if the server has stopped reading. */
  close(): void {
    void this.nats.close()
  }
}
