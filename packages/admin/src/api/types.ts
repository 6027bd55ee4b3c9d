// The public types of Admin. They ship in the `tsq` package, so this file imports only types that ship too.

import type { ConnectionOptions } from 'node:tls'

import type { TemporalDuration, TemporalInstant } from '@tsq/protocol/calls'

/** A broker from `openBroker()`. */
export interface AdminBroker {
  readonly address: string
  /** Runs a request of nsqd's HTTP API in this process. For {@link Admin}, not for applications. */
  request(method: string, target: string, body?: string): Promise<{ status: number; text: string }>
}

/** A folder on an nsqd with messages that NATS has lost, or may have. */
export interface StrandedCopy {
  /** The last part of `folder`. */
  readonly name: string
  /** Its path on that node. */
  readonly folder: string
  /** True if NATS has lost messages of this copy; false if tsq could not check. */
  readonly isLost: boolean
  /** Whether a standby wrote it. */
  readonly isStandby: boolean
}

/** A copy whose messages have been published. */
export interface DeliveredCopy extends StrandedCopy {
  /** How many, including those that `dedupe_by` has dropped. */
  readonly count: number
}

/** Options of {@link Admin.deliverStrandedCopies}. */
export interface DeliverStrandedOptions extends DryRunOptions {
  /** The name or folder of one copy. By default, all but the unverified ones. */
  readonly copy?: string | undefined
}

/** Give `lookupd` or `nsqd`. With neither, Admin uses the nsqlookupd or nsqd on this machine's default ports. */
export interface AdminOptions {
  /** HTTP address (`host:port`) of every nsqlookupd, or of any nsqd that gossips. */
  readonly lookupd?: string | URL | readonly (string | URL)[] | undefined
  /** HTTP addresses (`host:port`) of the only nsqds to act on, or an embedded broker. */
  readonly nsqd?: string | URL | readonly (string | URL)[] | AdminBroker | undefined
  /** The secret for nsqds that run with `--http-auth`. */
  readonly authSecret?: string | undefined
  /** Certificates for servers that require HTTPS. */
  readonly tls?: ConnectionOptions | undefined
  /** Timeout of each HTTP request. The default is 10 s, and for a change of `partitions` a minute plus its `maxPauseMs` more. */
  readonly requestTimeoutMs?: number | TemporalDuration | undefined
  /** Resolve with `ok: false` when nodes fail, instead of rejecting with `INCOMPLETE`. */
  readonly allowPartial?: boolean | undefined
  /**
   * Whether changes to replicated topics go into the cluster's catalog, and so reach nodes that are down or join later. True unless
   * `nsqd` is given. If `nsqd` is one address, such as a load balancer's, that node then answers for all replicated nodes.
   */
  readonly wholeCluster?: boolean | undefined
  /**
   * Called with the reason when `setSchedule` or `declare` waits, for up to a minute, for a node that may have the schedule.
   * If it throws, the call rejects with that error instead of waiting.
   */
  readonly onWait?: ((reason: string) => void) | undefined
}

/** A server that could not be reached or refused the request. */
export interface NodeFailure {
  readonly node: string
  readonly kind: 'nsqd' | 'nsqlookupd'
  /** The server's error code, or `UNREACHABLE`, `BAD_RESPONSE`, `NOT_SUPPORTED` or `CHANNEL_EXISTS`. */
  readonly code: string
  readonly message: string
  /** Set if the server, or a proxy before it, wants other credentials. */
  readonly isDenied?: boolean
  /** Set if the server accepted the connection, but did not answer in time. */
  readonly isSilent?: boolean
  /** Set if no connection was made, so the request cannot have had an effect. */
  readonly isUnsent?: boolean
  /** Set if it was not asked because discovery did not list it: how long ago it has left, or 0. */
  readonly awayMs?: number
}

/** The outcome of an operation, node by node. Lists are sorted by address. */
export interface AdminResult<T = object> {
  /** Whether `failed` is empty. */
  readonly ok: boolean
  /** The nsqds on which the operation succeeded. */
  readonly nodes: readonly (T & { readonly node: string })[]
  /** After a timeout the operation may still have taken effect on that node. */
  readonly failed: readonly NodeFailure[]
  /** The nsqds that have the topic but not the channel or message, so there was nothing to do. */
  readonly absent: readonly NodeFailure[]
  readonly warnings: readonly string[]
  /** Present if the result may depend on nodes without replication that have left discovery. */
  readonly departed?: {
    /** The one that has left last, and how long ago. */
    readonly node: string
    readonly ageMs: number
    /** Names them all. It is also among the warnings, or in the error's message. */
    readonly warning: string
  }
}

/** A result with the fields of `T` both per node and combined over all nodes. */
export type TotalResult<T> = AdminResult<T> & T

export interface DryRunOptions {
  /** Report the effect and change nothing. */
  readonly dryRun?: boolean | undefined
}

export interface Discarded {
  /** Unfinished messages (waiting, in flight and deferred) just before the operation, counted once per channel. */
  readonly messages: number
}

/** The outcome of emptying or deleting a topic or channel. */
export interface DiscardResult extends AdminResult<Discarded>, Discarded {
  /** What a deletion removes apart from messages, such as `settings (ttl)` or `history`. Absent if nothing. */
  readonly alsoDiscarded?: readonly string[]
  /** Set for the deletion of a queue's topic or channel. */
  readonly queue?: QueueDiscards
}

/** What is deleted with a queue, although it is stored outside the queue's topic. */
export interface QueueDiscards {
  readonly deadJobs: number
  /** The records of finished jobs. */
  readonly records: number
  /** The names of its declared schedules. With the topic, all named schedules that publish to it. */
  readonly schedules: readonly string[]
  /** Set if a node has not answered, so that there may be more. */
  readonly isIncomplete?: true
}

/** The start of a node's drain. */
export interface Drained {
  /** The unfinished messages that the node still has to deliver, counted once per channel. */
  readonly messages: number
  /** The schedules and topics that another node has taken over, in words. */
  readonly moved: readonly string[]
  /** What stays in the node's data path and is lost with it, in words. */
  readonly leftBehind: readonly string[]
}

export interface ChannelSummary {
  readonly name: string
  readonly depth: number
  readonly inFlight: number
  readonly deferred: number
  readonly consumers: number
  /** This and the other counters start at 0 when nsqd starts. */
  readonly messageCount: number
  readonly requeueCount: number
  readonly timeoutCount: number
  readonly expiredCount: number
  readonly deadCount: number
  /** In a total: paused on at least one node. */
  readonly paused: boolean
}

export interface ChannelSettingsOptions {
  /** Make the change even if it discards stored messages, dead letters or records. Otherwise such a change fails with `WOULD_DISCARD`. */
  readonly discard?: boolean | undefined
}

export interface TopicSettingsOptions extends ChannelSettingsOptions {
  /** Creates those that are missing, with their settings, in the same step. No client then finds a new topic without them. Not with `dryRun`. */
  readonly channels?: Readonly<Record<string, SettingsChange>> | undefined
  /** Only check that every nsqd accepts the values. NSQ's nsqd has no settings, and is in `absent`. */
  readonly dryRun?: boolean | undefined
  /** How long a change of `partitions` may pause publishes: 1 s to 1 h, 5 s by default. If you set `requestTimeoutMs`, it must be longer. */
  readonly maxPauseMs?: number | TemporalDuration | undefined
}

export interface PartitionSummary {
  readonly partition: number
  /** Set if it takes no new messages, and only delivers those that it has. */
  readonly retired?: true
  /** The HTTP address of the nsqd that serves it; `null` while none does. */
  readonly leader: string | null
  /** Messages that wait, counted once per channel; `null` unless the leader was reached. */
  readonly depth: number | null
  /** The age of the oldest of them; `null` if unknown. */
  readonly oldestMs: number | null
  readonly channels: readonly PartitionChannel[]
  /** Only while it has no leader: the backlog that the last one reported, with messages in flight, and the age of that report. */
  readonly lastKnown?: { readonly depth: number; readonly ageMs: number }
}

export interface PartitionChannel {
  readonly name: string
  readonly depth: number
  /** Those connected to the leader. */
  readonly consumers: number
}

export interface TopicSummary {
  readonly name: string
  /** Messages that no channel has received yet, because there is none or the topic is paused. */
  readonly depth: number
  readonly messageCount: number
  readonly messageBytes: number
  /** Messages that no channel's filter has accepted. Absent if there are none. */
  readonly unmatchedCount?: number
  /** In a total: paused on at least one node. */
  readonly paused: boolean
  /** What nsqd does before it confirms a change. In a total: the lowest of all nodes. Absent for NSQ's nsqd. */
  readonly durability?: 'memory' | 'written' | 'synced' | 'replicated'
  /** Why a node cannot keep the level that the topic asks for, and so refuses its publishes. */
  readonly durabilityGap?: string
  readonly channels: readonly ChannelSummary[]
  /** Only for a partitioned topic. */
  readonly partitions?: readonly PartitionSummary[]
}

/** New values by setting name, such as `{ retain_for: '7d' }`. `null` removes an override. */
export type SettingsChange = Readonly<
  Record<string, string | number | boolean | TemporalDuration | TemporalInstant | null>
>

/** The outcome of a change of settings. */
export interface SettingsResult extends AdminResult<EffectiveSettings> {
  /** Set if no nsqd had the topic, so that the change has created it. */
  readonly created?: true
  /**
   * The nsqds that keep the settings for the topic's first message, and get no consumers until then. Absent if the topic is
   * replicated, or the change is not for the whole cluster.
   */
  readonly unlisted?: readonly string[]
  /** The nsqds to which discovery sends consumers because of this change. Absent if it listed the topic before. */
  readonly newlyListed?: readonly string[]
}

/** The settings of a topic or channel on one node. Values are text, and empty where a setting has none. */
export interface EffectiveSettings {
  readonly settings: Readonly<Record<string, string>>
  /** The overrides on this topic or channel itself. */
  readonly own: Readonly<Record<string, string>>
  /** The names in `own` whose values an application has declared. Absent if there are none. */
  readonly declared?: readonly string[]
  /** The source of each inherited value. */
  readonly from: Readonly<Record<string, string>>
  /** The overrides on the topic's channels. */
  readonly channels: Readonly<Record<string, Readonly<Record<string, string>>>>
  /** Whether the node could not read its stored settings. */
  readonly damaged: boolean
  /** Values that were accepted but may be mistakes, and how to repair damaged settings. */
  readonly warnings: readonly string[]
  /** The codes of the warnings that a program may act on, if there are any. `SETTINGS_UNSAVED`: a crash would undo the last change. */
  readonly warningCodes?: readonly string[]
}

/** A position in a topic's log: `'beginning'`, `'end'`, a duration ago (`'2h'`), a time, a message id, a publish id (`'id:order-17'`) or `'channel:name'`. */
export type Position = string | Date | TemporalDuration | TemporalInstant

export interface CreateChannelOptions extends DryRunOptions, ChannelSettingsOptions {
  /** Where the channel starts. With it, the topic must exist and the channel must not. */
  readonly from?: Position | undefined
  /** A new channel has these from its first moment. An existing one keeps its own. */
  readonly settings?: SettingsChange | undefined
  /** Further channels, with their settings, that begin with the same message. As a topic's first, all get its backlog. Not with `from`. */
  readonly together?: Readonly<Record<string, SettingsChange>> | undefined
}

export interface SeekOptions extends DryRunOptions {
  /**
   * Whether unfinished messages that are older than the position are kept. By default they are, unless the position is
   * `end` or `channel:<name>`, which ask to skip them.
   */
  readonly keepUnread?: boolean | undefined
}

export interface CopyOptions extends DryRunOptions {
  /** Replace the backlog of the destination channel if it exists. */
  readonly force?: boolean | undefined
}

/** A channel after a seek, a copy or its creation. */
export interface ChannelStart {
  /** Present if an ordered channel starts before its partition count was set: that time. Order holds only from there. */
  readonly orderedSince?: string
  /** The channel's backlog at its new position. */
  readonly messages: number
  /** Unfinished messages that the channel loses. */
  readonly skipped: number
  /** The id of the first message at the position; `null` if there is none. */
  readonly from: string | null
  /** When that message was published, in ISO 8601. */
  readonly time: string | null
}

export interface Cancellation {
  /** The channels that will not deliver the message. */
  readonly cancelled: readonly string[]
  /** The channels that have it in flight or have finished it. */
  readonly late: readonly string[]
}

/** Selects the dead letters that match every field given. Empty values are refused. */
export interface DeadLetterFilter {
  /**
   * Ids of dead letters or of the original messages; at most 100. One that does not have 16
   * hexadecimal digits is taken for a publish id, and cannot have a comma.
   */
  readonly ids?: readonly string[] | undefined
  /** The id that the message was published with, in any form. It adds to those that `ids` selects. */
  readonly publishId?: string | undefined
  /** A value in the JSON body: `json:/customer/id=c7`. */
  readonly where?: string | undefined
  /** Why it was dead-lettered: `requeued`, `rejected`, `timed out`, `connection lost`, `expired` or `child failed`. */
  readonly why?: string | undefined
  /** Only on this nsqd, named as in results. */
  readonly node?: string | undefined
}

export interface ListDeadLettersOptions extends DeadLetterFilter {
  /** Maximum number to list per nsqd, 1 to 100; 10 by default. */
  readonly limit?: number | undefined
  /** Bodies are truncated to this length, at most 1 MiB; 4 KiB by default. */
  readonly maxBytes?: number | undefined
}

export interface SettleDeadLettersOptions extends DeadLetterFilter, DryRunOptions {
  /** Maximum number in the whole cluster, taken node by node and oldest first; unlimited by default. */
  readonly limit?: number | undefined
  /** Start no further batch after this time. The rest is reported as `left`. */
  readonly timeLimitMs?: number | TemporalDuration | undefined
}

export interface DeadLetter {
  readonly node: string
  readonly id: string
  /** When the dead letter was written, in Unix nanoseconds. */
  readonly timestampNs: string
  /** Deliveries of the dead letter itself. Those of the original are in the header `##dead_attempts`. */
  readonly attempts: number
  /** The message's headers and the `##dead_*` ones. A number that JavaScript would change is an object: use `String(value)`. */
  readonly headers: Readonly<Record<string, unknown>>
  readonly body: Buffer
  /** The length before truncation. */
  readonly bodyBytes: number
}

/** The messages of a channel that have one key. */
export interface KeyBacklog {
  /** Truncated after 200 characters. Null for the messages without a key. */
  readonly key: string | null
  /** Includes requeued messages that are deferred. */
  readonly waiting: number
  readonly inFlight: number
}

export interface DeadLetterList {
  /** Oldest first. */
  readonly letters: readonly DeadLetter[]
  /** All that match, listed or not. */
  readonly count: number
}

export interface SettledDeadLetters {
  /** How many were returned or dropped. */
  readonly count: number
  /** How many matching dead letters remain. */
  readonly left: number
  /** Set if some were not returned because the channel is at its `max_depth`. */
  readonly isFull?: true
  /** How many of those that remain were not returned because a pending message has their publish id, a later job with that id has superseded them, or their job with children was cancelled or added again. */
  readonly idTaken?: number
  /** The given ids that are known to match no dead letter. Only the total has it. */
  readonly unknownIds?: readonly string[]
}

/** How and when a message ended, as `keep_finished` has recorded it. Times are in ISO 8601. */
export interface FinishedRecord {
  /** `unknown`: a client such as go-nsq has probably discarded it at its own limit of attempts. */
  readonly outcome: 'completed' | 'cancelled' | 'replaced' | 'expired' | 'dropped' | 'unknown'
  readonly added: string
  /** When the delivery that finished it began. */
  readonly started?: string | undefined
  readonly finished: string
  /** Present if the record is of a dead job that was retried, or of a rerun. */
  readonly repeat?: 'retry' | 'rerun' | undefined
}

/** What has become of a message in one channel. */
export interface MessageInChannel {
  readonly channel: string
  /**
   * `finished_or_removed` stands for a message that is not known to have been finished. It may have been
   * cancelled, have expired, have been dropped, or be older than the channel. A `record` says which.
   */
  readonly state: 'waiting' | 'deferred' | 'in_flight' | 'finished' | 'finished_or_removed' | 'dead'
  /** Present if a consumer is known to have finished it, which takes a lease, `track_ids` or a record. */
  readonly completed?: true
  readonly record?: FinishedRecord
  /** Present if runs have ended with their worker, and so have used no attempt. */
  readonly interruptions?: number
  /** When a message in flight was delivered, in Unix ms. */
  readonly startedMs?: number
  /** Deliveries so far. Undefined for a finished message without a record. */
  readonly attempts: number | undefined
  /** When a deferred message comes due, or one in flight times out, in ISO 8601. */
  readonly due: string | undefined
  /** Present for a deferred message that waits for its children. It has no `due`. */
  readonly children?: { readonly total: number; readonly ended: number } | undefined
  /** The consumer that has it in flight, or that had it last if it has a dead letter or a record. */
  readonly client: string | undefined
  /** How the last delivery of a dead letter failed. */
  readonly why: string | undefined
  /** The last error of a dead letter or a record, or of a leased message that waits for a retry. */
  readonly error: string | undefined
}

export interface MessageStatus {
  /** The message id, if it was found by its publish id. */
  readonly id?: string
  /** With `maxBytes`, while nsqd has the message or its dead letter. */
  readonly body?: Buffer
  /** The length before truncation. */
  readonly bodyBytes?: number
  /** With `maxBytes`, if it has any. As in {@link DeadLetter.headers}. */
  readonly headers?: Readonly<Record<string, unknown>>
  /** When it was published, in Unix milliseconds. With `maxBytes`, while it is `stored`. */
  readonly publishedMs?: number
  /** Whether nsqd's log still has the message. Without channels, it then waits for the first one. */
  readonly stored: boolean
  readonly channels: readonly MessageInChannel[]
}

/** What a change of settings would do to the stored messages. */
export interface SettingsPreview {
  /** Empty if nothing would be lost. */
  readonly discards: readonly {
    /** Absent for history, and for the messages of a topic without channels. */
    readonly channel?: string
    /** `filter`, `ttl`, `max_depth`, `retain_for`, `retain_bytes`, `max_dead`, `keep_dead_for` or `keep_finished`. */
    readonly setting: string
    /** How many messages, dead letters or records it would discard. */
    readonly count: number
    /** How many an nsqd could not read within 2 s. Those may be discarded too. */
    readonly unchecked: number
  }[]
  /** For each given `filter`: whether it matches a stored message, and how many were read to find out. */
  readonly filters: readonly {
    readonly channel: string
    readonly checked: number
    readonly hasMatch: boolean
  }[]
}

/** What a new filter would do to a channel's unfinished messages. One in flight would lose its retries. */
export interface FilterPreview {
  readonly waiting: number
  /** How many of them do not match. */
  readonly skipped: number
  /** How many of them an nsqd could not read within 2 s. Those may be skipped too. */
  readonly unchecked: number
}
