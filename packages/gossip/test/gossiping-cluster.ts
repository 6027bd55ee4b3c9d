import type { NodeMeta } from '../src/node-meta.ts'
import type { Directory } from '../src/directory.ts'
import { Gossip, type GossipContext } from '../src/gossip.ts'
import { Random } from '@tsq/testing'

export function aboutNode(more: Partial<NodeMeta> = {}): NodeMeta {
  return {
    startedAt: 1_000,
    broadcastAddress: '10.0.0.1',
    hostname: 'one',
    tcpPort: 4150,
    httpPort: 4151,
    version: '1.3.0',
    topologyZone: '',
    topologyRegion: '',
    ...more,
  }
}

interface Node {
  readonly name: string
  readonly about: NodeMeta
  readonly gossip: Gossip
  /** Its clock skew. */
  readonly aheadMs: number
}

type Topics = Readonly<Record<string, readonly string[]>>

/** An in-memory gossip cluster. Messages are reordered, and some broadcasts are lost. */
export class GossipingCluster {
  readonly #random: Random
  /** The fraction of broadcasts that are lost. */
  loss: number
  readonly #nodes = new Map<string, Node>()
  readonly #dead = new Set<string>()
  /** Nodes that reach each other, but none of the others. */
  readonly #cutOff = new Set<string>()
  #inFlight: (() => void)[] = []
  nowMs = 1_000_000
  /** The limit on topics and channels that a node accepts. */
  maxListed = 100_000

  constructor(seed = 1, loss = 0) {
    this.#random = new Random(seed)
    this.loss = loss
  }

  get names(): string[] {
    return [...this.#nodes.keys()].filter((name) => !this.#dead.has(name))
  }

  directory(name: string): Directory {
    return this.gossip(name).directory
  }

  gossip(name: string): Gossip {
    return this.#nodes.get(name)!.gossip
  }

  /** Starts a node that joins the first one. */
  start(name: string, topics: Topics = {}, more: Partial<NodeMeta> = {}, aheadMs = 0): Gossip {
    const context: GossipContext = {
      now: () => this.nowMs + aheadMs,
      soon: (run) => this.#inFlight.push(run),
      packetBytes: () => 1_200,
      broadcast: (bytes) => {
        for (const other of this.names) {
          if (other === name || this.#random.chance(this.loss)) continue
          this.#send(name, other, Buffer.from(bytes))
        }
      },
      send: (other, _kind, write) => this.#send(name, other, Buffer.from(write())),
    }
    const gossip = new Gossip(context, this.maxListed)
    const port = 4_150 + 10 * this.#nodes.size
    const about = aboutNode({ tcpPort: port, httpPort: port + 1, startedAt: this.nowMs, ...more })
    const lists = Object.entries(topics).map(
      ([topic, channels]) => [topic, new Set(channels)] as const,
    )
    gossip.start(name, about, '10.0.0.1:7946', new Map(lists))
    const peer = this.names.find((other) => this.#reaches(name, other))
    this.#nodes.set(name, { name, about, gossip, aheadMs })
    if (peer !== undefined) this.compare(name, peer, true)
    for (const other of this.names) {
      if (other !== name && this.#reaches(name, other)) this.#meet(name, other)
    }
    return gossip
  }

  /** Kills a node. The others notice. */
  kill(name: string): void {
    this.#dead.add(name)
    for (const other of this.names) this.gossip(other).nodeDied(name)
  }

  /** A node that was only thought dead is back. */
  revive(name: string): void {
    const others = this.names
    this.#dead.delete(name)
    const { about } = this.#nodes.get(name)!
    for (const other of others) this.gossip(other).nodeJoined(name, about, '10.0.0.1:7946')
  }

  /** Partitions a node from the majority. Each side declares the other dead. */
  cut(name: string): void {
    if (this.#cutOff.has(name)) return
    this.#cutOff.add(name)
    for (const other of this.names) {
      if (other === name) continue
      if (this.#reaches(name, other)) {
        this.#meet(name, other)
        continue
      }
      this.gossip(other).nodeDied(name)
      this.gossip(name).nodeDied(other)
    }
  }

  /** Heals the partition. */
  heal(): void {
    const cutOff = this.names.filter((name) => this.#cutOff.has(name))
    const others = this.names.filter((name) => !this.#cutOff.has(name))
    this.#cutOff.clear()
    for (const name of cutOff) for (const other of others) this.#meet(name, other)
    for (const name of this.names) for (const dead of this.#dead) this.gossip(name).nodeDied(dead)
  }

  /** Runs a push/pull sync between two nodes. */
  compare(one: string, other: string, join = false): void {
    if (!this.#reaches(one, other)) return
    const [first, second] = [this.gossip(one), this.gossip(other)]
    const states = [first.state(join), second.state(join)]
    second.receiveState(states[0]!, join)
    first.receiveState(states[1]!, join)
  }

  /** Delivers all messages in flight. */
  settle(): void {
    for (let i = 0; this.#inFlight.length > 0; i++) {
      if (i > 100_000) throw new Error('they never stop talking')
      const [run] = this.#inFlight.splice(this.#random.below(this.#inFlight.length), 1)
      run!()
    }
  }

  #reaches(one: string, other: string): boolean {
    return this.#cutOff.has(one) === this.#cutOff.has(other)
  }

  #meet(one: string, other: string): void {
    const came = (whom: string, who: string): void => {
      const { about } = this.#nodes.get(who)!
      this.#inFlight.push(() => {
        if (!this.#dead.has(who) && this.#reaches(who, whom))
          this.gossip(whom).nodeJoined(who, about, '10.0.0.1:7946')
      })
    }
    came(one, other)
    came(other, one)
  }

  #send(from: string, to: string, bytes: Buffer): void {
    this.#inFlight.push(() => {
      if (!this.#dead.has(to) && this.#reaches(from, to)) this.gossip(to).receive(bytes)
    })
  }
}
