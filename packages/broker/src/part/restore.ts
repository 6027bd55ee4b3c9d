import { type ChannelName, parseChannelName } from '@tsq/protocol'

import type { ChannelLog } from '../channel/channel-log.ts'
import type { SavedChannel } from '../checkpoint/format/contents.ts'
import { readCheckpoint } from '../checkpoint/format/reading.ts'
import type { TopicSaver } from './topic-saver.ts'
import type { TopicFolder } from '../storage/topic-folder.ts'
import type { Fanout } from './fanout.ts'
import type { PartState } from './part-state.ts'
import { unfinishedIn, unfinishedPastEnd } from './missing-messages.ts'

interface RestoredPart extends PartState {
  readonly idPrefixes: number[]
  readonly fanout: Fanout
  readonly saver: TopicSaver
}

/**
 * Restores the holes, id prefixes and channels of a part whose log is open.
 *
 * @param uncleanStops the number of consecutive unclean shutdowns.
 * @param make creates an empty channel, into which a checkpoint is then restored.
 */
export function restorePart(
  part: RestoredPart,
  folder: TopicFolder,
  uncleanStops: number,
  make: (name: ChannelName) => ChannelLog,
): void {
  const { log, idPrefixes } = part
  const { state } = folder
  const hasCrashed = uncleanStops > 0
  // Messages before the log's first are deleted, but after a crash an old checkpoint may still name
  // some of them.
  log.holes.add(1, log.firstSequence)
  // Number new messages after every message that may ever have been published, so that no id is
  // used twice.
  let end = state.releasedSequence
  for (const [from, to] of state.holes) {
    log.holes.add(from, to)
    end = Math.max(end, to)
  }
  if (state.removals !== undefined) part.removals.restore(state.removals)
  const [ownPrefix] = idPrefixes
  for (const prefix of folder.isStateLost ? log.readIdPrefixes() : state.idPrefixes) {
    if (prefix !== ownPrefix) idPrefixes.push(prefix)
  }
  const starts = new Map(state.starts?.map(({ channel, sequence }) => [channel, sequence]))
  const restored: ChannelLog[] = []
  const saved = new Map<ChannelLog, SavedChannel>()
  let released = Math.max(state.releasedSequence, log.firstSequence)
  for (const [text, content] of folder.readChannels()) {
    const name = parseChannelName(text)
    if (name === undefined) continue
    const checkpoint = content && readCheckpoint(content)
    const channel = make(name)
    const usage = state.quotas?.find((one) => one.channel === name)?.usage
    if (part.kind === 'partition') channel.storedUsage = usage
    else channel.quota?.restore(usage ?? [])
    const replay = state.replays?.find((one) => one.channel === name)
    channel.admin.history.sequences.addSorted(replay?.history ?? [])
    channel.admin.history.restoredStart = starts.get(name) ?? 0
    const filters = state.filters?.find((one) => one.channel === name)
    if (filters !== undefined) channel.restoreFilterHistory(filters)
    if (checkpoint === undefined) {
      const harm = content === undefined ? 'missing' : 'damaged'
      part.logger.error(
        `checkpoint of channel(${name}) is ${harm}: the channel restarts unpaused at the oldest message, so expect duplicates`,
      )
    } else {
      if (checkpoint.hasDamagedChanges) {
        part.logger.error(
          `the latest changes in the checkpoint of channel(${name}) are damaged: the channel resumes from an earlier state, so expect duplicates`,
        )
      }
      saved.set(channel, checkpoint)
      // Everything below the channel's cursor was released, even if `topic.json` is older than the
      // checkpoint.
      released = Math.max(released, checkpoint.cursor, checkpoint.absorbed)
    }
    restored.push(channel)
  }
  const checkpoints = [...saved.values()]
  for (const segment of log.missing)
    log.reportMissing(segment, unfinishedIn(segment, checkpoints, state), hasCrashed)
  const lostTail = unfinishedPastEnd(log, checkpoints)
  log.reportLostTail(lostTail, hasCrashed)
  for (const mark of state.marks ?? []) part.marks.add(mark)
  // Revoke the marks of lost messages now. A mark is valid once the log has reached it, so skipping
  // ahead or appending first would validate them.
  const hasLostMarked = part.marks.revoke(Math.max(end, released, log.endSequence), Infinity)
  // A checkpoint may apply again after another crash, and would then drop a new message that had the
  // number of a dropped one.
  for (const { dropped } of checkpoints) {
    for (const [, to] of dropped.ranges()) end = Math.max(end, to)
  }
  log.resumeAfter(Math.max(end, released), uncleanStops)
  const isBlocked = part.isPaused || restored.length === 0
  part.fanout.releasedSequence = isBlocked
    ? Math.min(released, log.committedSequence)
    : log.committedSequence
  // Restore the checkpoints only now. Every number that they list past the recovered messages has
  // become a hole, so the channels leave out the lost messages, and no new message gets such a number.
  for (const channel of restored) {
    const checkpoint = saved.get(channel)
    if (checkpoint !== undefined) channel.checkpoints.restore(checkpoint, hasCrashed)
    if (hasCrashed) channel.checkpoints.expectCrash()
    // Otherwise the next start would report the same loss.
    if (lostTail.length > 0) channel.checkpoints.markChanged()
  }
  for (const channel of restored) {
    channel.deferral.scanAll(part.releasedSequence)
    // The node's own part opens at startup, when no client waits, so it can scan at once and report
    // exact statistics. Other parts open while clients are served.
    if (part.kind === 'own') channel.admin.scanBelow(Infinity)
    channel.requestTurn()
  }
  if (state.removals !== undefined) part.removals.complete(state.removals)
  const isNewPrefix = !state.idPrefixes.includes(ownPrefix!)
  const { isNew } = folder
  folder.isNew = false
  const isListStale = restored.length !== state.channels.length || folder.hasDeletions
  if (isNew || isNewPrefix || hasLostMarked || isListStale || part.removals.isUrgent)
    part.saver.saveState()
}
