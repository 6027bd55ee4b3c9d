// Collects the output of TCP reassembly.

import { CapturedPackets } from '../../src/capture/captured-packets.ts'
import { CaptureReader } from '../../src/capture/capture-reader.ts'
import type { Ports } from '../../src/tcp/classifier.ts'
import { Reassembly } from '../../src/tcp/reassembly.ts'
import type { Connection, StreamEnd, StreamListener } from '../../src/tcp/stream.ts'

export class CollectedStream implements StreamListener {
  readonly #parts: Buffer[] = []
  /** Where bytes are missing: position and length. */
  readonly holes: { readonly at: number; readonly length: number }[] = []
  /** The time of each call of `bytes`, with the position after it. */
  readonly times: { readonly to: number; readonly at: number }[] = []
  ended: StreamEnd | undefined
  #length = 0

  bytes(view: Uint8Array, at: number): void {
    this.#mustBeOpen()
    this.#parts.push(Buffer.from(view))
    this.#length += view.length
    this.times.push({ to: this.#length, at })
  }

  hole(length: number): void {
    this.#mustBeOpen()
    this.holes.push({ at: this.#length, length })
  }

  end(_at: number, how: StreamEnd): void {
    this.#mustBeOpen()
    this.ended = how
  }

  /** All bytes; holes have none. */
  get all(): Buffer {
    return Buffer.concat(this.#parts)
  }

  get text(): string {
    return this.all.toString('latin1')
  }

  get missing(): number {
    return this.holes.reduce((sum, { length }) => sum + length, 0)
  }

  #mustBeOpen(): void {
    if (this.ended !== undefined) throw new Error('called after the end')
  }
}

export interface CollectedConnection {
  readonly connection: Connection
  readonly client: CollectedStream
  readonly nsqd: CollectedStream
}

export const PORTS: Ports = { nsqd: [4150], others: true }

/** Returns a reassembly, and the connections that it reports. */
export function listen(ports: Ports = PORTS) {
  const connections: CollectedConnection[] = []
  const reassembly = new Reassembly(ports, (connection) => {
    const collected = { connection, client: new CollectedStream(), nsqd: new CollectedStream() }
    connections.push(collected)
    return { fromClient: collected.client, fromNsqd: collected.nsqd }
  })
  return { connections, reassembly }
}

export function reassemble(file: Uint8Array, ports: Ports = PORTS, pieceBytes = file.length) {
  const { connections, reassembly } = listen(ports)
  const packets = new CapturedPackets(reassembly)
  const reader = new CaptureReader(packets)
  for (let at = 0; at < file.length; at += pieceBytes) {
    reader.write(file.subarray(at, at + pieceBytes))
  }
  const cutOff = reader.end()
  reassembly.end()
  return { connections, packets, cutOff }
}
