// Brings the logs of a topic up to its catalog entry.

import {
  type BacklogUse,
  doAll,
  type ResolvedPosition,
  SettingsError,
  type Topic,
  type TopicPart,
} from '@tsq/broker'

import type { ChannelName } from '@tsq/protocol'
import { allowedIn } from './changes.ts'
import { channelIn, type Operation, settingsOf, settingsSince, type TopicEntry } from './entry.ts'
import { startOf } from './seek.ts'

/** A topic with all its logs, or one log that is not part of a topic yet. */
type Target = Topic | TopicPart

/**
 * The channels of a target. A topic has `Channel`s and a single log has `ChannelLog`s, and each
 * takes back only what it has given out.
 */
interface Channels<C = { readonly name: ChannelName; readonly isPaused: boolean }> {
  readonly channels: ReadonlyMap<ChannelName, C>
  channel(name: ChannelName, start: undefined, use: BacklogUse): C
  setChannelPaused(channel: C, isPaused: boolean): void
  emptyChannel(channel: C): void
  seekChannel(channel: C, start: ResolvedPosition): void
}

/** Whether a deletion, an empty or a seek of this version may be applied to a log. */
export type MayDiscard = (part: TopicPart, version: number) => boolean

/** For a log that has followed the catalog, or could take no publishes meanwhile. */
export const ALWAYS: MayDiscard = () => true
/** For a log that was just created. */
export const NEVER: MayDiscard = () => false
/**
 * For a log that may have taken publishes while its node did not follow the catalog: before there was one, without
 * `--replicate-to`, or cut off from NATS. Those may be newer than the change, and must not be discarded. Comparing their
 * timestamps with the version would not tell, because that comes from another node's clock.
 *
 * @param isOlder whether all messages of the log are known to have been published while the node followed the catalog.
 */
export function onlyIf(isOlder: (part: TopicPart) => boolean): MayDiscard {
  return (part, version) => {
    if (isOlder(part) || !hasMessagesSince(part, 0)) return true
    const time = new Date(version).toISOString()
    part.logger.warn(
      `not applying the cluster's delete, empty or seek of ${time}: it may have newer messages. Repeat the request to apply it`,
    )
    return false
  }
}
/** For a log of which nothing is known. */
export const IF_EMPTY = onlyIf(() => false)

/** @param ms on the wall clock of the node that wrote the log. */
export function hasMessagesSince({ log }: TopicPart, ms: number): boolean {
  return doAll(log.findPublished(ms)) < log.committedSequence
}

/** Whether the topic was deleted after the log last applied its entry. */
export function isDeleted(part: TopicPart, { deleted = 0 }: TopicEntry, may: MayDiscard): boolean {
  return deleted > (part.catalogVersion ?? 0) && may(part, deleted)
}

/** Applies the changes that the target lacks, except for a deletion of the topic. */
export function applyEntry(target: Target, entry: TopicEntry, may: MayDiscard): void {
  const own = ownOf(target)
  const applied = own.catalogVersion ?? 0
  // A partitioned topic's entry is applied again, to undo what was changed while the node ran without `--replicate-to`.
  if (applied > entry.version || (applied === entry.version && entry.layout === undefined)) return
  for (const { name, deleted = 0 } of entry.channels) {
    const isDue = deleted > applied && target.channels.has(name)
    if (isDue && may(own, deleted)) target.deleteChannel(name)
  }
  // A partitioned topic has no state of its own, so all of it applies.
  const since = entry.layout === undefined ? applied : 0
  const hasSettings = applySettings(target, entry, since)
  applyChannels(target, entry, since)
  for (const { value, version } of entry.operations) {
    if (version > applied && may(own, version)) applyOperation(target, value)
  }
  if (hasSettings) target.setCatalogVersion(entry.version)
}

function ownOf(target: Target): TopicPart {
  return 'own' in target ? target.own : target
}

/** Returns false if they could not be applied. */
function applySettings(target: Target, entry: TopicEntry, since: number): boolean {
  const { settings } = target
  const channels = entry.channels.filter(({ created }) => created !== undefined)
  if (entry.layout !== undefined) {
    // Channels that the catalog lacks so far keep their settings, and bring them along.
    const local = Object.entries(settings.view().channels)
      .filter(([name]) => channelIn(entry, name) === undefined)
      .map(([name, values]) => [name, allowedIn(entry.layout, values)] as const)
    const shared = channels.map((channel) => [channel.name, settingsOf(channel)] as const)
    const byChannel = Object.fromEntries([...local, ...shared])
    if (settings.replace(settingsOf(entry), byChannel)) target.settingsChanged()
    return true
  }
  const changes = [entry, ...channels]
    .map((scope) => ({ scope, values: settingsSince(scope, since) }))
    .filter(({ values }) => Object.keys(values).length > 0)
  try {
    for (const { scope, values } of changes) {
      settings.change(values, 'format' in scope ? undefined : scope.name)
    }
    return true
  } catch (error) {
    if (!(error instanceof SettingsError)) throw error
    target.logger.error(`cannot apply the cluster's settings - ${error.message}`)
    return false
  } finally {
    if (changes.length > 0) target.settingsChanged()
  }
}

function applyChannels(target: Target, entry: TopicEntry, since: number): void {
  const owner: Channels = target
  const wasSuspended = ownOf(target).fanout.isSuspended
  // So that all new channels begin with the same message.
  target.suspendFanout()
  if (entry.paused !== undefined && entry.paused.version > since) {
    target.setPaused(entry.paused.value)
  }
  for (const { name, created = 0, paused, settings, isOfTool, isOfFirstQueue } of entry.channels) {
    const versions = [paused, ...Object.values(settings)].map((one) => one?.version ?? 0)
    if (created === 0 || Math.max(created, ...versions) <= since) continue
    // A log that has had the channel before must not give it finished jobs again.
    const claims = isOfFirstQueue && created > (ownOf(target).catalogVersion ?? 0)
    const channel = owner.channel(name, undefined, claims ? 'claim' : isOfTool ? 'copy' : 'take')
    if (paused !== undefined && paused.version > since && paused.value !== channel.isPaused) {
      owner.setChannelPaused(channel, paused.value)
    }
  }
  if (!wasSuspended) target.resumeFanout()
}

function applyOperation(target: Target, operation: Operation): void {
  if (operation.channel === undefined) {
    target.empty()
    return
  }
  const owner: Channels = target
  const channel = owner.channels.get(operation.channel)
  if (channel === undefined) return
  if (operation.kind === 'empty') {
    owner.emptyChannel(channel)
    return
  }
  const start = startOf(target, operation)
  if (start !== undefined) owner.seekChannel(channel, start)
}
