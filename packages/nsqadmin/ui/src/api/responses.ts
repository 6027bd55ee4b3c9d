// Response types of the API inherited from NSQ's nsqadmin. An empty list may be null.

import type { ChannelStats, NodeInfo, TopicStats } from '@tsq/admin'

interface WithMessage {
  /** Empty, or a warning that some nodes did not respond. */
  readonly message: string
}

export type TopicResponse = TopicStats & WithMessage
export type ChannelResponse = ChannelStats & WithMessage

export interface NodesResponse extends WithMessage {
  readonly nodes: readonly NodeInfo[] | null
}

export interface NodeResponse extends WithMessage {
  readonly node: string
  readonly topics: readonly TopicStats[] | null
  readonly total_messages: number
  readonly total_clients: number
}

export interface CounterResponse extends WithMessage {
  readonly stats: Readonly<Record<string, { readonly message_count: number }>>
}

/** Topics without a producer, and their channels. */
export interface InactiveResponse extends WithMessage {
  readonly topics: Readonly<Record<string, readonly string[] | null>>
}
