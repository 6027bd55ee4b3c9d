// Every node writes to every NATS server, but only the node beside a server can measure its disk. So the nodes report what they
// measure, and all refuse publishes while a server is down to its reserve. See docs/dev/replication.md#space-in-nats.

import type { Clock, Logger } from '@tsq/broker'
import { formatSize } from '@tsq/protocol'

import * as json from '../../../json-codec.ts'
import type { Bus, LocalDisks } from '../../transport.ts'
import {
  roomOf,
  type ServerSpace,
  type ServerUsage,
  spaceOnDisk,
  spacesToProtect,
  spaceUnderLimit,
  spareOf,
} from './server-space.ts'

const SPACE_SUBJECT = 'space'
/** Asks for new measurements. At full speed, a disk can fill between two polls. */
const MEASURE_SUBJECT = 'measure'
const POLL_MS = 1_000
/** The polls between two calls of `makeRoom`, in which checkpoints and purges take effect. */
const ROOM_POLLS = 5
/** A report outlasts a restart of the node that sent it. */
const REPORT_POLLS = 120
/** A node asks for measurements once it has written this share of the room. */
const MEASURE_SHARE = 1 / 32
const MIN_MEASURE_BYTES = 256 * 1024
/** Publishes resume once this share of the reserve is free in addition to it. */
const RESUME_SHARE = 1 / 8
/** Space is low below this many times the reserve. */
const LOW_RESERVES = 2
const EMPTY = Buffer.alloc(0)

const SPACES = json.array(
  json.object<ServerSpace>({
    server: ['server', json.string],
    isDisk: ['isDisk', json.boolean],
    freeBytes: ['freeBytes', json.number],
    reserveBytes: ['reserveBytes', json.number],
    usedBytes: ['usedBytes', json.number],
  }),
)

interface Report {
  readonly node: string
  readonly spaces: readonly ServerSpace[]
}

const REPORT = json.object<Report>({ node: ['node', json.string], spaces: ['spaces', SPACES] })

export interface SpaceWatchContext {
  /** Identifies this node, also after a restart. */
  readonly node: string
  readonly bus: Pick<Bus, 'publish' | 'subscribe'>
  readonly clock: Pick<Clock, 'after'>
  readonly logger: Logger
  readonly disks: LocalDisks | undefined
  /** Discards some data that matters less than publishes. Called for as long as those are refused. */
  readonly makeRoom?: (() => void) | undefined
  /** The servers in `--replicate-monitor`, as last read. */
  monitored(): readonly ServerUsage[]
  /** Reads them again, and calls back after each. */
  refresh(onRead: () => void): void
  unavailableServers(): ReadonlySet<string>
}

export class SpaceWatch {
  /** Why publishes are refused; undefined while every server has room. */
  refusal: string | undefined
  /**
   * Why dead letters are refused; undefined while they are not. They may use half of the reserve.
   */
  deadLetterRefusal: string | undefined
  /** Whether a server has less than twice its reserve. */
  isLow = false
  /** The least free space of any server, including its reserve. */
  freeBytes = Infinity
  /** What backlogs may still use of the fullest server before space {@link isLow}. */
  spareBytes = Infinity
  readonly #context: SpaceWatchContext
  readonly #reports = new Map<string, { readonly space: ServerSpace; polls: number }>()
  #roomBytes = Infinity
  #writtenBytes = 0
  #fullPolls = 0
  /** Undefined while it is stopped. */
  #cancel: (() => void) | undefined

  constructor(context: SpaceWatchContext) {
    this.#context = context
  }

  start(): void {
    const { bus } = this.#context
    bus.subscribe(SPACE_SUBJECT, (body) => {
      const report = json.tryParse(REPORT, body)
      if (report !== undefined && report.node !== this.#context.node) this.#update(report)
    })
    bus.subscribe(MEASURE_SUBJECT, () => {
      this.#measure()
      this.#context.refresh(() => this.#measure())
    })
    this.#poll()
  }

  stop(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }

  /** Must be called for each record that NATS has stored. */
  appended(bytes: number): void {
    this.#writtenBytes += bytes
    if (this.#writtenBytes < Math.max(this.#roomBytes * MEASURE_SHARE, MIN_MEASURE_BYTES)) return
    this.#writtenBytes = 0
    this.#context.bus.publish(MEASURE_SUBJECT, EMPTY)
  }

  /** Why publishes would be refused while this server is stopped. The cluster does without only one. */
  refusalWithout(server: string): string | undefined {
    const unavailable = new Set([...this.#context.unavailableServers(), server])
    const full = this.#spacesToProtect(unavailable).find((space) => roomOf(space) < 0)
    return full && refusalFor(full)
  }

  #spacesToProtect(unavailable: ReadonlySet<string>): readonly ServerSpace[] {
    return spacesToProtect(
      Array.from(this.#reports.values(), ({ space }) => space),
      unavailable,
    )
  }

  #poll(): void {
    this.#cancel = this.#context.clock.after(POLL_MS, () => this.#poll())
    for (const [key, report] of this.#reports) {
      if (++report.polls > REPORT_POLLS) this.#reports.delete(key)
    }
    this.#measure()
    if (this.isLow) this.#context.refresh(() => this.#measure())
    if (this.refusal === undefined) this.#fullPolls = 0
    else if (this.#fullPolls++ % ROOM_POLLS === 0) this.#context.makeRoom?.()
  }

  #measure(): void {
    if (this.#cancel === undefined) return
    const { bus, disks, node } = this.#context
    const spaces: ServerSpace[] = []
    for (const usage of this.#context.monitored()) {
      const underLimit = spaceUnderLimit(usage)
      if (underLimit !== undefined) spaces.push(underLimit)
      const volume =
        usage.storeFolder === undefined ? undefined : disks?.volumeOf(usage.storeFolder)
      if (volume === undefined) continue
      const onDisk = spaceOnDisk(usage, volume)
      spaces.push(onDisk)
      // With the margin, so that nsqd deletes enough history for publishes to resume.
      if (volume.isShared) disks!.leaveFree(Math.ceil(onDisk.reserveBytes * (1 + RESUME_SHARE)))
    }
    if (spaces.length > 0) bus.publish(SPACE_SUBJECT, json.toBytes(REPORT, { node, spaces }))
    this.#update({ node, spaces })
  }

  #update(report: Report): void {
    const context = this.#context
    for (const space of report.spaces) {
      // Machines often have equal paths, so a node that monitors all servers reports its own disk for each of them.
      const key = space.isDisk ? `${space.server} ${report.node}` : space.server
      this.#reports.set(key, { space, polls: 0 })
    }
    const spaces = this.#spacesToProtect(context.unavailableServers())
    const below = (share: number): ServerSpace | undefined =>
      spaces.find(({ freeBytes, reserveBytes }) => freeBytes < reserveBytes * share)
    this.freeBytes = Math.min(...spaces.map(({ freeBytes }) => freeBytes))
    this.#roomBytes = Math.min(...spaces.map(roomOf))
    this.spareBytes = Math.min(
      ...spaces.map((one) => spareOf(one.freeBytes, LOW_RESERVES * one.reserveBytes)),
    )
    this.isLow = below(LOW_RESERVES) !== undefined
    const wasFull = this.refusal !== undefined
    const full = below(wasFull ? 1 + RESUME_SHARE : 1)
    this.refusal = full && refusalFor(full)
    this.deadLetterRefusal = below(1 / 2) && this.refusal
    if (wasFull === (full !== undefined)) return
    if (wasFull) context.logger.info('NATS has room, accepting publishes again')
    else
      context.logger.error(
        `${this.refusal}. Publishes are refused until consumers or retention free space`,
        {
          about: 'nats_space',
        },
      )
  }
}

function refusalFor({ server, isDisk, freeBytes }: ServerSpace): string {
  const where = isDisk ? 'on its disk' : 'of its max_file_store'
  return `NATS storage is full (server ${server} has ${formatSize(Math.max(freeBytes, 0))} left ${where})`
}
