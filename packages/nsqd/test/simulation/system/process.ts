import { Broker, type MemoryFiles } from '@tsq/broker'
import { seededLatency } from '@tsq/broker/testing'
import { ConnectionMemory, type Logger, withDefaults } from '@tsq/daemon'
import { Random } from '@tsq/testing'
import { START_WALL_MS, SteppedClock, type Timeline } from '@tsq/testing/simulation'

import { FlowMonitor } from '../../../src/flow/monitor.ts'
import { type NsqdOptions, nsqdOptions, nsqdRules } from '../../../src/options/options.ts'
import { type Sessions, sessionsFor } from '../../../src/session/sessions.ts'
import type { Transport } from '../../../src/session/transport.ts'
import { Disk, type Volume } from './disk.ts'

export const DATA_PATH = '/data'

const DEFAULTS = withDefaults(nsqdOptions, {}, nsqdRules)

/** What a process is started with. */
export interface ProcessOptions {
  readonly nodeId: number
  readonly files: MemoryFiles
  readonly volume: Volume
  readonly maxLatencyMs: number
  readonly timeline: Timeline
  readonly wallMs: number
  readonly seed: number
  readonly options: Partial<NsqdOptions>
  readonly maxHeld: number
  /** The process dies after this many disk changes. */
  readonly dieAfter?: readonly [calls: number, share: number]
  /** Called for log lines that indicate a bug. */
  onBug(text: string): void
}

/** An nsqd without ports, from its start to its death. */
export class Process {
  isDead = false
  isStopping = false
  readonly nodeId: number
  readonly clock: SteppedClock
  readonly disk: Disk
  readonly memory: ConnectionMemory
  readonly broker: Broker
  readonly flow: FlowMonitor
  readonly name: string
  readonly startedMs: number
  /** The topics for which clients have been sent a refusal, until that has been checked. */
  readonly refusedTopics = new Set<string>()
  readonly #sessions: Sessions

  /** @throws {ProcessDied} when it dies in its start. */
  constructor(start: ProcessOptions) {
    const { nodeId, files, timeline } = start
    this.nodeId = nodeId
    this.name = `node${nodeId}`
    this.startedMs = timeline.now
    // Time 0 means "never", so no process may run at it.
    const skewMs = start.wallMs - START_WALL_MS - timeline.now
    this.clock = new SteppedClock(timeline, skewMs, timeline.now - 1)
    files.delay = seededLatency(this.clock, new Random(start.seed + 1), start.maxLatencyMs)
    this.disk = new Disk(files, start.volume)
    this.disk.clock = this.clock
    this.disk.onDeath = () => this.die()
    if (start.dieAfter !== undefined) this.disk.dieAfter(...start.dieAfter)
    const logger = bugLogger((text) => {
      if (!this.isDead) start.onBug(text)
    })
    // Not validated: limits below the minimum make more happen in a short scenario.
    const options = { ...DEFAULTS, ...start.options, nodeId, dataPath: DATA_PATH }
    const random = new Random(start.seed)
    this.broker = new Broker(
      { ...options, prefersNear: false },
      {
        files: this.disk,
        clock: this.clock,
        random: () => random.next(),
        logger,
      },
    )
    Object.assign(this.broker.channelLimits, { maxHeld: start.maxHeld })
    this.memory = new ConnectionMemory(options.connectionBytes)
    this.flow = new FlowMonitor(this.broker)
    const { refusals } = this.flow
    this.#sessions = sessionsFor(this.broker, { options, logger, refusals, memory: this.memory })
  }

  /** Neither dead nor stalled. */
  get isRunning(): boolean {
    return !this.isDead && !this.clock.isPaused
  }

  open(connection: Transport): void {
    this.#sessions.open(connection)
  }

  /** Cuts it off from the disk and the network. */
  die(): void {
    this.isDead = this.clock.isDead = true
    this.disk.end()
  }

  /** Shuts down gracefully, as nsqd does. */
  async stop(): Promise<void> {
    this.isStopping = true
    this.flow.close()
    this.broker.turn.run()
    await this.#sessions.close()
    await this.broker.close()
  }
}

const ignore = (): void => undefined

/** Passes on only the log lines that indicate a bug in nsqd. */
function bugLogger(onBug: (text: string) => void): Logger {
  const error = (text: string): void => {
    if (/internal error|invariant violated|^client .*\n +at /.test(text)) onBug(text)
  }
  const logger: Logger = {
    level: 'error',
    isEnabled: (level) => level === 'error',
    debug: ignore,
    info: ignore,
    warn: ignore,
    error,
    fatal: error,
    child: () => logger,
  }
  return logger
}
