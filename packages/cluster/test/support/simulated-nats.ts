import type { Random } from '@tsq/testing'
import { Network, type ProcessClock, type Scheduler, type Timeline } from '@tsq/testing/simulation'

import {
  type Bus,
  type BusHandler,
  type CatalogStore,
  NotDelivered,
  type StoredValue,
} from '../../src/replication/transport.ts'
import type { ReplicaStreams } from '../../src/replication/stream/replica-streams.ts'
import type { Cluster } from '../../src/replication/cluster.ts'
import { MemoryStreams } from '../replication/stream/memory-streams.ts'
import type { Machines } from './machines/machines.ts'
import type { SpaceWatch } from '../../src/replication/nats/space/space-watch.ts'
import { type ServerDisk, watchDisks } from './server-disks.ts'
import type { SimulatedNetwork } from './simulated-network.ts'

/** Small, so that records and forwarded batches are split. */
export const PAYLOAD_BYTES = 4_096
const REQUEST_MS = 6_000
const PRESENCE_MS = 1_000
/** How long NATS takes to list streams while one of them has no leader. */
const SLOW_LIST_MS = 4_000

export class MemoryCatalog {
  readonly values = new Map<string, StoredValue>()
  last = 0

  firstFrom(revision: number): StoredValue | undefined {
    return [...this.values.values()].find((one) => one.revision >= revision)
  }

  put(key: string, value: Buffer, revision: number): number | undefined {
    if ((this.values.get(key)?.revision ?? 0) !== revision) return undefined
    this.values.delete(key)
    this.values.set(key, { revision: ++this.last, value })
    return this.last
  }
}

/** A NATS cluster that delays, reorders and loses requests and responses, and can lose its quorum. */
export class SimulatedNats {
  readonly nodes = new MemoryStreams()
  readonly shards = new MemoryStreams()
  catalog = new MemoryCatalog()
  readonly schedules = new MemoryCatalog()
  /** What the nodes are told about the free space. It limits nothing. */
  space: ReplicaStreams['space']
  /** By node id. If set before the nodes start, they refuse publishes as these fill. */
  readonly serverDisks = new Map<number, ServerDisk>()
  readonly links = new Set<Link>()
  /** The processes that accept direct connections, by address. */
  readonly networks = new Map<string, SimulatedNetwork>()
  /** If set before the nodes start, they use its servers and its network in place of a {@link Link}. */
  machines: Machines | undefined
  linkCount = 0
  noQuorumUntilMs = 0
  /** The chance that one transfer is lost, and also that it takes seconds. */
  trouble = 0
  readonly timeline: Timeline
  readonly random: Random
  /** The paths between nodes and NATS, and those between nodes. */
  readonly clientPaths: Network
  readonly directPaths: Network

  constructor(timeline: Timeline, random: Random) {
    this.timeline = timeline
    this.random = random
    const delayUpTo = (maxMs: number) => () =>
      random.chance(this.trouble) ? random.between(500, 7_000) : random.between(1, maxMs)
    this.clientPaths = new Network(random, { loss: () => this.trouble, delayMs: delayUpTo(25) })
    this.directPaths = new Network(random, { delayMs: delayUpTo(10) })
  }

  /** The server that leads these streams fails, and the others take `ms` to elect new leaders. */
  elect(streamNames: readonly string[], ms: number): void {
    for (const name of streamNames) {
      const { leaderless } = this.shards.byName.has(name) ? this.shards : this.nodes
      leaderless.add(name)
      this.timeline.after(ms, () => leaderless.delete(name))
    }
  }
}

/** One process's connection. */
export class Link implements Bus {
  readonly maxBodyBytes = PAYLOAD_BYTES
  cutUntilMs = 0
  /** Responses are held back until then. */
  deafUntilMs = 0
  /** Reads of records take this much longer. */
  readDelayMs = 0
  /** Of the records that it has been sent. */
  readBytes = 0
  #spaceWatch: SpaceWatch | undefined
  readonly #id: string
  readonly #nats: SimulatedNats
  readonly #clock: ProcessClock
  readonly #handlers = new Map<string, BusHandler>()
  readonly #input: Scheduler = {
    after: (ms, run) => this.#clock.after(Math.max(ms, this.deafUntilMs - this.#clock.now()), run),
  }

  constructor(nats: SimulatedNats, clock: ProcessClock) {
    this.#nats = nats
    this.#clock = clock
    this.#id = String(++nats.linkCount)
    nats.links.add(this)
  }

  get cluster(): Cluster {
    const nats = this.#nats
    const [catalog, schedules] = (['catalog', 'schedules'] as const).map((name): CatalogStore => ({
      firstFrom: (revision) => this.#call(async () => nats[name].firstFrom(revision)),
      put: (...args) => this.#call(async () => nats[name].put(...args)),
    })) as [CatalogStore, CatalogStore]
    const servers = () =>
      Array.from(nats.serverDisks.values(), ({ name }) => {
        const refusal = this.#spaceWatch?.refusalWithout(name)
        return { name, synced: true, ...(refusal && { refusal_if_stopped: refusal }) }
      })
    return {
      replicaStreams: this.#streams(nats.nodes),
      transport: { shards: this.#streams(nats.shards), catalog, schedules, bus: this },
      maxRecordBytes: PAYLOAD_BYTES,
      isSynced: true,
      enableReserve: (clock, nodeId) => {
        this.#spaceWatch = watchDisks(nats.serverDisks, nodeId, this, clock)
      },
      health: {
        get snapshot() {
          return { servers: servers(), monitor_errors: [], streams: [], streams_age_ms: 0 }
        },
        start: () => undefined,
      },
      error: '',
      close: async () => this.close(),
    }
  }

  close(): void {
    this.#nats.links.delete(this)
  }

  #streams(replicaStreams: MemoryStreams): ReplicaStreams {
    // A stream without a leader does not respond to its writer.
    const callLeader = <T>(streamName: string, run: () => Promise<T>) =>
      this.#call(run, () => (replicaStreams.leaderless.has(streamName) ? Infinity : 0))
    const listMs = () => (replicaStreams.leaderless.size > 0 ? SLOW_LIST_MS : 0)
    const space = () => this.#nats.space
    return {
      get space() {
        return space()
      },
      fullBecause: () => this.#spaceWatch?.refusal,
      replicasOf: () => replicaStreams.replicasOf(),
      presence: {
        id: this.#id,
        // A node asks about its predecessor on the same disk, which has always ended.
        mayBeConnected: async (id) =>
          replicaStreams === this.#nats.shards && this.#mayBeConnected(id),
      },
      describe: (streamName) => callLeader(streamName, () => replicaStreams.describe(streamName)),
      list: () => this.#call(() => replicaStreams.list(), listMs),
      create: (...args) => this.#call(() => replicaStreams.create(...args)),
      delete: (streamName) => this.#call(() => replicaStreams.delete(streamName)),
      purge: (...args) => this.#call(() => replicaStreams.purge(...args)),
      lastOwner: (streamName) => this.#call(() => replicaStreams.lastOwner(streamName)),
      peek: (streamName) => this.#call(() => replicaStreams.peek(streamName)),
      read: async (...args) => {
        const page = await this.#call(
          () => replicaStreams.read(...args),
          () => this.readDelayMs,
        )
        for (const { record } of page) this.readBytes += record.length
        return page
      },
      recover: (...args) => this.#call(() => replicaStreams.recover(...args)),
      stream: (streamName) => ({
        append: (record, last) => {
          const copy = Buffer.from(record)
          return callLeader(streamName, () => replicaStreams.stream(streamName).append(copy, last))
        },
        firstFrom: (number) =>
          callLeader(streamName, () => replicaStreams.stream(streamName).firstFrom(number)),
        reconnect: () => undefined,
      }),
    }
  }

  #mayBeConnected(id: string): Promise<boolean> {
    const isConnected = async () =>
      id !== this.#id && [...this.#nats.links].some((link) => link.#id === id)
    return this.#exchange<boolean>(PRESENCE_MS, (respond) => respond(isConnected())).catch(
      () => true,
    )
  }

  #send(receiver: Scheduler, arrive: () => void): void {
    const { clientPaths, timeline } = this.#nats
    if (timeline.now >= this.cutUntilMs) clientPaths.send(receiver, arrive)
  }

  #toServer(arrive: () => void): void {
    this.#send(this.#nats.timeline, arrive)
  }

  #toClient(arrive: () => void): void {
    this.#send(this.#input, arrive)
  }

  #exchange<T>(timeoutMs: number, serve: (respond: (result: Promise<T>) => void) => void) {
    return new Promise<T>((resolve, reject) => {
      const cancel = this.#clock.after(timeoutMs, () => reject(new Error('timeout')))
      this.#toServer(() =>
        serve((result) => {
          result.catch(() => undefined)
          this.#toClient(() => {
            cancel()
            result.then(resolve, reject)
          })
        }),
      )
    })
  }

  /** @param busyMs how long NATS takes to respond. */
  #call<T>(run: () => Promise<T>, busyMs = () => 0): Promise<T> {
    return this.#exchange(REQUEST_MS, (respond) => {
      const { timeline, noQuorumUntilMs } = this.#nats
      const ms = timeline.now < noQuorumUntilMs ? Infinity : busyMs()
      if (ms === Infinity) return
      const result = run()
      // The scenario may end before the response is sent.
      result.catch(() => undefined)
      if (ms === 0) respond(result)
      else timeline.after(ms, () => respond(result))
    })
  }

  #subscribers(subject: string): Link[] {
    return [...this.#nats.links].filter((link) => link.#handlers.has(subject))
  }

  publish(subject: string, body: Uint8Array): void {
    this.#toServer(() => {
      for (const link of this.#subscribers(subject)) {
        const arrive = () => link.#handle(subject, body, () => undefined)
        if (link !== this) link.#toClient(arrive)
        // The echo to the sender.
        else if (this.#nats.timeline.now >= this.cutUntilMs) this.#input.after(1, arrive)
      }
    })
  }

  subscribe(subject: string, handler: BusHandler): void {
    this.#handlers.set(subject, handler)
  }

  #handle(subject: string, body: Uint8Array, respond: (body: Uint8Array) => void): void {
    this.#handlers.get(subject)!(Buffer.from(body), respond)
  }

  request(subject: string, body: Uint8Array, timeoutMs: number): Promise<Buffer> {
    if (body.length > PAYLOAD_BYTES) throw new RangeError('maximum payload exceeded')
    const copy = Buffer.from(body)
    return this.#exchange(timeoutMs, (respond) => {
      const [link] = this.#subscribers(subject)
      if (link === undefined) {
        respond(Promise.reject(new NotDelivered('no responders')))
        return
      }
      link.#toClient(() =>
        link.#handle(subject, copy, (response) =>
          link.#toServer(() => respond(Promise.resolve(Buffer.from(response)))),
        ),
      )
    })
  }
}
