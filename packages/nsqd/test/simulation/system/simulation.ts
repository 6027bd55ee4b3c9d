import { setImmediate as turn } from 'node:timers/promises'

import { NotDurable, PublishFailure } from '@tsq/broker'
import type { ChannelName, TopicName } from '@tsq/protocol'
import { Random } from '@tsq/testing'
import { START_WALL_MS, Timeline } from '@tsq/testing/simulation'

import { ConnectionModel } from '../model/connection-model.ts'
import type { Message } from '../model/message.ts'
import { Model } from '../model/model.ts'
import { Client } from './client.ts'
import { Connection } from './connection.ts'
import { ProcessDied } from './disk.ts'
import { type Crash, KILLED, Machine } from './machine.ts'
import { DATA_PATH, Process } from './process.ts'
import { CHANNELS, type Settings, TOPICS, topicSettingsOf } from './settings.ts'
import { SyncDeadlines } from './sync-deadlines.ts'

/** With `--ack-after=memory` a message is written this long after it was acknowledged, unless something is wrong. */
const MEMORY_MS = 2_100
/** An nsqd stops within this time, whatever its clients and disk do. */
const STOPPED_MS = 100_000
/** How often topic creation is attempted, once a second. */
const MAX_TRIES = 60
/** More rounds than this without becoming idle indicate a livelock. */
const MAX_ROUNDS = 100_000

/** The simulated system: a machine with its processes, clients, the network between them, and time. */
export class Simulation {
  readonly settings: Settings
  readonly model: Model
  readonly machines: readonly [Machine] = [new Machine(1)]
  readonly clients: readonly Client[]
  random = new Random(0)
  /** The offset of the wall clocks from elapsed time. */
  wallOffsetMs = 0
  readonly #timeline = new Timeline(0)
  readonly #deadlines: SyncDeadlines
  readonly #connections = new Set<Connection>()
  /** Whether promises may be pending, so that settling must yield to the event loop. */
  #mayHavePromises = false

  private constructor(settings: Settings) {
    this.settings = settings
    this.#deadlines = new SyncDeadlines(settings)
    this.model = new Model(settings, () => this.nowMs)
    const producers = Array.from({ length: settings.producers }, (_, i) => new Client(i + 1))
    const consumers = settings.consumers.map(
      (subscription, i) => new Client(producers.length + i + 1, subscription),
    )
    this.clients = [...producers, ...consumers]
  }

  /** Starts the node, and creates the topics and channels durably. */
  static async make(settings: Settings): Promise<Simulation> {
    const sim = new Simulation(settings)
    for (const machine of sim.machines) {
      machine.files.makeFolder(DATA_PATH)
      machine.totalBytes = settings.disk.totalBytes
      sim.#start(machine)
    }
    await sim.createTopics(sim.machines)
    return sim
  }

  /** Creates the topics with their channels, as nsqd does from nsqlookupd, and waits until they are on disk. */
  async createTopics(machines: readonly Machine[]): Promise<void> {
    for (const machine of machines) {
      for (let tries = 0; !this.#createTopics(machine) && tries < MAX_TRIES; tries++) {
        await this.advance(1_000)
      }
    }
    await this.advance(5_000)
    for (const machine of machines) machine.files.writeBack(() => true)
  }

  /** Returns false while the node takes no new topics. */
  #createTopics(machine: Machine): boolean {
    try {
      for (const name of TOPICS) this.createTopic(machine, name)
      return true
    } catch {
      return false
    }
  }

  createTopic({ nodeId, process }: Machine, name: string): void {
    const topic = process!.broker.topic(name as TopicName)
    topic.changeSettings(topicSettingsOf(this.settings.rules[name]!))
    for (const channel of CHANNELS) {
      topic.channel(channel as ChannelName)
      this.model.channelCreated(nodeId, name, channel)
    }
  }

  /** Starts a step. All randomness during it comes from `random`. */
  begin(random: Random): void {
    this.random = random
  }

  // ---- Time -----------------------------------------------------------------------------------------------------

  get nowMs(): number {
    return this.#timeline.now
  }

  /** Runs everything that is ready, without advancing time. */
  async settle(): Promise<void> {
    for (let round = 0; round < MAX_ROUNDS; round++) {
      let isBusy = false
      for (const { process } of this.machines) {
        while (this.#step(process)) isBusy = true
      }
      for (const connection of this.#connections) {
        if (connection.transfer()) isBusy = true
      }
      this.#handleCrashes()
      if (isBusy) continue
      if (!this.#mayHavePromises) return
      await turn()
      if (!this.machines.some(({ process }) => process?.isRunning && process.clock.isBusy)) return
    }
    this.model.violate('nsqd becomes idle', 'there is always more work')
  }

  /** Runs one callback. Whatever it throws would end the process. */
  #step(process: Process | undefined): boolean {
    if (process?.isRunning !== true) return false
    try {
      return process.clock.step()
    } catch (error) {
      if (!process.isDead) this.model.violate('no exception is uncaught', (error as Error).stack!)
      return false
    }
  }

  /** Runs only some of what is ready. */
  runSome(callbacks: number): void {
    for (const connection of this.#connections) connection.transfer()
    for (const { process } of this.machines) {
      for (let i = 0; i < callbacks; i++) this.#step(process)
    }
    this.#handleCrashes()
  }

  /** Advances time, and runs everything that becomes due. */
  async advance(ms: number): Promise<void> {
    const untilMs = this.nowMs + ms
    await this.settle()
    while (this.model.violation === undefined) {
      // In whole ms, since fractions would never add up exactly.
      let next = Math.min(untilMs, Math.ceil(this.#timeline.nextMs))
      for (const { startsMs } of this.machines) next = Math.min(next, startsMs ?? Infinity)
      this.#timeline.advance(Math.max(next - this.nowMs, 0))
      for (const machine of this.machines) {
        if (machine.startsMs !== undefined && machine.startsMs <= this.nowMs) this.#start(machine)
      }
      await this.settle()
      if (next >= untilMs) break
    }
  }

  /** Shuts a process down gracefully, unless it dies first. */
  async stop(process: Process): Promise<void> {
    const hadPromises = this.#mayHavePromises
    this.#mayHavePromises = true
    const stopping = { isDone: false }
    const finish = (): void => {
      stopping.isDone = true
    }
    process.stop().then(finish, finish)
    const latestMs = this.nowMs + STOPPED_MS
    while (!stopping.isDone && !process.isDead && this.nowMs < latestMs) {
      await this.settle()
      // Time stands still after a violation, so a sync would never end.
      if (this.model.violation !== undefined) break
      if (!stopping.isDone) await this.advance(100)
    }
    this.#mayHavePromises = hadPromises
    if (stopping.isDone || process.isDead) return
    this.model.violate('nsqd shuts down gracefully', `it did not within ${STOPPED_MS} ms`)
  }

  /** Sets the wall clocks. */
  setClock(ms: number): void {
    this.wallOffsetMs += ms
    this.model.clockForwardMs += Math.max(ms, 0)
    this.model.clockBackMs += Math.max(-ms, 0)
    for (const { process } of this.machines) process?.clock.shiftWall(ms)
  }

  // ---- Clients --------------------------------------------------------------------------------------------------

  /**
   * Connects a client if necessary. Returns whether it is connected.
   *
   * @param nodeId the node to connect to; by default any running one.
   */
  connect(client: Client, nodeId?: number): boolean {
    if (client.connection !== undefined) return true
    const alive = this.machines.filter(({ process }) => process !== undefined)
    const machine =
      alive.find((candidate) => candidate.nodeId === nodeId) ?? alive[client.number % alive.length]
    if (machine === undefined) return false
    const connectionModel = new ConnectionModel(client.number, machine.nodeId)
    const connection = new Connection(machine.process!, this.model, connectionModel, {
      onMessage: (id) => client.onMessage(id),
      onHeartbeat: () => client.onHeartbeat(),
      onClosed: () => {
        this.#connections.delete(connection)
        if (client.connection === connection) client.onClosed()
      },
    })
    this.#connections.add(connection)
    machine.process!.open(connection)
    client.begin(connection)
    return true
  }

  get connections(): Iterable<Connection> {
    return this.#connections
  }

  /** Models an HTTP request to a machine's process. If the process dies, no response arrives. */
  request<T>({ process }: Machine, response: Promise<T>, take: (response: T) => void): void {
    const onResponse = (value: T): void => {
      if (!process!.isDead) take(value)
    }
    const fail = (error: Error): void => {
      if (process!.isDead || error instanceof PublishFailure) return
      // A log that closes may be unable to keep the change, which nsqd reports with a 503.
      if (error instanceof NotDurable && process!.isStopping) return
      this.model.violate('nsqd has no internal error', error.stack!)
    }
    response.then(onResponse, fail)
  }

  // ---- Processes ------------------------------------------------------------------------------------------------

  #start(machine: Machine): void {
    const { nodeId, files, crash } = machine
    machine.startsMs = undefined
    machine.crash = KILLED
    const { hasJournal, maxLatencyMs } = this.settings.disk
    this.#deadlines.starts(machine, this.nowMs)
    try {
      machine.process = new Process({
        nodeId,
        files,
        volume: {
          hasJournal,
          totalBytes: () => machine.totalBytes,
          onFull: () => void (machine.lastFaultMs = Infinity),
        },
        maxLatencyMs,
        timeline: this.#timeline,
        wallMs: START_WALL_MS + this.nowMs + this.wallOffsetMs,
        seed: this.random.below(2 ** 32),
        options: this.settings.options,
        maxHeld: this.settings.maxHeld,
        ...(crash.dieAfter === undefined ? {} : { dieAfter: crash.dieAfter }),
        onBug: (text) => this.model.violate('nsqd has no internal error', text),
      })
    } catch (error) {
      if (error instanceof ProcessDied) this.#handleCrash(machine)
      else this.model.violate('nsqd starts after any crash', (error as Error).stack!)
      return
    }
    this.model.restarted(nodeId, machine.process.broker, machine.metadataDurableMs)
    machine.metadataDurableMs = Infinity
  }

  /** Kills the machine's process. */
  kill(machine: Machine, crash: Crash): void {
    machine.crash = crash
    machine.process?.die()
    this.#handleCrashes()
  }

  #handleCrashes(): void {
    for (const machine of this.machines)
      if (machine.process?.isDead === true) this.#handleCrash(machine)
  }

  #handleCrash(machine: Machine): void {
    const { nodeId, crash } = machine
    machine.process = undefined
    for (const connection of this.#connections) {
      if (connection.connectionModel.nodeId === nodeId) connection.reset()
    }
    const isContiguous = crash.afterPowerCut === undefined || this.#isSynced(machine)
    const metadataDurableMs =
      isContiguous && machine.isRecovered(this.nowMs) ? this.nowMs - 1 : -Infinity
    this.model.crashed(nodeId, {
      operatorDurableMs: metadataDurableMs,
      keepsDeadLetters: this.settings.expectedAckAfter !== 'memory',
      isPowerCut: crash.afterPowerCut !== undefined,
      keeps: (message) => this.#isKept(machine, message),
      durableMs: crash.afterPowerCut === undefined ? machine.checkpointedMs(this.nowMs) : -Infinity,
    })
    // The previous process may have died during startup, before the model saw its state.
    machine.metadataDurableMs = Math.min(machine.metadataDurableMs, metadataDurableMs)
    if (crash.afterPowerCut !== undefined) machine.files = crash.afterPowerCut(machine.files)
    machine.startsMs = this.nowMs + crash.downMs
  }

  /** Whether `--ack-after` guarantees that an acknowledged message survives this crash. */
  #isKept(machine: Machine, message: Message): boolean {
    if (this.#deadlines.isSynced(machine, message, this.nowMs)) return true
    const { ackedMs } = message
    if (machine.crash.afterPowerCut !== undefined) return this.#isSynced(machine)
    if (this.settings.expectedAckAfter !== 'memory') return true
    return ackedMs < this.nowMs - MEMORY_MS && machine.lastFaultMs < ackedMs
  }

  /** Whether everything acknowledged has been synced to the device. */
  #isSynced({ hasIgnoredSyncs }: Machine): boolean {
    return this.settings.expectedAckAfter === 'fsync' && !hasIgnoredSyncs
  }
}
