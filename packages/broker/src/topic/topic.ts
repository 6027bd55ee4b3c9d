import { type ChannelName, isEphemeralName, isWatchingName, type TopicName } from '@tsq/protocol'

import { isKeptTopic, KEPT } from '../base/dead-letter-names.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import { Channel } from '../channel/channel.ts'
import type { ChannelContext } from '../channel/host.ts'
import type { DeadLimits } from '../settings/dead-limits.ts'
import type { BacklogUse } from '../history/first-backlog.ts'
import type { Position, ResolvedPosition } from '../history/positions.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { Intake } from '../publishing/intake.ts'
import { addTopicStats, PublishFailure, type TopicStats } from '../log/outcomes.ts'
import type { Publisher, Receipt, TopicRouter } from '../publishing/publisher.ts'
import { type SettingsCopy, type SharedPauses, sharedPausesIn } from '../settings/copy.ts'
import type { TopicSettings } from '../settings/topic-settings.ts'
import type { TopicFolder } from '../storage/topic-folder.ts'
import { TopicPart } from './part.ts'
import type { PartOwner } from './part/channels.ts'
import type { PartHost } from './part-host.ts'
import type { PartSet } from '../part/part-state.ts'
import type { Logger } from '../base/logger.ts'

export interface TopicHost extends PartHost {
  /** Deletes a topic. Called when an ephemeral topic loses its last channel. */
  delete(name: TopicName): void
  topicListed(topic: Topic): void
  settingsChanged(topic: Topic): void
  channelCreated(topic: Topic, channel: Channel): void
  channelDeleted(topic: Topic, channel: Channel): void
  /** See {@link Topic.subscribed}. Set while the node is part of a cluster. */
  readonly onSubscribed?: ((topic: Topic, channel: Channel, from?: Position) => void) | undefined
  readonly replicated: ReplicationState
}

export interface ReplicationState {
  /** The topics whose logs are moving into shards, each with the refusal of its publishes. See `Switchover`. */
  readonly switchovers: ReadonlyMap<string, PublishFailure>
  /** Whether the node is configured to replicate, but has not opened its replicated topics yet. */
  readonly areClosed: boolean
  /** Why a partitioned topic without a router refuses publishes; undefined if it accepts them. */
  refusalOf(topic: Topic): string | undefined
  /** See `CatalogHooks.awaitHome`. */
  awaitHome(topic: Topic): PublishFailure
}

/**
 * A topic on one node: a set of logs, each a {@link TopicPart}. One part is the node's own. The
 * others are the partitions that this node leads.
 *
 * Only this class applies an operation to all parts. The exception is closing: each part is closed
 * by the host that opened it.
 */
export class Topic implements PartSet, PartOwner, Publisher {
  readonly name: TopicName
  readonly isEphemeral: boolean
  /**
   * The node's own part, which takes publishes unless the topic is partitioned. All other parts
   * follow its settings, channels and pauses.
   */
  readonly own: TopicPart
  /** The log of {@link own}. */
  readonly log: TopicLog
  readonly intake: Intake
  readonly settings: TopicSettings
  /** Each channel delivers the messages of all parts. Only this class changes the map. */
  readonly channels = new Map<ChannelName, Channel>()
  /** Routes publishes to the partitions. Set only if the topic is partitioned. */
  router: TopicRouter | undefined
  readonly #host: TopicHost
  #parts: readonly TopicPart[]
  /** The final counters of removed parts. They stay in the totals, which must never decrease. */
  #formerCounts: TopicStats | undefined

  /** Opens the node's own part. The constructor of {@link TopicPart} describes the arguments. */
  constructor(
    name: TopicName,
    host: TopicHost,
    folder: TopicFolder | undefined,
    epoch: number,
    uncleanStops: number,
  ) {
    // The part calls `openChannel` while it restores its channels, which needs the name.
    this.name = name
    const own = new TopicPart(name, host, folder, epoch, uncleanStops, this)
    this.isEphemeral = own.isEphemeral
    this.own = own
    this.log = own.log
    this.intake = own.intake
    this.settings = own.settings
    this.#host = host
    this.#parts = [own]
    if (!this.isUnlisted) return
    // A topic that is replicated or has messages must be listed. A failed
    // write may have left such a topic marked as unlisted.
    const { firstSequence, endSequence } = own.log
    if (own.isOfCluster || own.log.countBetween(firstSequence, endSequence) > 0)
      this.#clearUnlisted()
  }

  /**
   * Whether the topic exists only to keep settings for its first message. Discovery does not send
   * consumers to this node until that message arrives.
   */
  get isUnlisted(): boolean {
    return this.settings.isUnlisted
  }

  /** Announces an unlisted topic, as if it had just been created. */
  list(): void {
    if (!this.isUnlisted) return
    this.#clearUnlisted()
    this.#host.topicListed(this)
  }

  #clearUnlisted(): void {
    this.settings.isUnlisted = false
    this.own.saver.saveSettings()
  }

  get isPaused(): boolean {
    return this.own.isPaused
  }

  get isExiting(): boolean {
    return this.own.isExiting
  }

  get isReplicated(): boolean {
    return this.own.isOfCluster
  }

  /** Whether the topic is replicated, and has no log yet that could take a publish. */
  get needsHome(): boolean {
    return this.router === undefined && !this.own.isReplicated && this.own.isOfCluster
  }

  /**
   * The next message's sequence number. Its values before and after a publish delimit the messages
   * published.
   */
  get endSequence(): number {
    return this.log.endSequence
  }

  // ---- Publishing ------------------------------------------------------------------------------------------------

  /**
   * Returns the destination for one connection's publishes.
   *
   * @throws {PublishFailure} if the topic is replicated and cannot be published to now.
   */
  openPublisher(): Publisher {
    const { switchover } = this
    if (switchover !== undefined) throw switchover
    if (this.router !== undefined) return this.router.openPublisher()
    const refusal = this.settings.isPartitioned ? this.#host.replicated.refusalOf(this) : undefined
    if (refusal !== undefined) throw new PublishFailure('replication', refusal)
    if (this.needsHome) throw this.#host.replicated.awaitHome(this)
    return this
  }

  /**
   * What keeps a consumer from creating a channel now; undefined if nothing does. A channel that is
   * created before the topic's partition could miss that partition's first messages.
   */
  holdOfChannel(name: ChannelName): PublishFailure | undefined {
    // Dead letters and records stay in the partition of their message.
    if (!this.needsHome || this.channels.has(name) || isKeptTopic(this.name)) return undefined
    return this.settings.isPartitioned ? undefined : this.#host.replicated.awaitHome(this)
  }

  get isStale(): boolean {
    const { isExiting, level } = this.own
    return (
      isExiting || level.lacksReplica || this.router !== undefined || this.switchover !== undefined
    )
  }

  get isMoved(): boolean {
    return this.isStale && !this.own.isExiting
  }

  /** Set while the topic's logs are exchanged for their copies in the shards. */
  get switchover(): PublishFailure | undefined {
    const { switchovers } = this.#host.replicated
    return switchovers.size === 0 ? undefined : switchovers.get(this.name)
  }

  receiptOf(sequence: number): Receipt {
    return { id: this.intake.idOf(sequence), sequence }
  }

  get logger(): Logger {
    return this.own.logger
  }

  // ---- Parts -----------------------------------------------------------------------------------------------------

  get parts(): readonly TopicPart[] {
    return this.#parts
  }

  /** All parts in the order of listings, with the node's own part last. */
  get listedParts(): readonly TopicPart[] {
    return [...this.#parts.slice(1), this.own]
  }

  /**
   * Adds another log, whose messages then go to this topic's subscribers. The topic and the part
   * each get the channels that only the other has. Where both have a channel, the topic's pause and
   * settings win.
   *
   * @param isNew whether the topic was created for this part, and so inherits its pause and
   *   settings.
   */
  addPart(part: TopicPart, isNew: boolean): void {
    const wasSuspended = this.own.fanout.isSuspended
    // Suspend both fanouts, so that all channels created below begin with the same message.
    this.suspendFanout()
    part.suspendFanout()
    this.takeConfiguration(part, isNew)
    this.#parts = [...this.#parts, part]
    for (const channel of this.channels.values()) joinChannel(channel, part)
    part.followSettings(this.own)
    part.setPaused(this.isPaused)
    if (!wasSuspended) this.resumeFanout()
    if (part.schedules !== undefined) this.#host.schedulesOpened(this.name)
  }

  /** Takes the channels that only another log has. @param isNew as for {@link addPart}. */
  takeConfiguration(part: TopicPart, isNew: boolean): void {
    const wasSuspended = this.own.fanout.isSuspended
    this.suspendFanout()
    if (isNew) this.setPaused(part.isPaused)
    let isSettingNew = isNew && this.settings.takeFrom(part.settings)
    for (const { name, isPaused } of part.channels.values()) {
      if (this.channels.has(name)) continue
      if (this.settings.takeFrom(part.settings, name)) isSettingNew = true
      const channel = this.channel(name)
      if (isPaused) this.setChannelPaused(channel, true)
    }
    if (isSettingNew) this.settingsChanged()
    if (!wasSuspended) this.resumeFanout()
  }

  removePart(part: TopicPart): void {
    this.#parts = this.#parts.filter((other) => other !== part)
    const counts = { ...part.stats(), depth: 0, backendDepth: 0 }
    this.#formerCounts = addTopicStats(counts, this.#formerCounts)
    for (const log of part.channels.values()) this.channels.get(log.name)?.removeLog(log)
  }

  /** Applies an operation to every part, the node's own first. */
  #forEachPart(apply: (part: TopicPart) => void): void {
    for (const part of this.#parts) apply(part)
  }

  /** Applies an operation to a channel's log in every part. */
  #forEachPartOf(channel: Channel, apply: (part: TopicPart, log: ChannelLog) => void): void {
    this.#forEachPart((part) =>
      apply(part, part === this.own ? channel.own : part.channel(channel.name)),
    )
  }

  // ---- Topic operations ------------------------------------------------------------------------------------------

  /**
   * Releases no new messages until {@link resumeFanout}, so that all channels created meanwhile
   * begin with the same message. Publishes are acknowledged as usual.
   */
  suspendFanout(): void {
    this.#forEachPart((part) => part.suspendFanout())
  }

  resumeFanout(): void {
    this.#forEachPart((part) => part.resumeFanout())
  }

  /**
   * Pauses or unpauses the topic. While it is paused, its channels get no new messages. The state
   * survives a restart.
   */
  setPaused(isPaused: boolean): void {
    this.#forEachPart((part) => part.setPaused(isPaused))
  }

  /**
   * The pauses that were made for the whole cluster and are still in effect; undefined if there are
   * none. A pause that was made on this node alone is not passed to other nodes, as in NSQ.
   */
  get sharedPauses(): SharedPauses | undefined {
    const { topic = false, channels = [] } = this.settings.pauses ?? {}
    return sharedPausesIn({
      topic: topic && this.isPaused,
      channels: channels.filter((name) => this.channels.get(name)?.isPaused),
    })
  }

  /** Records whether the pause of the topic or of a channel is among the {@link sharedPauses}. */
  sharePause(channel: ChannelName | undefined, isShared: boolean): void {
    // A replicated topic needs no record here, because the catalog shares its pauses.
    if (this.isReplicated || this.isEphemeral || isEphemeralName(channel ?? '')) return
    if (this.settings.sharePause(channel, isShared)) this.own.saver.saveSettings()
  }

  /** Follows the pauses of another node, and creates their channels if necessary. */
  takePauses({ topic, channels }: SharedPauses): void {
    if (topic) {
      this.sharePause(undefined, true)
      this.setPaused(true)
    }
    for (const name of channels) {
      this.sharePause(name, true)
      this.setChannelPaused(this.channel(name), true)
    }
  }

  /** Drops the messages that have not been released to channels. */
  empty(): void {
    this.#forEachPart((part) => part.empty())
  }

  /**
   * Changes the overrides of the topic, or of one of its channels. This survives a restart.
   *
   * @param given values by setting name, as a user wrote them; `null` removes an override.
   * @throws {SettingsError} without changing anything.
   */
  changeSettings(given: Readonly<Record<string, unknown>>, channel?: ChannelName): void {
    this.settings.change(given, channel)
    if (!this.isReplicated && !isEphemeralName(channel ?? '')) this.settings.revision += 1
    this.settingsChanged()
  }

  /** Replaces all setting overrides with a copy from another node. */
  takeSettings(copy: SettingsCopy): void {
    this.settings.takeCopy(copy)
    this.settings.logFileProblems(this.own)
    this.settingsChanged()
  }

  /** Records in every part that this version of the catalog entry is applied. */
  setCatalogVersion(version: number): void {
    this.#forEachPart((part) => part.setCatalogVersion(version))
  }

  /** Saves and applies changes that were made to {@link settings}. */
  settingsChanged(): void {
    this.#forEachPart((part) => {
      if (part === this.own) part.settingsChanged()
      else part.followSettings(this.own)
    })
    this.#host.settingsChanged(this)
  }

  /**
   * For a dead-letter topic: applies the limits that are set on the channel whose dead letters the
   * topic stores.
   */
  limitDeadLetters(limits: DeadLimits): void {
    const { maxDead, keepDeadForMs, droppedTo } = limits
    const before = this.settings.deadLimits
    this.settings.deadLimits = limits
    const isSame = maxDead === before.maxDead && keepDeadForMs === before.keepDeadForMs
    if (this.isExiting || (isSame && droppedTo === before.droppedTo)) return
    this.channels.get(KEPT)?.apply(this.settings.forChannel(KEPT))
    this.#forEachPart((part) => part.applyTtl())
  }

  /** The topic's statistics, summed over all parts. */
  stats(): TopicStats {
    return this.#parts.reduce((sum, part) => addTopicStats(part.stats(), sum), this.#formerCounts)!
  }

  // ---- Channel operations ----------------------------------------------------------------------------------------

  /**
   * Returns the channel, and creates it if there is none.
   *
   * @param start where a new channel starts. By default it gets new messages, and the first channel
   *   also the topic's backlog.
   * @param use whether a new channel leaves that backlog to others too.
   */
  channel(name: ChannelName, start?: ResolvedPosition, use: BacklogUse = 'take'): Channel {
    return this.channels.get(name) ?? this.#createChannel(name, start, use)
  }

  #createChannel(name: ChannelName, start: ResolvedPosition | undefined, use: BacklogUse): Channel {
    this.own.channel(name, start, use)
    const channel = this.channels.get(name)!
    this.#host.channelCreated(this, channel)
    this.#forEachPart((part) => {
      if (part !== this.own) joinChannel(channel, part, start, use)
    })
    return channel
  }

  /**
   * Call when a consumer has subscribed, so that it also gets the messages of logs on other nodes.
   *
   * @param from where the channel begins, if the subscription has created it.
   */
  subscribed(channel: Channel, from: Position | undefined): void {
    this.#host.onSubscribed?.(this, channel, from)
  }

  openChannel(log: ChannelLog, context: ChannelContext): void {
    this.channels.set(log.name, new Channel(this, log, context))
  }

  /** Whether the topic keeps its messages for its first channel. A channel that only watches does not count. */
  get isUnclaimed(): boolean {
    return this.own.fanout.isUnclaimed
  }

  /** Deletes the channel in every part. Returns false if there was no such channel. */
  deleteChannel(name: ChannelName): boolean {
    const channel = this.channels.get(name)
    if (channel === undefined) return false
    this.channels.delete(name)
    channel.throttle.stop()
    this.#forEachPart((part) => part.deleteChannel(name))
    this.#host.channelDeleted(this, channel)
    if (this.channels.size > 0 || !this.isEphemeral) return true
    // The messages that were only watched still wait for the topic's first channel.
    if (!isWatchingName(name) || this.stats().depth === 0) this.#host.delete(this.name)
    return true
  }

  /**
   * Pauses or unpauses a channel in every part.
   *
   * @param saved called once every part has saved the change, or has failed to.
   */
  setChannelPaused(channel: Channel, isPaused: boolean, saved = (): void => {}): void {
    let left = this.#parts.length
    const savedOne = (): void => {
      left -= 1
      if (left === 0) saved()
    }
    channel.setPaused(isPaused)
    this.#forEachPartOf(channel, (part, log) => part.saver.saveChannelSoon(log, savedOne))
  }

  emptyChannel(channel: Channel): void {
    this.#forEachPartOf(channel, (part, one) => part.emptyChannel(one))
  }

  /**
   * Restarts a channel at a position, as if it had been created there. Responses to the messages
   * that were in flight are refused from then on.
   *
   * A small checkpoint is written before the next delivery. A large checkpoint is written in the
   * background, and {@link channelSaved} waits for that write.
   */
  seekChannel(channel: Channel, start: ResolvedPosition): void {
    this.#forEachPartOf(channel, (part, one) => part.seekChannel(one, start))
  }

  /**
   * Resolves once a channel that was created or moved with many pending messages would survive a
   * crash, and the ids of those messages are known.
   */
  async channelSaved(name: ChannelName): Promise<void> {
    for (const part of this.#parts) {
      const channel = part.channels.get(name)
      if (channel !== undefined)
        await new Promise<void>((saved) => part.saver.whenSaved(channel, saved))
      await part.intake.replayReader?.ended
    }
  }

  /** Shuts down the channels and the node's own part, when the topic is deleted or closed. */
  exit(): void {
    for (const { throttle } of this.channels.values()) throttle.stop()
    this.own.exit()
  }
}

/**
 * Lets a channel deliver from another part, and creates the channel's log in that part if
 * necessary.
 *
 * @param start where a new log starts.
 */
function joinChannel(
  channel: Channel,
  part: TopicPart,
  start?: ResolvedPosition,
  use?: BacklogUse,
): void {
  const log = part.channel(channel.name, start, use)
  const wasPaused = log.isPaused
  channel.addLog(log)
  if (log.isPaused !== wasPaused) {
    log.onPauseChanged()
    part.saver.saveChannelSoon(log, () => {})
  }
  part.applyTtl()
}
