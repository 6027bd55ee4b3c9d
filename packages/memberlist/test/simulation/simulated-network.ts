import { Random } from '@tsq/testing'
import { Network, type Pipe, Timeline } from '@tsq/testing/simulation'

import type { Endpoint, Stream, StreamListener } from '../../src/core/environment.ts'
import { formatEndpoint } from '../../src/core/address.ts'
import type { SimulatedMember } from './simulated-member.ts'

export interface NetworkConditions {
  readonly minDelayMs: number
  readonly maxDelayMs: number
  /** The fractions of packets that are lost and duplicated. Streams are reliable. */
  readonly loss: number
  readonly repeated: number
}

export const HEALTHY: NetworkConditions = { minDelayMs: 0.1, maxDelayMs: 1, loss: 0, repeated: 0 }

type Transport = 'packet' | 'stream'

export class SimulatedNetwork {
  readonly time = new Timeline(0)
  readonly random: Random
  readonly names = new Map<string, string[]>()
  conditions = HEALTHY
  packets = 0
  /** Whether traffic from one member reaches another. */
  isOpen: (from: SimulatedMember, to: SimulatedMember, transport: Transport) => boolean = () => true
  readonly #members = new Map<string, SimulatedMember>()
  readonly #paths: Network

  constructor(seed: number) {
    this.random = new Random(seed)
    this.#paths = new Network(this.random, {
      loss: () => this.conditions.loss,
      duplication: () => this.conditions.repeated,
      delayMs: () => this.#delayMs(),
    })
  }

  add(member: SimulatedMember): void {
    this.#members.set(formatEndpoint(member.endpoint.address, member.endpoint.port), member)
  }

  remove(member: SimulatedMember): void {
    this.#members.delete(formatEndpoint(member.endpoint.address, member.endpoint.port))
  }

  #at({ address, port }: Endpoint): SimulatedMember | undefined {
    return this.#members.get(formatEndpoint(address, port))
  }

  #delayMs(): number {
    const { minDelayMs, maxDelayMs } = this.conditions
    return minDelayMs + this.random.next() * (maxDelayMs - minDelayMs)
  }

  send(from: SimulatedMember, packet: Buffer, to: Endpoint): void {
    this.packets++
    this.#paths.send(this.time, () => {
      const target = this.#at(to)
      if (target === undefined || !this.isOpen(from, target, 'packet')) return
      target.receive(Buffer.from(packet), from.endpoint)
    })
  }

  /** Connects after a round trip. An unused address refuses the connection, and across a partition it hangs. */
  connect(from: SimulatedMember, to: Endpoint, listener: StreamListener): Stream {
    const dialer = new StreamEnd(this, from, listener)
    this.time.after(2 * this.#delayMs(), () => {
      const target = this.#at(to)
      if (target === undefined) return dialer.closed(new Error('connect ECONNREFUSED'))
      if (!this.isOpen(from, target, 'stream') || !this.isOpen(target, from, 'stream')) return
      target.arrive(() => {
        const acceptor = new StreamEnd(this, target)
        acceptor.listener = target.accept(acceptor, { address: from.endpoint.address, port: 1 })
        dialer.join(acceptor)
        acceptor.join(dialer)
      })
    })
    return dialer
  }

  pipe(): Pipe {
    return this.#paths.pipe(this.time)
  }

  later(run: () => void): void {
    this.time.after(this.#delayMs(), run)
  }
}

/** One side of a connection. What it writes arrives in order. */
class StreamEnd implements Stream {
  listener: StreamListener | undefined
  readonly #network: SimulatedNetwork
  readonly #owner: SimulatedMember
  readonly #outgoing: Pipe
  #peer: StreamEnd | undefined
  #written: Buffer[] = []
  #hasEnded = false
  #peerHasEnded = false
  #isClosed = false

  constructor(network: SimulatedNetwork, owner: SimulatedMember, listener?: StreamListener) {
    this.#network = network
    this.#owner = owner
    this.#outgoing = network.pipe()
    this.listener = listener
  }

  join(peer: StreamEnd): void {
    this.#peer = peer
    this.#flush()
  }

  write(bytes: Buffer): void {
    this.#written.push(bytes)
    this.#flush()
  }

  end(): void {
    this.#hasEnded = true
    this.#flush()
  }

  abort(): void {
    const peer = this.#peer
    this.closed(undefined)
    if (peer !== undefined) this.#network.later(() => peer.closed(undefined))
  }

  #flush(): void {
    const peer = this.#peer
    if (peer === undefined || (this.#written.length === 0 && !this.#hasEnded)) return
    const bytes = Buffer.concat(this.#written)
    const hasEnded = this.#hasEnded
    this.#written = []
    this.#outgoing.send(() => peer.#owner.arrive(() => peer.#receive(bytes, hasEnded)))
  }

  #receive(bytes: Buffer, isLast: boolean): void {
    if (this.#isClosed) return
    if (bytes.length > 0) this.listener?.onBytes(bytes)
    this.#peerHasEnded ||= isLast
    if (this.#peerHasEnded && this.#hasEnded) this.closed(undefined)
    else if (this.#peerHasEnded) this.end()
  }

  closed(error: Error | undefined): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#network.later(() => this.#owner.arrive(() => this.listener?.onClose(error)))
  }
}
