import type { TemporalDuration } from '@tsq/protocol/calls'

import type { FinishedRecord, Position, SettingsChange } from './types.ts'

/** What an application needs of its channel. */
export interface Declaration {
  /**
   * Settings of the topic and the channel. An omitted setting stays as it is, and `null` withdraws
   * one.
   */
  readonly settings?: SettingsChange | undefined
  /** Settings that apply only where there is no value yet. */
  readonly defaults?: SettingsChange | undefined
  /** By name, with the fields of `PUT /schedule`. If given, those that were declared earlier and are missing are deleted. */
  readonly schedules?: Readonly<Record<string, Readonly<Record<string, unknown>>>> | undefined
  /** Also gives the channel nsqd's defaults for the consumers of events: limited attempts, with growing delays. */
  readonly events?: boolean | undefined
  /** Where the channel starts if it is new. An existing channel does not move. */
  readonly from?: Position | undefined
  /** The version of the application; 0 by default. What a higher one has declared is not changed. */
  readonly version?: number | undefined
  /** For a queue: several nodes refuse the declaration unless they replicate the topic. @internal */
  readonly isOneLog?: boolean | undefined
  /** The time left until `settings.hold_until`, with which nsqd corrects that for a wrong clock. */
  readonly holdForMs?: number | TemporalDuration | undefined
  /** For a repeat: by node, the `incarnation` that took this declaration earlier. That keeps whichever it has now. */
  readonly appliedOn?: Readonly<Record<string, string>> | undefined
}

export interface Declared {
  readonly changed: boolean
  /** For each node. It changes when the topic is deleted. */
  readonly incarnation?: string
  /** For each node. Set if the topic is partitioned, and `track_ids` finds an id whatever its key. */
  readonly idsAcrossKeys?: true
  /** The effective settings of the topic and the channel, as text. */
  readonly settings: Readonly<Record<string, string>>
  /** What the settings and nsqd's flags allow. The total has the lowest of all nodes. */
  readonly limits: {
    readonly maxDelayMs: number
    readonly maxRequeueDelayMs: number
    readonly maxRunTimeMs: number
    /** The ceiling of a job's own limit. */
    readonly maxOwnRunTimeMs: number
  }
}

/** Names a message by the `id` that it was published with. */
export interface PublishId {
  readonly publishId: string
}

/** How many messages a channel has in each state. */
export interface MessageCounts {
  readonly waiting: number
  readonly deferred: number
  /** How many of the deferred messages wait for their children. Absent if none does. */
  readonly waitingForChildren?: number
  readonly inFlight: number
  readonly dead: number
  /** The records of `keep_finished`. Absent if the channel has neither that setting nor records. */
  readonly finished?: number
  /** How far back the records go without a gap, in ISO 8601. Absent while there are none. */
  readonly recordsSince?: string
}

export interface ReplaceOptions {
  readonly delayMs?: number | TemporalDuration | undefined
  /** In a partitioned topic with `order_by`, it must be that of the earlier message. */
  readonly key?: string | undefined
  readonly ttlMs?: number | TemporalDuration | undefined
  readonly headers?: Readonly<Record<string, unknown>> | undefined
  /** Unique to this replacement. A repeat with the same token within `dedupe_for` changes nothing. */
  readonly token?: string | undefined
  /** With `ifId`: replace that message even if it is in flight. Any other replacement does so anyway, and is delivered when that delivery has ended. */
  readonly afterRun?: boolean | undefined
  /** Replace only the message with this message id. If it is no longer waiting or deferred, the result is `changed`. */
  readonly ifId?: string | undefined
  /** Fail with `CHANNEL_NOT_FOUND`, and store nothing, if the topic lacks this channel. */
  readonly channel?: string | undefined
  /**
   * Without replication, a replacement that adds a message asks discovery for stopped nodes, which may
   * have the earlier one, and warns of them. False saves that request.
   */
  readonly checkDeparted?: boolean | undefined
}

export interface Replaced {
  /** `added`: no message with the id was pending. `duplicate`: this token was applied before. `running`, only from nsqd 0.9.0: it is in flight, and nothing has changed. */
  readonly result: 'added' | 'replaced' | 'duplicate' | 'running' | 'changed'
  /** The id of the new message. */
  readonly id: string | undefined
}

export interface OnOneNode {
  /** The nsqd that is meant if several have the message id, as those with one `--node-id` may. */
  readonly node?: string | undefined
}

export interface Promotion {
  /** The channels in which the message was deferred, and is now due. */
  readonly promoted: readonly string[]
}

export interface Rerun {
  /** `pending`: a message with the same publish id is waiting or in flight, and nothing was added. */
  readonly result: 'added' | 'pending'
}

export interface ListMessagesOptions {
  /** `pending`, the default, stands for all but `dead` and `finished`. */
  readonly state?: ListedMessage['state'] | 'pending' | undefined
  /** A value in the JSON body: `json:/customer/id=c7`. */
  readonly where?: string | undefined
  /** The header `name`, which is a job's name. */
  readonly jobName?: string | undefined
  /** The size of the page, 1 to 1,000; 100 by default. A page also ends after 16 MiB of bodies. */
  readonly limit?: number | undefined
  /** Bodies are truncated to this length; 4 KiB by default. */
  readonly maxBytes?: number | undefined
  /** The `next` of the previous page, which must have had the same state and filters. */
  readonly after?: string | undefined
  /** Send no further request after this time; 5 s by default. */
  readonly timeLimitMs?: number | TemporalDuration | undefined
}

/** What a job's handler has reported, and whether it is told to stop. */
export interface JobReports {
  /** Present for a job in flight that is cancelled. */
  readonly stopping?: boolean | undefined
  /** What the current run has last reported, as JSON text. */
  readonly progressJson?: string | undefined
  /** The result in a finished record, as JSON text. Empty if the handler has returned nothing. */
  readonly resultJson?: string | undefined
  /** Why the handler's result could not be stored. */
  readonly resultError?: string | undefined
}

export interface ListedMessage extends JobReports {
  readonly node: string
  /** The message id. A dead letter or a record has that of its message. */
  readonly id: string
  /** The header `##id`. */
  readonly publishId: string | undefined
  readonly state: 'waiting' | 'deferred' | 'in_flight' | 'dead' | 'finished'
  /** Present in the state `finished`. */
  readonly record?: FinishedRecord
  /** Present in a dead letter or a record, if runs have ended with their worker. */
  readonly interruptions?: number
  /** When the message was published or its dead letter or record written, in Unix nanoseconds. */
  readonly timestampNs: string
  /** Deliveries so far. */
  readonly attempts: number
  /** When a deferred message comes due, or one in flight times out, in ISO 8601. */
  readonly due: string | undefined
  /** Present for a deferred message that waits for its children. It has no `due`. */
  readonly children?: { readonly total: number; readonly ended: number } | undefined
  /** The consumer that has it in flight, or that had it last if it has ended. */
  readonly client: string | undefined
  /** How the last delivery of a dead letter failed. */
  readonly why: string | undefined
  /** The last error of a dead letter or a record, or of a leased message that waits for a retry. */
  readonly error: string | undefined
  /** A number that JavaScript would change is an object: use `String(value)`. */
  readonly headers: Readonly<Record<string, unknown>>
  readonly body: Buffer
  /** The length before truncation. */
  readonly bodyBytes: number
}

export interface MessagePage {
  /** Oldest first, or newest first in the state `finished`. */
  readonly messages: readonly ListedMessage[]
  /** Pass it as `after` for the next page. Undefined on the last one. */
  readonly next: string | undefined
  /**
   * False if matching messages may be missing, because the time ran out or a node or partition
   * could not be searched. `warnings` and `failed` say which.
   */
  readonly complete: boolean
}
