import type { TopicName } from '@tsq/protocol'

import type { Alarms } from '../time/alarms.ts'
import type { Broker } from '../broker.ts'
import type { ChannelLimits } from '../channel/host.ts'
import { Checkpointer } from '../part/checkpointer.ts'
import type { Clock } from '../time/clock.ts'
import type { Compactor } from '../compaction/compactor.ts'
import type { LogContext, LogOptions } from '../log/context.ts'
import { DiskRetryQueue } from '../log/disk/disk-retry-queue.ts'
import type { MemoryLimits } from '../publishing/memory-limits.ts'
import type { TopicRules } from '../settings/rules.ts'
import type { TopicFolder } from '../storage/topic-folder.ts'
import type { PartHost } from '../topic/part-host.ts'
import type { PartKind } from '../storage/part-kind.ts'
import { TopicPart } from '../topic/part.ts'
import type { Replicator } from '../log/replicator.ts'
import type { Turn } from '../time/turn.ts'
import { type Logger, PrefixedLogger } from '../base/logger.ts'
import type { PublishFailure } from '../log/outcomes.ts'

/** Hosts the logs of an additional data path, sharing a broker's memory, open files, timers and turn. */
export abstract class MountedDataPath implements PartHost {
  abstract readonly kind: PartKind
  abstract readonly nodeId: number
  abstract readonly replicator: Replicator | undefined
  abstract readonly refusal: PublishFailure | undefined
  abstract readonly ownRefusal: PublishFailure | undefined
  readonly clock: Clock
  readonly random: () => number
  readonly turn: Turn
  readonly alarms: Alarms
  readonly checkpointer: Checkpointer
  readonly compactor: Compactor
  readonly logContext: LogContext
  readonly channelLimits: ChannelLimits
  readonly memoryLimits: MemoryLimits
  readonly topicRules: TopicRules
  readonly logger: Logger
  protected readonly own: Broker
  /** The folders of all topics by name, including those that are not open yet. */
  protected readonly folders = new Map<string, TopicFolder>()
  protected readonly openParts = new Map<string, TopicPart>()
  protected isUnmounted = false

  constructor(
    own: Broker,
    label: string,
    logOptions: Partial<LogOptions> = {},
    openFiles = own.logContext.openFiles,
  ) {
    this.own = own
    this.logger = new PrefixedLogger(own.logger, `${label} `)
    this.clock = own.clock
    this.random = own.random
    this.turn = own.turn
    this.alarms = own.alarms
    this.compactor = own.compactor
    this.channelLimits = own.channelLimits
    this.memoryLimits = own.memoryLimits
    this.topicRules = own.topicRules
    this.logContext = {
      ...own.logContext,
      openFiles,
      options: { ...own.logContext.options, ...logOptions },
      // The broker's retry queue is keyed by topic name, and the same names may occur here.
      retryQueue: new DiskRetryQueue(own.clock),
    }
    this.checkpointer = new Checkpointer(own.clock, (error) => own.onDefect(error))
  }

  abstract deadTopic(name: TopicName, idPrefix: number): TopicPart
  abstract recordTopic(
    name: TopicName,
    idPrefix: number,
    hasResults: boolean,
  ): TopicPart | undefined
  /** Called when the broker's own topic of this name is deleted. */
  abstract delete(name: string): void
  abstract close(): Promise<void>

  replicates(): boolean {
    return true
  }

  get isStopping(): boolean {
    return this.isUnmounted || this.own.isStopping
  }

  get recordRefusal(): PublishFailure | undefined {
    return this.own.recordRefusal
  }

  partsOf(name: string): readonly TopicPart[] | undefined {
    return this.own.partsOf(name)
  }

  sourceOfRecords(name: TopicName): ReturnType<PartHost['sourceOfRecords']> {
    return this.own.sourceOfRecords(name)
  }

  /** The open logs. */
  get parts(): readonly TopicPart[] {
    return [...this.openParts.values()]
  }

  find(name: string): TopicPart | undefined {
    return this.openParts.get(name)
  }

  schedulesOpened(name: TopicName): void {
    this.own.schedulesOpened(name)
  }

  onDefect(error: unknown): void {
    this.own.onDefect(error)
  }

  /** Whether the broker's topic serves this log. It does not after it was closed and reopened. */
  isJoined(part: TopicPart): boolean {
    return this.own.find(part.name)?.parts.includes(part) === true
  }

  /** @throws file system errors. */
  protected openPart(folder: TopicFolder): TopicPart {
    const part = new TopicPart(folder.name, this, folder, folder.epoch, 0)
    this.folders.set(folder.name, folder)
    this.openParts.set(folder.name, part)
    return part
  }

  /** Forgets a topic and closes its log without saving it. Returns its folder, for the caller to remove. */
  protected forget(name: string): TopicFolder | undefined {
    const folder = this.folders.get(name)
    const part = this.openParts.get(name)
    this.folders.delete(name)
    this.openParts.delete(name)
    if (part !== undefined) this.discard(part)
    return folder
  }

  /** Leaves the broker, ends background work and stops serving all logs. The caller closes them. */
  protected unmount(): void {
    for (const part of this.parts) part.flushRecords()
    this.isUnmounted = true
    this.checkpointer.close()
    this.logContext.retryQueue.close()
    this.own.mounts.delete(this)
    for (const part of this.parts) this.separate(part)
  }

  /** Stops serving a log, so that subscribers no longer hold its messages. */
  protected separate(part: TopicPart): void {
    if (this.isJoined(part)) this.own.find(part.name)!.removePart(part)
  }

  /** Closes a log without saving it. */
  protected discard(part: TopicPart): void {
    for (const channel of part.channels.values()) this.checkpointer.drop(channel)
    part.exit()
  }
}
