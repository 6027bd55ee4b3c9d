import type { ProcessClock } from '@tsq/testing/simulation'

import type {
  Network,
  Wire,
  WireEvents,
  WireListener,
} from '../../src/partitions/direct/network.ts'
import { Flow } from './machines/paths.ts'
import type { SimulatedNats } from './simulated-nats.ts'

/** One process's direct connections. Like TCP they keep their order, but they stall, split writes, and break at any byte. */
export class SimulatedNetwork implements Network {
  readonly #accepted = new WeakSet<End>()
  /** Also its address. */
  readonly key: string
  /** Until then its packets are dropped, and they arrive afterwards if the connection still exists. */
  cutUntilMs = 0
  readonly nats: SimulatedNats
  readonly clock: ProcessClock
  readonly ends = new Set<End>()
  #listener: WireListener | undefined

  constructor(nats: SimulatedNats, clock: ProcessClock, key: string) {
    this.nats = nats
    this.clock = clock
    this.key = key
    nats.networks.set(key, this)
  }

  listen(listener: WireListener): void {
    this.#listener = listener
  }

  connect(address: string, _: string, events: WireEvents & { onOpen(): void }): Wire {
    const near = new End(this, events)
    const cancel = this.clock.after(5_000, () => near.close())
    const peer = this.nats.networks.get(address)
    if (peer === undefined) {
      near.close()
      return near
    }
    const far = new End(peer, { onBytes() {}, onClose() {} })
    peer.#accepted.add(far)
    near.join(far)
    far.join(near)
    near.send(() => {
      if (peer.#listener?.isKnown(this.key) !== true) return far.close()
      far.events = peer.#listener.onWire(this.key, far)
      far.send(() => {
        cancel()
        events.onOpen()
      })
    })
    return near
  }

  /** Resets every connection, as a proxy or a firewall may. */
  reset(): void {
    for (const end of this.ends) end.reset()
  }

  stopListening(): void {
    this.nats.networks.delete(this.key)
    for (const end of this.ends) if (this.#accepted.has(end)) end.close()
  }

  close(): void {
    this.nats.networks.delete(this.key)
    for (const end of this.ends) end.close()
  }
}

class End implements Wire {
  events: WireEvents
  #other: End | undefined
  readonly #network: SimulatedNetwork
  #isClosed = false
  #outgoing: Pick<Flow, 'send'> | undefined

  constructor(network: SimulatedNetwork, events: WireEvents) {
    this.#network = network
    this.events = events
    network.ends.add(this)
  }

  join(other: End): void {
    const [near, far] = [this.#network, other.#network]
    const cutMs = () => Math.max(near.cutUntilMs, far.cutUntilMs) - near.nats.timeline.now
    this.#other = other
    const { machines, directPaths } = near.nats
    if (machines === undefined) {
      this.#outgoing = directPaths.pipe(far.clock, cutMs)
      return
    }
    const [from, to] = [machines.machineOf(near.clock), machines.machineOf(far.clock)]
    this.#outgoing = new Flow(machines.paths, from, to, 'nsqd', far.clock)
  }

  write(bytes: Buffer): void {
    if (this.#isClosed) return
    const { random, trouble } = this.#network.nats
    const other = this.#other!
    const split = random.chance(0.2) ? random.below(bytes.length) : 0
    for (const part of split > 0 ? [bytes.subarray(0, split), bytes.subarray(split)] : [bytes]) {
      this.send(() => {
        if (random.chance(trouble)) return this.reset()
        other.events.onBytes(Buffer.from(part))
      }, part.length)
    }
  }

  /** Runs `arrive` in the other process, after all that was sent before. */
  send(arrive: () => void, bytes = 0): void {
    this.#outgoing!.send(() => this.#other!.#isClosed || arrive(), bytes)
  }

  close(): void {
    if (this.#isClosed) return
    this.#end()
    const other = this.#other
    if (other !== undefined) this.send(() => other.#end())
  }

  /** Loses what is in transit. */
  reset(): void {
    this.#end()
    if (this.#other !== undefined) this.#other.#end()
  }

  #end(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#network.ends.delete(this)
    this.#network.clock.soon(() => this.events.onClose('the connection has closed'))
  }
}
