// What a log needs in order to share its ordering keys with the other logs of its topic, on any node.

import type { ChannelName } from '@tsq/protocol'

/** A log's wish to deliver the first message of a key: the key's hash, and the message's place in the order. */
export type KeyClaim = readonly [hash0: number, hash1: number, hash2: number, place: number]

export interface KeyAnswer {
  /** For each claim, whether the log that answers has nothing that must go first. */
  readonly isFree: readonly boolean[]
  /** For this long the log has no key at all, unless it sends a request itself. */
  readonly idleMs: number
}

/** The logs that may have the same keys as one log. Each change of the topic replaces this object. */
export interface OtherLogs {
  /** The version of the topic's entry in the catalog. */
  readonly version: number
  /** With which all of them hash their keys. */
  readonly seed: number
  /** When this log stopped taking publishes, in Unix ms; undefined while it takes them. */
  readonly retiredAtMs: number | undefined
  /** Set if this retired log's messages are newer than those of the others. It then has no backlog that goes first. */
  readonly isLater?: boolean | undefined
  readonly ids: readonly number[]
  /** @throws if that log cannot tell now. */
  ask(id: number, channel: ChannelName, claims: readonly KeyClaim[]): Promise<KeyAnswer>
}
