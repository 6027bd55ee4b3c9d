import { type ChannelName, isEphemeralName, isWatchingName } from '@tsq/protocol'

import { isKeptTopic } from '../../base/dead-letter-names.ts'
import { ChannelLog } from '../../channel/channel-log.ts'
import type { Channel } from '../../channel/channel.ts'
import type { ChannelContext, ChannelHost } from '../../channel/host.ts'
import type { BacklogUse } from '../../history/first-backlog.ts'
import { moveTo, ResolvedPosition } from '../../history/positions.ts'
import { Watcher } from '../../part/watcher.ts'
import { freeDiscardedIds, freeMissedIds, freeUnreleasedIds } from '../../publishing/emptied-ids.ts'
import type { PartHost } from '../part-host.ts'
import type { PartCore } from './core.ts'
import { applyTtlAfter } from './ttl.ts'

/** The topic that a node's own part belongs to. */
export interface PartOwner {
  readonly channels: ReadonlyMap<ChannelName, Channel>
  /** Creates a channel in all parts unless it exists. */
  channel(name: ChannelName): Channel
  /** Creates the `Channel` for a log that the part has just created, or is restoring. */
  openChannel(log: ChannelLog, context: ChannelContext): void
  list(): void
}

type ChannelsPart = PartCore & ChannelHost<ChannelLog>

/** Creates, moves, empties and deletes the channels' positions in one log. */
export class PartChannels {
  readonly #part: ChannelsPart
  readonly #host: PartHost
  readonly #owner: PartOwner | undefined
  /**
   * While {@link keepForLate} is on: the channels that existed when it was turned on, or
   * were created since. If one of these channels is deleted and created again, it does not go back
   * to the oldest message.
   */
  #earlyChannels: Set<ChannelName> | undefined

  constructor(part: ChannelsPart, host: PartHost, owner: PartOwner | undefined) {
    this.#part = part
    this.#host = host
    this.#owner = owner
  }

  /**
   * Creates and saves a channel that the part does not have.
   *
   * @param asked what its creator wants. A declaration among its settings asks for a share.
   */
  create(name: ChannelName, start: ResolvedPosition | undefined, asked: BacklogUse): ChannelLog {
    const part = this.#part
    const createdAt = part.releasedSequence
    const takesFromStart = start !== undefined && !isWatchingName(name)
    const wasUnclaimed = part.fanout.isUnclaimed
    if (takesFromStart) part.fanout.releaseTo(part.reachableSequence)
    const isDurable = !isEphemeralName(name)
    const use = this.#useOfBacklog(name, asked)
    const keptFrom = Math.min(
      this.#earlyChannels?.has(name) === false ? part.cleaner.keptFrom : Infinity,
      part.firstBacklog.startOf(use),
      use === 'claim' ? this.#oldestInUse : Infinity,
    )
    const hasMissed = part.releasedSequence > Math.max(keptFrom, part.log.firstSequence)
    const isLate = hasMissed && isDurable
    this.#earlyChannels?.add(name)
    const channel = this.make(name, part.releasedSequence)
    channel.checkpoints.isUnsaved = true
    channel.admin.history.createdAt = createdAt
    part.logger.info(`new channel(${name})`)
    if (isLate) part.unmatched.passed(createdAt)
    part.fanout.releaseAll()
    // Move the channel before its first save, because nothing would repeat the seek after a crash.
    if (start !== undefined) this.#move(channel, start, createdAt)
    else if (isLate) moveTo(new ResolvedPosition(new Map([[part, keptFrom]])), part, channel)
    if (start === undefined ? isLate : start.sourceChannel === undefined)
      part.intake.readReplay(channel)
    // If the first channel starts at a later position, nobody will receive the backlog before that
    // position, so free those messages' ids.
    if (takesFromStart && wasUnclaimed) freeUnreleasedIds(part, createdAt, channel.cursor)
    if (use === 'claim') freeMissedIds(part, Math.min(keptFrom, createdAt))
    part.saver.addChannel(channel)
    if (!isWatchingName(name)) {
      const end = part.fanout.endSequence
      const hadBacklog = wasUnclaimed && part.log.countBetween(createdAt, end) > 0
      const waiting = hadBacklog ? { from: createdAt, end } : undefined
      part.firstBacklog.channelCreated(isDurable, use, waiting)
    }
    return channel
  }

  /** The oldest message whose id is taken, or that a durable channel has yet to read. Earlier ones are history. */
  get #oldestInUse(): number {
    let oldest = this.#part.intake.oldestRecentSequence
    for (const { isEphemeral, cursor } of this.#part.channels.values())
      if (!isEphemeral) oldest = Math.min(oldest, cursor)
    return oldest
  }

  /** What a new channel does with the messages that waited for the first one. */
  #useOfBacklog(name: ChannelName, asked: BacklogUse): BacklogUse {
    const { isEphemeral, kind, settings } = this.#part
    if (isEphemeral || isKeptTopic(this.#part.name)) return 'take'
    // The leader of a partition is not told which client on another node wants an ephemeral channel.
    if (kind === 'partition' && isEphemeralName(name)) return 'copy'
    if (asked === 'claim') return asked
    const use = settings.declaredFor(name) === undefined ? asked : 'share'
    // A queue's jobs are for its own channel.
    return use === 'share' && settings.isDeclared && !isEphemeralName(name) ? 'take' : use
  }

  /**
   * Turns on or off the keeping of messages for channels that do not exist yet. While it is on, no
   * message from the sequence number `from` on is deleted, and a durable channel that is created for
   * the first time begins there.
   */
  keepForLate(keeps: boolean, from: number): void {
    const part = this.#part
    if (keeps === (this.#earlyChannels !== undefined)) return
    part.cleaner.keptFrom = keeps ? from : Infinity
    this.#earlyChannels = keeps ? new Set(part.channels.keys()) : undefined
    if (!keeps && !part.isExiting && !part.isStopping) part.deleteUnneeded()
  }

  /** Makes a channel that begins at `from`, without saving it. */
  make(name: ChannelName, from: number): ChannelLog {
    const part = this.#part
    const { clock, random, alarms, turn, channelLimits } = this.#host
    const onDefect = (error: unknown): void => this.#host.onDefect(error)
    const context = { clock, random, alarms, turn, onDefect, limits: channelLimits }
    const watcher = isWatchingName(name) ? new Watcher(part) : undefined
    const channel = new ChannelLog(
      name,
      watcher ?? part,
      context,
      Math.max(from, part.log.firstSequence),
    )
    this.#owner?.openChannel(channel, context)
    this.applySettings(channel)
    part.channels.set(name, channel)
    if (watcher !== undefined) part.fanout.watchers.set(channel, watcher)
    part.unmatched.channelsChanged()
    applyTtlAfter(part, channel)
    return channel
  }

  /**
   * Applies a channel's settings. The node's own part holds the topic's settings, so it applies
   * them to the whole `Channel`. Any other part applies them to its own log only.
   */
  applySettings(log: ChannelLog): void {
    const target = this.#owner?.channels.get(log.name) ?? log
    target.apply(this.#part.settings.forChannel(log.name))
  }

  delete(name: ChannelName): boolean {
    const part = this.#part
    const channel = part.channels.get(name)
    if (channel === undefined) return false
    freeDiscardedIds(part, channel, () => part.channels.delete(name))
    // The channel must not get the same messages again if its consumer creates it anew.
    if (!channel.isEphemeral) part.firstBacklog.stopSharing()
    if (!part.fanout.watchers.delete(channel)) part.unmatched.passed(channel.cursor)
    part.unmatched.channelsChanged()
    if (part.removals.isUrgent) part.saver.saveState()
    part.saver.unlistChannel(channel)
    channel.exit()
    if (part.settings.forget(name)) part.saver.saveSettings()
    this.#host.checkpointer.drop(channel)
    if (!channel.isEphemeral) part.saver.removeChannel(channel)
    applyTtlAfter(part, channel)
    part.logger.info(`deleting channel(${name})`)
    this.#host.checkpointer.cleanUp(part)
    return true
  }

  empty(channel: ChannelLog): void {
    const part = this.#part
    part.removals.omitStopped(channel)
    if (!channel.isEphemeral) part.firstBacklog.stopSharing()
    freeDiscardedIds(part, channel, () => {
      channel.admin.empty()
      channel.saves.confirmedEnd = part.log.endSequence
    })
    part.saver.saveChannel(channel, true)
    part.deleteUnneeded()
  }

  seek(channel: ChannelLog, start: ResolvedPosition): void {
    const part = this.#part
    freeDiscardedIds(part, channel, () => this.#move(channel, start, channel.cursor))
    part.intake.readReplay(channel)
    part.saver.saveMoved(channel)
    part.deleteUnneeded()
  }

  /**
   * Moves a channel to a position. The caller must save the checkpoint.
   *
   * @param unreadFrom the first message that the channel has never read.
   */
  #move(channel: ChannelLog, start: ResolvedPosition, unreadFrom: number): void {
    const part = this.#part
    const { history } = channel.admin
    const source = start.sourceChannel && part.channels.get(start.sourceChannel)
    if (!channel.isEphemeral) history.record(source?.admin.history, unreadFrom)
    part.unmatched.passed(unreadFrom)
    moveTo(start, part, channel)
    channel.filterHistory?.forgetFrom(Math.min(channel.cursor, channel.usage.floor))
    // Save the topic's state before the checkpoint, so that no crash leaves a replay without the
    // record of its history.
    const isReplay = history.sequences.nextFrom(channel.usage.floor) < Infinity
    if (isReplay || channel.filterHistory !== undefined) part.saver.saveState()
  }
}
