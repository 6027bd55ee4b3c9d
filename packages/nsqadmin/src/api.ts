// The types of the API that nsqadmin adds for its web UI (docs/reference/nsqadmin-api.md).
//
// Types only, so the web UI can import this file without any server code. Names in JSON are snake_case, as everywhere
// in NSQ; times are milliseconds since 1970, rates are per second.

import type { NodeFeatures, Replication } from '@tsq/admin'
import type { Outcome, Preview } from '@tsq/admin/changes'

/** A change's method and body at `/api/preview/…` in place of `/api/…` return its preview. */
export type { Outcome, Preview }

/** Each role includes the permissions of those before it. */
export type Role = 'viewer' | 'operator' | 'admin'

/** `GET /api/session`: the user, and what this nsqadmin can do. */
export interface SessionResponse {
  /** Empty for a user without a name. */
  readonly user: string
  /** Undefined until the user logs in, if a login is needed. */
  readonly role?: Role
  /** How users are identified: not at all, by a header that a proxy sets, or by our own login. */
  readonly mode: 'open' | 'header' | 'login'
  /** Whether all changes are refused. */
  readonly read_only: boolean
  /** Sent back in the header `X-CSRF-Token` with every POST, PUT and DELETE. */
  readonly csrf_token: string
  readonly version: string
  readonly lookupds: readonly string[]
  readonly nsqds: readonly string[]
  /** Whether Graphite is configured; the web UI then offers its graphs too. */
  readonly graphite: boolean
}

export interface Rates {
  readonly publish: number
  readonly deliver: number
  readonly finish: number
  readonly requeue: number
  readonly timeout: number
}

/** How far a queue is behind, in time. */
export interface Lag {
  /** Age of the oldest waiting message; null where no node reports it. NSQ's nsqd doesn't. */
  readonly oldest_ms: number | null
  /** How the depth changes; null until there are two samples. */
  readonly depth_per_second: number | null
  /** Time until nothing waits, at this rate; null while the depth doesn't shrink. */
  readonly drains_in_ms: number | null
}

/** A topic or a channel, summed over all nodes. */
export interface QueueSummary {
  readonly depth: number
  readonly backend_depth: number
  readonly in_flight_count: number
  readonly deferred_count: number
  readonly message_count: number
  readonly client_count: number
  readonly node_count: number
  readonly paused: boolean
  readonly lag: Lag
  readonly rates: Rates
}

/** A topic in the list of topics. Its depth is its own or that of its fullest channel, whichever is greater. */
export interface TopicSummary extends QueueSummary {
  readonly topic: string
  readonly channel_count: number
  /** Number of nodes on which it is replicated. */
  readonly replicated_node_count: number
  /** The lowest level of durability on its nodes. Absent if one does not report it. */
  readonly durability?: string
  /** Whether a node refuses its publishes, because it cannot keep the level that the topic asks for. */
  readonly has_durability_gap: boolean
  /** Depth over the last minutes, oldest first, at most 30 points. */
  readonly spark: readonly number[]
}

export interface ChannelSummary extends QueueSummary {
  readonly channel: string
  /** The dead letters that are kept for it. */
  readonly dead: number
}

/** `GET /api/summary/topics`, served from the last sample. */
export interface TopicSummaries {
  readonly topics: readonly TopicSummary[]
  readonly sampled_at: number
  readonly message: string
}

/** `GET /api/summary/topics/:topic`: a topic with its channels, from the last sample. */
export interface TopicDetail {
  readonly topic: TopicSummary
  readonly channels: readonly ChannelSummary[]
  /** Empty for a local topic. */
  readonly partitions: readonly Partition[]
  readonly sampled_at: number
}

export interface Partition {
  readonly partition: number
  /** Set if it only has earlier messages, and takes no publishes. */
  readonly retired?: true
  /** `broadcast_address:http_port`; null while no node serves it. */
  readonly leader: string | null
  /** Waiting messages, counted once per channel; null unless the leader responded. */
  readonly depth: number | null
  readonly oldest_ms: number | null
  /** Only while it has no leader: the backlog that the last one reported, and the age of that report. */
  readonly last_known?: { readonly depth: number; readonly age_ms: number }
}

/** `GET /api/summary/nodes`: every nsqd at the last sample. What a node doesn't report is null. */
export interface NodeSummaries {
  readonly nodes: readonly NodeSummary[]
  /** The overview's warnings about replication and gossip. Dead nodes appear only here. */
  readonly warnings: readonly Warning[]
  readonly sampled_at: number
}

export interface NodeSummary {
  /** `broadcast_address:http_port` */
  readonly node: string
  /** When it stopped responding; null if it responds. */
  readonly silent_since: number | null
  readonly error: string
  /** Milliseconds since its start. */
  readonly up_ms: number | null
  readonly memory_bytes: number | null
  /** The size of its messages on disk. */
  readonly disk_bytes: number | null
  readonly disk_free_bytes: number | null
  readonly disk_size_bytes: number | null
  /** Null for a node that does not replicate. */
  readonly replication: Replication | null
  /** Null where it does not gossip. */
  readonly gossip: NodeGossip | null
}

/** A node's gossip state, and how the other nodes see it. */
export interface NodeGossip {
  /** Increases whenever the node refutes a suspicion. */
  readonly incarnation: number
  /** How many nodes it sees, itself included. */
  readonly member_count: number
  /** The nodes that consider it `suspect` or `dead`, with the last incarnation that they know. */
  readonly doubted_by: readonly {
    readonly node: string
    readonly state: string
    readonly incarnation: number
  }[]
}

/** A node that the last sample could not read. */
export interface NodeProblem {
  /** `broadcast_address:http_port`, or an nsqlookupd's address. */
  readonly node: string
  readonly kind: 'nsqd' | 'nsqlookupd'
  readonly error: string
  /** Set if the server wants other credentials. */
  readonly isDenied?: boolean
  /** Set if the server accepted the connection, but did not answer in time. */
  readonly isSilent?: boolean
  readonly since: number
}

/** `GET /api/summary/absent`: the nodes that all figures lack. */
export interface Absences {
  readonly nodes: readonly Absence[]
}

export interface Absence {
  readonly node: string
  readonly reason: string
  /** Null if only the other nodes know of it. */
  readonly since: number | null
  /** Whether discovery remembers it as departed, until `tsq forget`. */
  readonly has_left: boolean
}

export interface Warning {
  /** `done`: a problem has been resolved. */
  readonly level: 'warning' | 'error' | 'done'
  /** Set on a warning that `tsq status` calls a notice. The cluster is healthy despite it. */
  readonly notice?: boolean
  readonly text: string
  /** What to do about it. */
  readonly next?: string
  /** A path in the web UI with details. */
  readonly link?: string
}

/** `GET /api/overview` */
export interface Overview {
  readonly depth: number
  readonly in_flight_count: number
  readonly deferred_count: number
  readonly message_count: number
  readonly topic_count: number
  readonly channel_count: number
  readonly client_count: number
  readonly node_count: number
  readonly rates: Rates
  readonly top_topics: readonly TopicSummary[]
  readonly problems: readonly NodeProblem[]
  readonly warnings: readonly Warning[]
  readonly sampled_at: number
  readonly message: string
}

/** One series of a chart: a value for each step, null where there was no sample. */
export type Series = readonly (number | null)[]

/**
 * `GET /api/history?range=1h|24h[&topic=][&channel=][&node=]`: the history of the cluster, a topic, a channel or a
 * node. An hour has a point every 5 s, a day one every minute.
 */
export interface History {
  readonly start: number
  readonly step: number
  readonly depth: Series
  readonly in_flight: Series
  readonly deferred: Series
  readonly publish: Series
  readonly deliver: Series
  readonly finish: Series
  readonly requeue: Series
  readonly timeout: Series
  /** Latency percentiles in milliseconds by quantile (`"0.99"`); empty when nsqd does not measure them. */
  readonly latency: Readonly<Record<string, Series>>
  readonly message: string
}

/** The result of an action on one node. */
export interface NodeResult {
  readonly node: string
  readonly ok: boolean
  readonly error?: string
  /** Number of messages affected, if the node reports it. */
  readonly count?: number
  /** Unfinished messages that a seek discarded, where the node reports it. */
  readonly skipped?: number
}

/** `GET /api/settings/filter`: what a new filter would do to the waiting messages. */
export interface FilterEffect {
  readonly may_skip: boolean
  readonly text: string
  readonly message: string
}

/** The response to every action: `message` as in NSQ's nsqadmin, and the result on each node. */
export interface ActionResult {
  readonly message: string
  readonly results: readonly NodeResult[]
  readonly outcome: Outcome
  /** Settings that were accepted but may be mistakes. */
  readonly warnings?: readonly string[]
}

/** `POST /api/bulk`. Needs the same role as the single action. */
export interface BulkRequest {
  readonly action: 'pause' | 'unpause' | 'empty' | 'delete'
  /** Whole topics, or channels of them. At most 1,000. */
  readonly targets: readonly { readonly topic: string; readonly channel?: string }[]
}

export interface BulkResult {
  readonly message: string
  readonly outcome: Outcome
  readonly targets: readonly (ActionResult & {
    readonly topic: string
    readonly channel?: string
  })[]
}

/** `POST /api/publish`. Either `body` (UTF-8) or `body_base64`. */
export interface PublishRequest {
  readonly topic: string
  /** `broadcast_address:http_port`. By default any node that has the topic, or any at all if none has. */
  readonly node?: string
  readonly body?: string
  readonly body_base64?: string
  readonly defer_ms?: number
  /** The ordering key. */
  readonly key?: string
  /** Names are stored in lower case. */
  readonly headers?: Readonly<Record<string, string>>
}

/** `POST /api/cancel` */
export type CancelRequest = {
  readonly topic: string
  /** The nsqd that is meant if several have the message id. Not for `GET /api/message`. */
  readonly node?: string
  /** For a cancellation: also stop the job if it is running. */
  readonly running?: boolean
} & ({ readonly id: string } | { readonly publish_id: string })

/** `POST /api/promote`: ends the delay of a deferred message, in one channel or in all. */
export type PromoteRequest = CancelRequest & { readonly channel?: string }

/** `POST /api/replace`: keeps the message's headers, and by default its key and due time. */
export interface ReplaceRequest {
  readonly topic: string
  readonly publish_id: string
  readonly body: string
  readonly defer_ms?: number
  readonly key?: string
  /** Replaces only the pending message with this message id. */
  readonly if_id?: string
}

export interface CancelResult extends ActionResult {
  /** Channels that will not deliver the message. */
  readonly cancelled: readonly string[]
  /** Channels that have it in flight or have finished it. */
  readonly late: readonly string[]
  /** The message id of the earlier job with this id, if the cancelled one was waiting for it. Its run goes on. */
  readonly running?: string
  /** With `running` in the request: the channels in which the handler is told to stop. */
  readonly stopping?: readonly string[]
}

/** `GET /api/features?topic=`: the tsq extensions that each node of a topic supports. */
export interface Features {
  readonly nodes: readonly NodeFeatures[]
  readonly message: string
}

/** Values of settings by name; empty for none. */
export type SettingValues = Readonly<Record<string, string>>

/** The description of a topic or channel setting. */
export interface SettingRow {
  readonly name: string
  readonly doc: string
  /** The valid values, as a phrase that follows "must be". */
  readonly allowed: string
  /** All valid values, for an enumeration. */
  readonly choices?: readonly string[]
  /** Whether it is a channel setting. Set on a topic, it applies to all its channels. */
  readonly of_channels: boolean
}

/** `GET /api/settings?topic=[&channel=]`. `PUT` takes new values by name; null removes an override. */
export interface Settings {
  readonly rows: readonly SettingRow[]
  /** Only nodes that have settings. */
  readonly nodes: readonly NodeSettings[]
  readonly message: string
}

export interface NodeSettings {
  readonly node: string
  /** The effective values. */
  readonly settings: SettingValues
  /** The overrides on this topic or channel itself. */
  readonly own: SettingValues
  /** The source of each inherited value: a pattern in the configuration file, or `the topic`. Absent for defaults. */
  readonly from: SettingValues
  /** The overrides on the topic's channels. */
  readonly channels: Readonly<Record<string, SettingValues>>
  /** Whether the node could not read its stored settings. */
  readonly damaged: boolean
}

/**
 * `GET /api/start?topic=[&channel=]&at=`: previews the backlog of an existing or new channel at a position:
 * `beginning`, `end`, a duration ago such as `2h`, a time, a message id, `id:publish-id` or `channel:name`.
 */
export interface Start {
  /** The position as a time; null if it is not a time. */
  readonly at: number | null
  readonly nodes: readonly {
    readonly node: string
    readonly messages: number
    /** Unfinished messages before the position. */
    readonly skipped: number
    /** When the first of them was published; empty if there is none yet. */
    readonly time: string
  }[]
  readonly message: string
}

/** `POST /api/seek`: moves a channel to a position. To create one there, pass `from` to `POST /api/topics`. */
export interface SeekRequest {
  readonly topic: string
  readonly channel: string
  readonly to: string
  /** Keep unfinished messages that are older than the position. */
  readonly keep_unread?: boolean
  readonly dry_run?: boolean
}

export type MessageState = 'waiting' | 'in_flight' | 'deferred'

/** A message that is shown without being taken from its queue. */
export interface PeekedMessage {
  readonly node: string
  readonly id: string
  /** When it was published, in nanoseconds; as text, because a number can't hold them exactly. */
  readonly timestamp_ns: string
  readonly attempts: number
  readonly state: MessageState
  /** When a deferred message comes due, or one in flight times out. */
  readonly due?: number
  /** The client that a message is in flight to. */
  readonly client?: string
  /** Absent for a message without any. */
  readonly headers?: Readonly<Record<string, unknown>>
  readonly body_base64: string
  readonly body_bytes: number
  /** Whether `body_base64` is truncated. */
  readonly truncated: boolean
}

/** `GET /api/keys?topic=&channel=` */
export interface Keys {
  /** The largest backlog first. A null key stands for the messages without one. */
  readonly keys: readonly {
    readonly key: string | null
    readonly waiting: number
    readonly in_flight: number
  }[]
  readonly message: string
}

/** `GET /api/peek?topic=&channel=[&node=][&state=][&limit=]` */
export interface PeekResult {
  readonly messages: readonly PeekedMessage[]
  /** Nodes without `/peek`, such as nsqd 1.3.0. */
  readonly unsupported: readonly string[]
  readonly message: string
}

/** Selects dead letters; all by default. */
export interface DeadChoice {
  /** `requeued`, `rejected`, `timed out`, `connection lost`, `expired` or `child failed` */
  readonly why?: string
  /** A value in the body: `json:/customer/id=c7` */
  readonly where?: string
}

/** `GET /api/dead?topic=&channel=[&why=][&where=][&limit=]`: messages that failed too often, oldest first. */
export interface DeadLetters {
  /** The dead-letter topic, whose channel `kept` holds them; null for an ephemeral channel, which has none. */
  readonly topic: string | null
  /** How many there are on all nodes. */
  readonly count: number
  readonly messages: readonly PeekedMessage[]
  readonly message: string
}

/** `POST /api/dead`: returns dead letters to their channel, or drops them. */
export interface DeadRequest extends DeadChoice {
  readonly action: 'return' | 'drop'
  readonly topic: string
  readonly channel: string
  /** Maximum number in the whole cluster. Not with `letters`. */
  readonly limit?: number
  /** Only those of the messages that were published with this id. */
  readonly publish_id?: string
  /** Only those of one group of `GET /api/dead/groups`. */
  readonly error?: string
  /** Only these, at most 100. */
  readonly letters?: readonly { readonly node: string; readonly id: string }[]
}

/** The `count` of a result is how many were returned or dropped there. */
export interface DeadResult extends ActionResult {
  /** How many matching dead letters remain on all nodes. */
  readonly left: number
}

/**
 * `GET /api/tail?topic=[&filter=][&rate=]`: server-sent events `message` (this type), `skipped` (`{count}`), and
 * `problem` (`{message}`).
 */
export interface TailedMessage {
  readonly node: string
  readonly id: string
  readonly timestamp_ns: string
  readonly attempts: number
  readonly body_base64: string
  readonly body_bytes: number
  readonly truncated: boolean
}

/** `GET /api/message` */
export interface FoundMessage {
  /** Present if a node or partition was not searched, which may have the message or a later one with its id. */
  readonly complete?: false
  /** The message id, if the message is known. */
  readonly id?: string | undefined
  readonly stored: boolean
  readonly channels: readonly {
    readonly channel: string
    readonly state: string
    readonly attempts?: number | undefined
    /** ISO 8601. */
    readonly due?: string | undefined
    readonly client?: string | undefined
    readonly why?: string | undefined
    readonly error?: string | undefined
    /** Present if a worker is known to have finished it. */
    readonly completed?: true
    /** The earlier message with this publish id, for whose delivery this one waits. */
    readonly running?: { readonly id: string; readonly client?: string | undefined }
  }[]
  /** With `body=true`, while nsqd has the message or its dead letter. */
  readonly content?: Omit<PeekedMessage, 'timestamp_ns' | 'attempts' | 'state'>
  readonly message: string
}

/** The body of `PUT /api/schedules/:name`. */
export interface ScheduleRequest {
  readonly topic: string
  readonly body?: string | undefined
  readonly key?: string | undefined
  readonly id?: string | undefined
  readonly job_name?: string | undefined
  readonly priority?: number | undefined
  readonly max_attempts?: number | undefined
  readonly retry?: string | undefined
  readonly max_run_time?: string | undefined
  /** With false, an existing schedule of this name is an error. */
  readonly replace?: boolean | undefined
  /** The `revision` that was edited. The request is refused if the schedule has another, or is gone. */
  readonly if_revision?: string | undefined
  readonly cron?: string | undefined
  readonly zone?: string | undefined
  readonly every?: string | undefined
  readonly missed?: string | undefined
  readonly max_missed?: number | undefined
}

/** `GET /api/schedules/:name`. Listings leave the body out. */
export interface ScheduleRow extends ScheduleRequest {
  readonly name: string
  readonly paused: boolean
  readonly configured: boolean
  /** Present if an application declares it. */
  readonly declared?: true | undefined
  /** Changes with the definition. Not in listings. */
  readonly revision?: string
  readonly replicated: boolean
  readonly owner?: string | undefined
  readonly next: readonly number[]
  readonly last?: number | undefined
  readonly runs: number
  /** The due times that were skipped because a message with its id was pending: how many, and the last. */
  readonly overlaps?: { readonly count: number; readonly last: number } | undefined
  readonly error?: string | undefined
}

/** `GET /api/schedules` */
export interface Schedules {
  readonly schedules: readonly ScheduleRow[]
  readonly message: string
}

/** `GET /api/audit`, newest first. */
export interface AuditEntry {
  readonly time: number
  readonly user: string
  readonly remote: string
  readonly action: string
  readonly topic?: string
  readonly channel?: string
  readonly node?: string
  readonly ok: boolean
  readonly message: string
  /** The arguments, with which `message` begins. */
  readonly detail?: string
  /** As in the response. Only for a change to the cluster. */
  readonly outcome?: Outcome
}

export interface AuditLog {
  readonly entries: readonly AuditEntry[]
  readonly message: string
}

/** `GET /api/events`: server-sent events. `sample` announces a new sample. */
export interface SampleEvent {
  readonly sampled_at: number
}

/** The body of every error response. */
export interface ApiError {
  readonly message: string
  /** An explanation of the code in `message`. */
  readonly detail?: string
}
