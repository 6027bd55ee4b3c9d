// The contents of `topic.json`.

import { decodeChecked } from '../json/checked-json.ts'
import type { LastRetention } from '../settings/last-retention.ts'
import { refuseNewer } from '../base/newer-format.ts'
import { isMark, type Mark } from './marks.ts'
import { isStoredRemovals, type StoredRemovals } from './stored-removals.ts'

/**
 * The format versions in `topic.json`. A release must not open a topic with a higher version than
 * it supports.
 */
export const PLAIN_FORMAT = 1

/**
 * The format of a topic whose messages may have headers. A reader that knows no headers must
 * refuse it, or it would deliver them as part of the body.
 */
export const HEADERS_FORMAT = 2

/**
 * The format of a topic whose log may have the records of schedules. A reader that does not know them
 * must refuse it, or it would delete them.
 */
export const SCHEDULES_FORMAT = 3

/** The persistent state of a topic, apart from its messages. */
export interface TopicState {
  /** The topic's format version, which never decreases. */
  readonly version: number
  readonly isPaused: boolean
  /**
   * Messages from here on have not been released to channels. Only used while the topic is paused
   * or has no channel.
   */
  readonly releasedSequence: number
  /** Ranges without messages, end exclusive. */
  readonly holes: readonly (readonly [number, number])[]
  /**
   * The id prefixes that messages of this topic may have: one for each `--node-id` it ran under.
   */
  readonly idPrefixes: readonly number[]
  /**
   * Channels that have a checkpoint, so that a lost one is noticed. A name is added some time after
   * the first checkpoint is written and removed before the file is. A crash in between leaves a
   * checkpoint without a name, which is restored like any other.
   */
  readonly channels: readonly string[]
  /**
   * The version of the topic's catalog entry that was last applied.
   */
  readonly catalogVersion?: number | undefined
  /** A copy of the retention settings, in case `settings.json` is lost. */
  readonly retention?: LastRetention | undefined
  /** The marks by which publishers find out whether their last message was stored. */
  readonly marks?: readonly Mark[] | undefined
  /** How much of its `rate` quota each channel has used. */
  readonly quotas?: readonly StoredQuota[] | undefined
  /** Optional: the publish time of the newest message that a full disk has deleted early. */
  readonly deletedUntilMs?: number | undefined
  /** Optional: the history of each channel that has been moved. */
  readonly replays?: readonly StoredReplay[] | undefined
  /** Optional: the first message of each channel that lacks some of the retained history. */
  readonly starts?: readonly StoredStart[] | undefined
  /** Optional: the former filters of channels. Only lookups use them. */
  readonly filters?: readonly StoredFilters[] | undefined
  /** Optional: the messages that were cancelled or replaced, or have freed their id. */
  readonly removals?: StoredRemovals | undefined
  /** For dead letters and records: those whose publish id a later message has used. */
  readonly outdated?: readonly (readonly [number, number])[] | undefined
  /** For finished records: the last limit on their age. */
  readonly keptForMs?: number | undefined
  /** For finished records: some were given up until this time, in Unix ms. */
  readonly missingUntilMs?: number | undefined
  /** For dead letters: about when a parent has last died, in Unix ms. */
  readonly parentDiedMs?: number | undefined
  /** Set in a log and in its copy, while only the catalog can tell which of them continues. */
  readonly conversion?: ConversionMark | undefined
  /** How often all messages have moved into a shard. Each time, the log has taken another id prefix. */
  readonly timesMoved?: number | undefined
  /** The schedules that are stored below this sequence number have gone to the node that took over the log's stream. */
  readonly schedulesFrom?: number | undefined
  /** Optional: see `FirstBacklog`. */
  readonly firstBacklog?: StoredBacklog | undefined
  /** See `PartLevel`. */
  readonly hasEvents?: boolean | undefined
  readonly isRaised?: boolean | undefined
}

/** The messages that waited for a log's first channel, end exclusive. */
export interface StoredBacklog {
  readonly from: number
  readonly end: number
  /** Until when new channels still get them, in Unix ms. Absent while only ephemeral channels and tools have read them. */
  readonly sharedUntilMs?: number | undefined
  /** Set if a tool's durable channel has got them. */
  readonly isCopied?: true | undefined
}

export interface ConversionMark {
  /** The topic whose catalog entry records the outcome. For dead letters and records, that of their messages. */
  readonly topic: string
  readonly id: string
  /** The copy has the messages below this sequence number. */
  readonly end: number
}

export interface StoredFilters {
  readonly channel: string
  readonly former: readonly { readonly filter: string; readonly end: number }[]
  readonly removed: readonly (readonly [number, number])[]
}

interface StoredStart {
  readonly channel: string
  readonly sequence: number
}

interface StoredReplay {
  readonly channel: string
  readonly history: readonly (readonly [number, number])[]
}

/**
 * How much of a `rate` quota is used. For each slice of the period, oldest first, it has the time of
 * the last delivery in Unix ms and the number of deliveries.
 */
export type QuotaUsage = readonly (readonly [lastMs: number, count: number])[]

interface StoredQuota {
  readonly channel: string
  readonly usage: QuotaUsage
}

export const FRESH_STATE: TopicState = {
  version: PLAIN_FORMAT,
  isPaused: false,
  releasedSequence: 1,
  holes: [],
  idPrefixes: [],
  channels: [],
}

/** What a topic's state file holds. */
export interface NamedState extends TopicState {
  readonly name: string
  readonly epoch: number
}

/**
 * Returns undefined if the file is missing or damaged.
 *
 * @throws {NewerFormat}
 */
export function decodeState(content: Buffer | undefined): NamedState | undefined {
  const known = content && (decodeChecked(content) as Partial<NamedState> | null | undefined)
  const { version, name, epoch, isPaused, releasedSequence, holes, idPrefixes, channels } =
    known ?? {}
  refuseNewer(`topic ${name}`, version, SCHEDULES_FORMAT)
  // The first release wrote no checksum, so an edit may show only in the values.
  if (!isCount(epoch) || !isCount(releasedSequence)) return undefined
  if (!isListOf(holes, isRange) || !isListOf(idPrefixes, isCount)) return undefined
  if (!isListOf(channels, (channel) => typeof channel === 'string')) return undefined
  return {
    version: version ?? PLAIN_FORMAT,
    name: name ?? '',
    epoch,
    isPaused: isPaused === true,
    releasedSequence,
    holes: holes ?? [],
    idPrefixes: idPrefixes ?? [],
    channels: channels ?? [],
    ...(isCount(known?.catalogVersion) ? { catalogVersion: known.catalogVersion } : {}),
    ...(typeof known?.retention?.retainFor === 'string' ? { retention: known.retention } : {}),
    ...(known?.marks && isListOf(known.marks, isMark) ? { marks: known.marks } : {}),
    ...(known?.quotas && isListOf(known.quotas, isQuota) ? { quotas: known.quotas } : {}),
    ...(isCount(known?.deletedUntilMs) ? { deletedUntilMs: known.deletedUntilMs } : {}),
    ...(known?.replays && isListOf(known.replays, isReplay) ? { replays: known.replays } : {}),
    ...(known?.filters && isListOf(known.filters, isFilters) ? { filters: known.filters } : {}),
    ...(known?.starts && isListOf(known.starts, isStart) ? { starts: known.starts } : {}),
    ...(isStoredRemovals(known?.removals) ? { removals: known.removals } : {}),
    ...(known?.outdated && isListOf(known.outdated, isRange) ? { outdated: known.outdated } : {}),
    ...(isCount(known?.keptForMs) ? { keptForMs: known.keptForMs } : {}),
    ...(isCount(known?.parentDiedMs) ? { parentDiedMs: known.parentDiedMs } : {}),
    ...(isCount(known?.missingUntilMs) ? { missingUntilMs: known.missingUntilMs } : {}),
    ...(isConversionMark(known?.conversion) ? { conversion: known.conversion } : {}),
    ...(isCount(known?.timesMoved) ? { timesMoved: known.timesMoved } : {}),
    ...(isCount(known?.schedulesFrom) ? { schedulesFrom: known.schedulesFrom } : {}),
    ...(isBacklog(known?.firstBacklog) ? { firstBacklog: known.firstBacklog } : {}),
    ...(known?.hasEvents === true ? { hasEvents: true } : {}),
    ...(known?.isRaised === true ? { isRaised: true } : {}),
  }
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

function isConversionMark(value: unknown): value is ConversionMark {
  const { topic, id, end } = (value ?? {}) as Partial<ConversionMark>
  return typeof topic === 'string' && typeof id === 'string' && isCount(end)
}

function isBacklog(value: unknown): value is StoredBacklog {
  const { from, end, sharedUntilMs = 0 } = (value ?? {}) as Partial<StoredBacklog>
  return isCount(from) && isCount(end) && isCount(sharedUntilMs)
}

function isQuota(value: unknown): boolean {
  const { channel, usage } = (value ?? {}) as Partial<StoredQuota>
  return typeof channel === 'string' && usage !== undefined && isListOf(usage, isRange)
}

function isReplay(value: unknown): boolean {
  const { channel, history } = (value ?? {}) as Partial<StoredReplay>
  return typeof channel === 'string' && history !== undefined && isListOf(history, isRange)
}

function isStart(value: unknown): boolean {
  const { channel, sequence } = (value ?? {}) as Partial<StoredStart>
  return typeof channel === 'string' && isCount(sequence)
}

function isFilters(value: unknown): boolean {
  const { channel, former, removed } = (value ?? {}) as Partial<StoredFilters>
  if (typeof channel !== 'string' || former === undefined || removed === undefined) return false
  return isListOf(former, isFormerFilter) && isListOf(removed, isRange)
}

function isFormerFilter(value: unknown): boolean {
  const { filter, end } = (value ?? {}) as Record<string, unknown>
  return typeof filter === 'string' && isCount(end)
}

function isRange(value: unknown): boolean {
  return Array.isArray(value) && value.length === 2 && value.every(isCount)
}

/** A missing list counts as empty. */
function isListOf(list: unknown, isItem: (item: unknown) => boolean): boolean {
  return list === undefined || (Array.isArray(list) && list.every((item) => isItem(item)))
}
