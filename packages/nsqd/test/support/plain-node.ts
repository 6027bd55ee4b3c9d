import { Broker, type MemoryFiles, SCHEDULES_FOLDER, waitOutGrace } from '@tsq/broker'
import { silentLogger } from '@tsq/daemon'
import type { Random } from '@tsq/testing'
import { ProcessClock, type Timeline } from '@tsq/testing/simulation'

import { jobSettingsOn } from '../../src/declare/job-settings.ts'
import { FlowMonitor } from '../../src/flow/monitor.ts'
import type { NsqdOptions } from '../../src/options/options.ts'
import { openLocal, type OpenSchedules } from '../../src/schedules/open.ts'
import { QueueSchedules } from '../../src/schedules/queue/queue-schedules.ts'
import { type Sessions, sessionsFor } from '../../src/session/sessions.ts'
import type { Transport } from '../../src/session/transport.ts'
import { ownScheduleCalls } from './schedule-calls.ts'

/** The counterpart of `SimulatedNode` without replication: one process, from its start to its end. */
export class PlainNode {
  readonly name: string
  readonly files: MemoryFiles
  readonly clock: ProcessClock
  readonly broker: Broker
  readonly flow: FlowMonitor
  readonly sessions: Sessions
  readonly queueSchedules: QueueSchedules
  readonly replication = undefined
  readonly notes: string[] = []
  schedules: OpenSchedules | undefined
  isListening = false
  readonly #options: NsqdOptions
  readonly #connections: Transport[] = []
  readonly #stopping = new AbortController()

  constructor(timeline: Timeline, random: Random, options: NsqdOptions, files: MemoryFiles) {
    const clock = new ProcessClock(timeline)
    const logger = silentLogger()
    files.clock = clock
    this.name = options.httpAddress
    this.files = files
    this.clock = clock
    this.#options = options
    this.broker = new Broker(
      { ...options, prefersNear: false },
      { files, clock, random: () => random.next(), logger },
    )
    this.flow = new FlowMonitor(this.broker)
    this.queueSchedules = new QueueSchedules({
      ...options,
      broker: this.broker,
      maxSleepMs: 15_000,
    })
    this.sessions = sessionsFor(this.broker, {
      options,
      logger,
      refusals: this.flow.refusals,
      prepareForJob: jobSettingsOn(this),
    })
    void this.#start()
  }

  async #start(): Promise<void> {
    this.schedules = await openLocal({
      broker: this.broker,
      files: this.files,
      folder: `${this.#options.dataPath}/${SCHEDULES_FOLDER}`,
      configured: new Map(),
      signal: this.#stopping.signal,
      address: () => this.name,
      ask: ownScheduleCalls(this),
      maxMsgSize: this.#options.maxMsgSize,
      maxSleepMs: 15_000,
    })
    this.isListening = true
  }

  accept(transport: Transport): void {
    this.#connections.push(transport)
    this.sessions.open(transport)
  }

  /** As `Nsqd.close` does it. */
  async stop(): Promise<void> {
    await waitOutGrace(this.broker, this.#options.shutdownGraceMs, undefined)
    this.#stopping.abort()
    this.queueSchedules.stop()
    await this.schedules?.close()
    this.broker.isStopping = true
    this.flow.close()
    this.isListening = false
    this.broker.turn.run()
    await this.sessions.close()
    await this.broker.close()
    this.kill()
  }

  kill(): void {
    this.isListening = false
    this.clock.isDead = true
    for (const connection of this.#connections) connection.destroy()
  }
}
