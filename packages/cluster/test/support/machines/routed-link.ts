import type { Logger } from '@tsq/broker'
import { HostLookups } from '@tsq/daemon'
import type { ProcessClock } from '@tsq/testing/simulation'

import {
  LeaderEviction,
  type Placement,
} from '../../../src/replication/nats/servers/leader-eviction.ts'
import { LeaderRotation } from '../../../src/replication/nats/servers/leader-rotation.ts'
import { ServerChoice } from '../../../src/replication/nats/servers/server-choice.ts'
import { SlowLeaders } from '../../../src/replication/nats/slow-leaders.ts'
import type { ReplicaStreams, StreamView } from '../../../src/replication/stream/replica-streams.ts'
import {
  type Bus,
  type BusHandler,
  type CatalogStore,
  NotDelivered,
} from '../../../src/replication/transport.ts'
import type { Cluster } from '../../../src/replication/cluster.ts'
import { PAYLOAD_BYTES } from '../simulated-nats.ts'
import { ClientConnection } from './client-connection.ts'
import { META, type Respond } from './jetstream.ts'
import type { Machines } from './machines.ts'
import type { NatsServer } from './nats-server.ts'
import { Resolver } from './resolver.ts'

const REQUEST_MS = 6_000
const PRESENCE_MS = 1_000
const GREETING_MS = 2_000
const EMPTY = Buffer.alloc(0)

/** What `NatsLink` is to real servers. It runs the real choice of a server, and the real lookups of their names. */
export class RoutedLink implements Bus {
  readonly maxBodyBytes = PAYLOAD_BYTES
  readonly choice: ServerChoice<ClientConnection>
  readonly #machines: Machines
  readonly #machine: number
  readonly #clock: ProcessClock
  readonly #id: string
  readonly #lookups: HostLookups
  readonly #handlers = new Map<string, BusHandler>()
  readonly #slowLeaders = new SlowLeaders()

  constructor(machines: Machines, machine: number, clock: ProcessClock, logger: Logger) {
    const { nats, servers } = machines
    this.#machines = machines
    this.#machine = machine
    this.#clock = clock
    this.#id = `process.${++nats.linkCount}`
    this.#lookups = new HostLookups(new Resolver(machines, clock).lookup, clock)
    this.#handlers.set(this.#id, (_, respond) => respond(EMPTY))
    this.choice = new ServerChoice({
      urls: servers.map(({ name }) => name),
      clock,
      logger,
      random: () => nats.random.next(),
      trust: this.#slowLeaders.trust,
      connect: (index) => this.#connect(servers[index]!),
      use: (connection) => {
        for (const [subject, handler] of this.#handlers) connection.subscribe(subject, handler)
      },
    })
  }

  get trust(): SlowLeaders['trust'] {
    return this.#slowLeaders.trust
  }

  #connect(server: NatsServer): Promise<ClientConnection> {
    const { paths } = this.#machines
    const [machine, clock] = [this.#machine, this.#clock]
    return new Promise((resolve, reject) => {
      let isLate = false
      const cancel = clock.after(GREETING_MS, () => {
        isLate = true
        reject(new Error('no answer'))
      })
      const open = (): void => {
        if (isLate || !paths.connects(machine, server.machine, 'clients')) return
        if (server.clock.isPaused) return
        cancel()
        if (server.isKilled) reject(new Error('connection refused'))
        else if (server.isJetStreamOff) reject(new Error('it has no JetStream'))
        else resolve(new ClientConnection(this.#machines, machine, clock, server))
      }
      this.#lookups.lookUp(server.name, {}, (error) => {
        if (error !== null) reject(error)
        else clock.after(6 * paths.latencyMs(machine, server.machine, 'clients'), open)
      })
    })
  }

  async start(signal: AbortSignal): Promise<Cluster> {
    await this.choice.start(signal)
    return {
      replicaStreams: this.#streams('nodes'),
      transport: {
        shards: this.#streams('shards'),
        catalog: this.#store('catalog'),
        schedules: this.#store('schedules'),
        bus: this,
      },
      maxRecordBytes: PAYLOAD_BYTES,
      isSynced: true,
      health: {
        snapshot: { servers: [], monitor_errors: [], streams: [], streams_age_ms: 0 },
        start: () => undefined,
      },
      error: '',
      close: async () => this.choice.close(),
    }
  }

  #call<T>(bytes: number, serve: (entry: NatsServer, respond: Respond<T>) => void): Promise<T> {
    const { connection, failure } = this.choice
    if (connection === undefined) return Promise.reject(new Error(failure))
    return connection.exchange(bytes, REQUEST_MS, serve)
  }

  #read<T>(group: string, run: () => Promise<T>): Promise<T> {
    return this.#call(0, (entry, respond) =>
      this.#machines.jetStream.read(entry, group, run, respond),
    )
  }

  #change(group: string, run: () => Promise<void>): Promise<void> {
    return this.#call(0, (entry, respond) =>
      this.#machines.jetStream.change(entry, group, run, respond),
    )
  }

  #replaceLeader(group: string): void {
    this.#slowLeaders.replace(group, this.#clock.now(), (successor) =>
      this.#stepDown(group, successor),
    )
  }

  #stepDown(group: string, preferred: string | undefined): Promise<boolean> {
    return this.#call(0, (entry, respond) =>
      this.#machines.jetStream.stepDown(entry, group, respond, preferred),
    )
  }

  #stepDownThroughAll(group: string, preferred: string): void {
    for (const connection of this.choice.connections) {
      connection
        .exchange<boolean>(0, REQUEST_MS, (entry, respond) =>
          this.#machines.jetStream.stepDown(entry, group, respond, preferred),
        )
        .catch(() => undefined)
    }
  }

  #readDirect<T>(group: string, run: () => Promise<T>, bytesOf: (result: T) => number): Promise<T> {
    const sized = async (): Promise<[T, number]> => {
      const result = await run()
      return [result, bytesOf(result)]
    }
    return this.#call(0, (entry, respond) =>
      this.#machines.jetStream.readDirect(entry, group, sized, respond),
    )
  }

  #store(name: 'catalog' | 'schedules'): CatalogStore {
    const { nats, jetStream } = this.#machines
    return {
      firstFrom: (revision) => this.#read(name, async () => nats[name].firstFrom(revision)),
      put: (key, value, revision) =>
        this.#call(value.length, (entry, respond) => {
          const put = async () => nats[name].put(key, value, revision)
          jetStream.publish(entry, name, value.length, put, respond)
        }),
    }
  }

  #streams(kind: 'nodes' | 'shards'): ReplicaStreams {
    const { nats, jetStream } = this.#machines
    const streams = nats[kind]
    const groupOf = (name: string): string => (streams.byName.has(name) ? `${kind} ${name}` : META)
    const describe = (name: string) => this.#read(groupOf(name), () => streams.describe(name))
    const rotation = new LeaderRotation({
      clock: this.#clock,
      trust: this.trust,
      stepDown: (group, successor) => this.#stepDown(group, successor),
      describe: (group) => this.#read(group, async () => undefined),
    })
    const eviction = new LeaderEviction({
      trust: this.trust,
      now: () => this.#clock.now(),
      stepDown: (group, successor) => this.#stepDownThroughAll(group, successor),
    })
    const append = async (name: string, record: Buffer, expected: number) => {
      const run = () => streams.stream(name).append(record, expected)
      const last = () => streams.byName.get(name)?.last ?? expected
      eviction.check()
      const handover = rotation.handoverOf(groupOf(name))
      if (handover !== undefined) await handover
      const startMs = this.#clock.now()
      this.#slowLeaders.writing(groupOf(name), startMs)
      const condition = { expected, last, conflict: undefined }
      const number = await this.#call<number | undefined>(record.length, (entry, respond) =>
        jetStream.publish(entry, groupOf(name), record.length, run, respond, condition),
      )
      if (number === undefined) return undefined
      const [group, nowMs] = [groupOf(name), this.#clock.now()]
      const isLeaderSlow = this.#slowLeaders.acknowledged(group, record.length, startMs, nowMs)
      const rotates = rotation.acknowledged(group, nowMs - startMs)
      if (isLeaderSlow && !rotates) this.#replaceLeader(group)
      return number
    }
    return {
      presence: { id: this.#id, mayBeConnected: (id) => this.#mayBeConnected(id) },
      describe,
      peek: (name) =>
        this.#readDirect(
          groupOf(name),
          () => streams.peek(name),
          ({ last }) => last?.record.length ?? 0,
        ),
      list: async () => {
        const views = await this.#call<StreamView[]>(0, (entry, respond) =>
          jetStream.list(entry, streams, groupOf, respond),
        )
        const placements: Placement[] = []
        for (const { streamName } of views.filter(({ hasLeader }) => hasLeader)) {
          const group = jetStream.group(groupOf(streamName))
          const leader = group.leaders.find((one) => group.isCurrent(one))
          const followers = group.members
            .filter((one) => one !== leader)
            .map(({ server }) => server.name)
          this.#slowLeaders.listed(groupOf(streamName), leader?.server.name, followers)
          placements.push({ stream: groupOf(streamName), leader: leader?.server.name, followers })
        }
        const unanswered = views.flatMap((view) => (view.hasLeader ? [] : groupOf(view.streamName)))
        rotation.listed(placements, unanswered)
        eviction.listed(placements, unanswered)
        return views
      },
      create: (...args) => this.#change(META, () => streams.create(...args)),
      delete: (name) => this.#change(META, () => streams.delete(name)),
      purge: (name, number) => this.#change(groupOf(name), () => streams.purge(name, number)),
      lastOwner: (name) => this.#read(groupOf(name), () => streams.lastOwner(name)),
      read: (name, from) =>
        this.#readDirect(
          groupOf(name),
          () => streams.read(name, from),
          (page) => page.reduce((sum, { record }) => sum + record.length, 0),
        ),
      recover: (name, number) => this.#read(groupOf(name), () => streams.recover(name, number)),
      stream: (name) => ({
        append: (record, last) => append(name, Buffer.from(record), last),
        firstFrom: async (number) => {
          if ((await describe(name)).last < number) return undefined
          return this.#readDirect(
            groupOf(name),
            () => streams.stream(name).firstFrom(number),
            (found) => found?.record.length ?? 0,
          )
        },
        reconnect: () => {
          if (this.#slowLeaders.areAllStalled(this.#clock.now()))
            this.choice.leave(this.#slowLeaders.leaderOf(groupOf(name)))
        },
        replaceLeader: () => {
          if (this.#slowLeaders.unanswered(groupOf(name), this.#clock.now()))
            this.#replaceLeader(groupOf(name))
        },
      }),
    }
  }

  async #mayBeConnected(id: string): Promise<boolean> {
    if (id === this.#id) return false
    try {
      await this.choice.connection?.request(id, EMPTY, PRESENCE_MS)
      return true
    } catch (error) {
      return !(error instanceof NotDelivered)
    }
  }

  publish(subject: string, body: Uint8Array): void {
    this.choice.connection?.publish(subject, body)
  }

  subscribe(subject: string, handler: BusHandler): void {
    this.#handlers.set(subject, handler)
    this.choice.connection?.subscribe(subject, handler)
  }

  async request(subject: string, body: Uint8Array, timeoutMs: number): Promise<Buffer> {
    const { connection } = this.choice
    if (connection === undefined) throw new NotDelivered('no NATS server is connected')
    return connection.request(subject, body, timeoutMs)
  }
}
