import type { SettingsChange } from './types.ts'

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
  /** For a repeat: by node, the `incarnation` that took this declaration earlier. That keeps whichever it has now. */
  readonly appliedOn?: Readonly<Record<string, string>> | undefined
}

export interface Declared {
  readonly changed: boolean
  /** For each node. It changes when the topic is deleted. */
  readonly incarnation?: string
  /** The effective settings of the topic and the channel, as text. */
  readonly settings: Readonly<Record<string, string>>
  /** What the settings and nsqd's flags allow. The total has the lowest of all nodes. */
  readonly limits: {
    readonly maxDelayMs: number
    readonly maxRequeueDelayMs: number
    readonly maxRunTimeMs: number
  }
}

/** Names a message by the `id` that it was published with. */
export interface PublishId {
  readonly publishId: string
}

export interface ReplaceOptions {
  readonly delayMs?: number | undefined
  /** In a partitioned topic with `order_by`, it must be that of the earlier message. */
  readonly key?: string | undefined
  readonly ttlMs?: number | undefined
  readonly headers?: Readonly<Record<string, unknown>> | undefined
  /** Unique to this replacement. A repeat with the same token within `dedupe_for` changes nothing. */
  readonly token?: string | undefined
}

export interface Replaced {
  /** `added`: no message with the id was pending. `duplicate`: this token was applied before. `running`: it is in flight, and nothing has changed. */
  readonly result: 'added' | 'replaced' | 'duplicate' | 'running'
  /** The id of the new message. */
  readonly id: string | undefined
}
