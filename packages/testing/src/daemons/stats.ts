// The fields of nsqd's `/stats?format=json` that tests read.

export interface ClientStats {
  readonly ready_count: number
  readonly user_agent: string
  readonly tls: boolean
  readonly deflate: boolean
  readonly snappy: boolean
  readonly sample_rate: number
  readonly auth_identity?: string
}

export interface ChannelStats {
  readonly channel_name: string
  readonly depth: number
  readonly in_flight_count: number
  readonly deferred_count: number
  readonly message_count: number
  readonly requeue_count: number
  readonly timeout_count: number
  readonly client_count: number
  readonly paused: boolean
  readonly clients: readonly ClientStats[]
}

export interface TopicStats {
  readonly topic_name: string
  readonly depth: number
  readonly message_count: number
  readonly message_bytes: number
  readonly paused: boolean
  readonly channels: readonly ChannelStats[]
  /** Only from tsq, and only above `written`. */
  readonly durability?: string
  /** Only from tsq, and only if there are any. */
  readonly duplicate_count?: number
  readonly partitions?: readonly {
    readonly shard: number
    readonly leader: string | null
    readonly retired?: boolean
  }[]
}
