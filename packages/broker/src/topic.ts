// Hot: commit runs in every turn in which something was published.

import {
  type ChannelName,
  EPOCH_LIMIT,
  idPrefix,
  isEphemeralName,
  type TopicName,
} from '@tsq/protocol'

import { TopicSaver } from './checkpoint/topic-saver.ts'
import type { TopicCopy } from './copies.ts'
import { Channel } from './channel/channel.ts'
import type { ChannelHost } from './channel/host.ts'
import { dropOldest, releaseExpired } from './publishing/fullness.ts'
import { Intake } from './publishing/intake.ts'
import type { Hold } from './dead/dead-letters.ts'
import { deadTopicName } from './dead/letter.ts'
import { moveTo, type Start } from './history/places.ts'
import { Past } from './history/past.ts'
import { Retention } from './history/retention.ts'
import { joinChannel } from './joined/join.ts'
import { TopicLog } from './log/topic-log.ts'
import { restoreTopic } from './restore-topic.ts'
import type { TopicStats } from './publishing/outcomes.ts'
import type { TopicValues } from './settings/table.ts'
import { TopicSettings } from './settings/topic-settings.ts'
import type { TopicFolder } from './topic-folder.ts'
import type { TopicHost } from './topic-host.ts'

/** A topic on a durable log. The log of an ephemeral one is in memory only. */
export class Topic implements ChannelHost {
  readonly name: TopicName
  readonly isEphemeral: boolean
  /** Tells it from every other topic of its data path, deleted ones of the same name too. */
  readonly epoch: number
  readonly log: TopicLog
  readonly intake: Intake
  readonly saver: TopicSaver
  readonly settings: TopicSettings
  readonly retention: Retention
  readonly past = new Past(this)
  readonly idPrefixes: number[]
  /** Letters here that are being returned. */
  readonly returning = new Set<number>()
  /** Letters here that must not be deleted yet. */
  readonly letterHolds = new Set<Hold>()
  readonly channels = new Map<ChannelName, Channel>()
  /** Topics of the same name that a dead node left behind. What is done to this one is done to them. */
  adopted: readonly Topic[] = []
  isExiting = false
  /** Whether `max_depth` is said of it, or of a channel. */
  hasMaxDepth = false
  /** Whether what is published over HTTP keeps the trace context of its request. */
  keepsTraces = false
  releasedSequence: number
  /** Undefined if the topic is not copied to somewhere else. */
  readonly copy: TopicCopy | undefined
  readonly #host: TopicHost
  readonly #idPrefix: number
  #isPaused = false
  #isHeld = false
  #isDisconnecting = false

  /**
   * @param folder where the topic is kept; undefined for an ephemeral one.
   * @param uncleanStops how many times in a row, up to now, nsqd did not stop in order.
   */
  constructor(
    name: TopicName,
    host: TopicHost,
    folder: TopicFolder | undefined,
    epoch: number,
    uncleanStops: number,
  ) {
    this.name = name
    this.isEphemeral = isEphemeralName(name)
    this.epoch = epoch
    this.#host = host
    this.#idPrefix = idPrefix(host.nodeId, epoch % EPOCH_LIMIT)
    this.idPrefixes = [this.#idPrefix]
    this.intake = new Intake(this, host, this.#idPrefix)
    /** What the log and its copy tell of publishes. */
    const outcomes = {
      onAcked: (): void => this.intake.wakeWaiters(),
      onFailed: (from: number, to: number): void => this.intake.failed(from, to),
    }
    if (folder !== undefined && host.copies?.isCopied(name) === true) {
      this.copy = host.copies.copyOf(name, epoch, outcomes)
      folder.copy = this.copy
    }
    this.settings = new TopicSettings(name, host.topicRules, folder?.readSettings())
    this.settings.tellOfFile((level, text) => this.note(level, text))
    this.saver = new TopicSaver(this, folder, host.logContext)
    const events = {
      ...outcomes,
      onReadBack: (): void => this.#readBack(),
      onNote: (level: 'warn' | 'error', text: string): void => this.note(level, text),
    }
    this.log = new TopicLog(folder?.path, host.logContext, events, this.copy)
    this.releasedSequence = this.log.committedSequence
    this.retention = new Retention(this.log, host, () => this.#look())
    if (folder !== undefined) {
      this.#isPaused = folder.state.isPaused
      const make = (channel: ChannelName): Channel => this.#makeChannel(channel, 0)
      restoreTopic(this, folder, uncleanStops, make)
    }
    this.apply(this.settings.forTopic())
    this.applyTtl()
    if (folder !== undefined) this.intake.restoreIds(this.settings.forTopic())
    if (folder !== undefined) host.compactor.add(this, host.logContext)
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Whether it is copied to somewhere else. */
  get isCopied(): boolean {
    return this.copy !== undefined
  }

  /** The next message's number. What it is before and after a publish names the messages published. */
  get endSequence(): number {
    return this.log.endSequence
  }

  // ---- Publishing -----------------------------------------------------------------------------------------------

  /** Runs at the end of each turn in which something was published. */
  commit(): void {
    this.intake.isDirty = false
    if (this.isExiting) return
    const { log } = this
    const before = log.committedSequence
    const deferred: [number, number][] = []
    log.forEachPendingDeferred((sequence, dueMs) => deferred.push([sequence, dueMs]))
    this.intake.commit()
    const count = log.countBetween(before, log.committedSequence)
    if (this.#isPaused || this.#isHeld || this.channels.size === 0) {
      if (this.isEphemeral) this.#dropUnread()
      else if (this.channels.size === 0) log.dropDrained(Infinity)
      dropOldest(this)
      return
    }
    this.releasedSequence = log.committedSequence
    // A channel that has fallen behind the tail reads from disk, so it needs nothing in memory.
    let cursor = Infinity
    for (const channel of this.channels.values()) {
      channel.received(count)
      for (const [sequence, dueMs] of deferred) {
        if (log.isThere(sequence)) channel.absorb(sequence, dueMs)
      }
      this.channelChanged(channel)
      if (channel.cursor >= log.tailSequence) cursor = Math.min(cursor, channel.cursor)
    }
    if (this.isEphemeral) this.deleteUnneeded()
    else log.dropDrained(cursor)
  }

  /**
   * Without channels, or while paused or held, an ephemeral topic keeps its newest `--mem-queue-size` messages. If it
   * is held and has channels, they get the older ones; otherwise those are dropped.
   */
  #dropUnread(): void {
    const oldest = this.log.committedSequence - this.#host.channelLimits.memQueueSize
    if (this.releasedSequence < oldest) {
      if (this.channels.size > 0 && !this.#isPaused) this.releaseTo(oldest)
      else this.dropHeldBelow(oldest)
    }
    this.deleteUnneeded()
  }

  /** Drops messages that no channel has got yet, and in each channel what is older. Deferred ones stay. */
  dropHeldBelow(sequence: number): void {
    if (sequence <= this.releasedSequence) return
    this.releaseTo(sequence)
    for (const channel of this.channels.values()) channel.dropBelow(sequence)
    this.deleteUnneeded()
  }

  #readBack(): void {
    for (const channel of this.channels.values()) channel.readBack()
  }

  // ---- Channels -------------------------------------------------------------------------------------------------

  /**
   * Returns the channel, and creates it if there is none.
   *
   * @param start where a new one begins. Otherwise it gets what comes from now on, and the first one what the topic has kept.
   */
  channel(name: ChannelName, start?: Start): Channel {
    const known = this.channels.get(name)
    if (known !== undefined) return known
    if (start !== undefined) this.releaseTo(this.reachableSequence)
    const channel = this.#makeChannel(name, this.releasedSequence)
    channel.isUnsaved = true
    this.#host.channelCreated(this, channel)
    this.note('info', `new channel(${name})`)
    this.#releaseAll()
    // Before it is saved: nobody would take it back there after a kill.
    if (start !== undefined) moveTo(start, this, channel)
    this.saver.addChannel(channel)
    for (const adopted of this.adopted) joinChannel(this, channel, adopted, start)
    return channel
  }

  #makeChannel(name: ChannelName, from: number): Channel {
    const { clock, random, alarms, channelLimits } = this.#host
    const channel = new Channel(
      name,
      this,
      { clock, random, alarms, limits: channelLimits },
      Math.max(from, this.log.firstSequence),
    )
    channel.apply(this.settings.forChannel(name))
    this.channels.set(name, channel)
    this.applyTtl()
    return channel
  }

  /** Gives the channels what the topic has held back. */
  #releaseAll(): void {
    if (this.#isPaused || this.#isHeld || this.channels.size === 0) return
    this.releaseTo(this.log.committedSequence)
  }

  /** Gives the channels the messages below `sequence`, though the topic may be paused. */
  releaseTo(sequence: number): void {
    const from = this.releasedSequence
    if (sequence <= from) return
    this.releasedSequence = sequence
    if (this.log.countBetween(from, sequence) === 0) return
    for (const channel of this.channels.values()) {
      channel.receivedBetween(from, sequence)
      channel.absorbFromLog()
      this.channelChanged(channel)
    }
  }

  deleteChannel(name: ChannelName): boolean {
    const channel = this.channels.get(name)
    if (channel === undefined) return false
    this.channels.delete(name)
    // Without another lasting channel the saved state says where a channel created later begins: with new messages.
    if (!channel.isEphemeral || !this.hasLastingChannel()) this.saver.saveState()
    channel.exit()
    if (this.settings.forget(name)) this.saver.saveSettings()
    this.#host.channelDeleted(this, channel)
    if (!channel.isEphemeral) this.saver.removeChannel(channel)
    for (const adopted of this.adopted) adopted.deleteChannel(name)
    this.applyTtl()
    this.note('info', `deleting channel(${name})`)
    this.deleteUnneeded()
    if (this.channels.size === 0 && this.isEphemeral) this.#host.topicAbandoned(this)
    return true
  }

  /** Whether one of its channels survives a restart. */
  hasLastingChannel(): boolean {
    for (const channel of this.channels.values()) if (!channel.isEphemeral) return true
    return false
  }

  channelChanged(channel: Channel): void {
    if (!channel.pumper.isDirty) this.#host.turn.addChannel(channel.pumper)
  }

  channelUnsaved(channel: Channel): void {
    this.#host.channelUnsaved(this, channel)
  }

  channelAwaitsSave(channel: Channel): void {
    this.#host.channelAwaitsSave(this, channel)
  }

  channelAbandoned(channel: Channel): void {
    this.deleteChannel(channel.name)
  }

  /** Where the dead letters of a channel go. @throws {PublishFailure} */
  deadTopic(channel: Channel): Topic {
    return this.#host.deadTopic(deadTopicName(this.name, channel.name)!)
  }

  get isStopping(): boolean {
    return this.#isDisconnecting || this.#host.isStopping
  }

  // ---- Operating ------------------------------------------------------------------------------------------------

  /**
   * Holds back new messages until {@link release}, so that all channels created meanwhile begin with the same one.
   * Publishes are acknowledged as usual.
   */
  hold(): void {
    this.#isHeld = true
    for (const adopted of this.adopted) adopted.hold()
  }

  release(): void {
    this.#isHeld = false
    if (!this.isExiting) this.#releaseAll()
    for (const adopted of this.adopted) adopted.release()
  }

  /** Messages below would be released to a channel that is created now. */
  get reachableSequence(): number {
    return this.#isPaused || this.#isHeld ? this.releasedSequence : this.log.committedSequence
  }

  get isHeld(): boolean {
    return this.#isHeld
  }

  /** While a topic is paused its channels get no new messages. This survives a restart. */
  setPaused(isPaused: boolean): void {
    if (this.#isPaused === isPaused) return
    this.#isPaused = isPaused
    this.#releaseAll()
    this.saver.saveState()
    for (const adopted of this.adopted) adopted.setPaused(isPaused)
  }

  /** @param saved called once this is saved, as far as the disk lets it. */
  setChannelPaused(channel: Channel, isPaused: boolean, saved = (): void => {}): void {
    let left = 1 + this.adopted.length
    const savedOne = (): void => {
      left -= 1
      if (left === 0) saved()
    }
    channel.setPaused(isPaused)
    this.saver.saveChannelSoon(channel, savedOne)
    for (const adopted of this.adopted) {
      adopted.setChannelPaused(adopted.channel(channel.name), isPaused, savedOne)
    }
  }

  /**
   * Changes what is said of the topic, or of one of its channels. This survives a restart.
   *
   * @param given by name, as a user wrote it; `null` takes back what was said before.
   * @throws {SettingsError} Then nothing has changed.
   */
  changeSettings(given: Readonly<Record<string, unknown>>, channel?: ChannelName): void {
    this.settings.change(given, channel)
    this.settingsChanged()
  }

  /** Lets what is said count from now on, for the adopted topics of its name too. */
  settingsChanged(): void {
    this.saver.saveSettings()
    this.apply(this.settings.forTopic())
    for (const one of this.channels.values()) one.apply(this.settings.forChannel(one.name))
    this.applyTtl()
    dropOldest(this)
    for (const adopted of this.adopted) adopted.followSettings(this)
  }

  /** It is adopted, and goes by the settings of the own topic of its name. So do its channels, which are joined to the own ones. */
  followSettings(own: Topic): void {
    if (this.settings.takeFrom(own.settings)) this.saver.saveSettings()
    this.applyTtl()
  }

  /** Takes what counts from now on. Nothing reads settings while messages flow. */
  apply(values: TopicValues): void {
    if (this.#host.isAdopting) return
    this.hasMaxDepth = this.settings.mentions('max_depth')
    this.keepsTraces = values.traceHeaders
    this.retention.apply(values)
    this.intake.apply(values)
  }

  /** Drops the messages that no channel has got yet. */
  empty(): void {
    const { committedSequence, holes } = this.log
    holes.add(this.releasedSequence, committedSequence)
    this.releasedSequence = committedSequence
    this.saver.saveState()
    this.deleteUnneeded()
    for (const adopted of this.adopted) adopted.empty()
  }

  /** Drops one message that no channel has got yet. @param saved called when it cannot come back. */
  dropHeld(sequence: number, saved: () => void): void {
    this.log.holes.add(sequence, sequence + 1)
    this.saver.saveState(saved)
  }

  emptyChannel(channel: Channel): void {
    channel.empty()
    this.saver.saveChannel(channel)
    this.deleteUnneeded()
    for (const adopted of this.adopted) adopted.emptyChannel(adopted.channel(channel.name))
  }

  /**
   * Makes a channel begin anew at a place, as if it had been made there. The answer to what was in flight is refused.
   * It has a checkpoint of this before anything goes out again.
   */
  seekChannel(channel: Channel, start: Start): void {
    moveTo(start, this, channel)
    this.saver.saveChannel(channel, true)
    this.deleteUnneeded()
    for (const adopted of this.adopted) adopted.seekChannel(adopted.channel(channel.name), start)
  }

  /** Looks as often for what has expired as the channels want it. Without channels, as the first one would. */
  applyTtl(): void {
    const { ttl } = this.settings.forChannel()
    let ttlMs = this.channels.size === 0 && typeof ttl === 'number' ? ttl : Infinity
    for (const channel of this.channels.values()) ttlMs = Math.min(ttlMs, channel.ttlMs)
    this.retention.expireAfter(ttlMs)
  }

  /** What consumers and checkpoints would do, in a topic where nothing happens. */
  #look(): void {
    releaseExpired(this, this.#host.clock.wallMs())
    for (const channel of this.channels.values()) channel.passExpired()
    this.deleteUnneeded()
  }

  /** Deletes the messages that all channels are past and that are not kept as history. */
  deleteUnneeded(): void {
    this.past.deleteUnneeded()
    if (!this.isEphemeral) this.#host.compactor.changed(this)
  }

  /** Whether a message of the range, end exclusive, is owed to a lasting channel, or to the first one to come. */
  owes(from: number, to: number): boolean {
    return this.past.owes(from, to)
  }

  /** Includes the adopted topics of its name. */
  stats(): TopicStats {
    const { log } = this
    let depth = log.countBetween(this.releasedSequence, log.committedSequence)
    let onDisk = log.isEphemeral
      ? 0
      : log.countBetween(this.releasedSequence, Math.min(log.tailSequence, log.committedSequence))
    for (const adopted of this.adopted) {
      const { depth: more, backendDepth } = adopted.stats()
      depth += more
      onDisk += backendDepth
    }
    return {
      depth,
      backendDepth: onDisk,
      messageCount: this.intake.messageCount,
      messageBytes: this.intake.messageBytes,
      refusedCount: this.intake.refusedCount,
      duplicateCount: this.intake.duplicateCount,
    }
  }

  // ---- Keeping --------------------------------------------------------------------------------------------------

  note(level: 'info' | 'warn' | 'error', text: string): void {
    this.#host.note(level, `TOPIC(${this.name}): ${text}`)
  }

  /** The topic is deleted: closes the subscribers of its channels and fails open publishes. */
  exit(): void {
    this.isExiting = true
    this.#host.compactor.remove(this)
    this.retention.stop()
    this.saver.stop()
    for (const channel of this.channels.values()) {
      channel.exit()
      channel.saveWaiters.end()
    }
    this.intake.wakeWaiters()
    this.log.discard()
  }

  /** Disconnects the subscribers of all channels. What they held goes back to the channels. */
  disconnect(): void {
    this.#isDisconnecting = true
    // An ephemeral channel is deleted when its last subscriber leaves.
    for (const { subscribers } of Array.from(this.channels.values())) {
      for (const subscriber of subscribers.slice()) subscriber.close()
    }
  }

  /** Persists everything and closes. */
  async close(): Promise<void> {
    if (this.intake.isDirty) this.commit()
    this.isExiting = true
    this.#host.compactor.remove(this)
    this.retention.stop()
    await this.log.close()
    this.saver.isPersisted = this.log.failure === undefined
    this.saver.saveAll()
    this.intake.wakeWaiters()
  }
}
