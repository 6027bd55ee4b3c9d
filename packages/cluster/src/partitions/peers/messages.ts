// The JSON bodies that nodes exchange. Nodes of different releases share a cluster, so new fields must be optional.

import type { ChannelName, TopicName } from '@tsq/protocol'

import * as json from '../../json-codec.ts'
import { HISTORY, type History } from '../../replication/record/history.ts'
import type { Settings } from '../catalog/changes.ts'
import { OPERATION } from '../catalog/entry-format.ts'
import type { Operation } from '../catalog/entry.ts'

const topicName = json.string as json.Codec<TopicName>
const channelName = json.string as json.Codec<ChannelName>

/** The body of a `sync` or `settle` request. */
export interface SyncRequest {
  readonly topic: TopicName
  readonly version: number
  /** A seek that is not in the catalog yet. The response to `sync` says why the partition refuses it, or is empty. */
  readonly proposed?: Operation | undefined
  /** Those of the channel that `proposed` creates. */
  readonly settings?: Settings | undefined
  /** The response to `sync` is then {@link NO_LOG} if the shard has no log of the topic. */
  readonly asksForLog?: boolean | undefined
}

export const NO_LOG = 'no log'

export const SETTINGS: json.Codec<Settings> = {
  encode: (values) => values,
  decode: (values) => values as Settings,
}

export const SYNC_REQUEST = json.object<SyncRequest>({
  topic: ['topic', topicName],
  version: ['version', json.number],
  proposed: ['proposed', json.optional(OPERATION)],
  settings: ['settings', json.optional(SETTINGS)],
  asksForLog: ['asksForLog', json.optional(json.boolean)],
})

/** The topics that an `open` request waits for. Its response has those of them that the leader serves. */
export const TOPIC_NAMES = json.array(json.string)

/** Asks the successor of a shard to read the records below `end` of the stream with this key. */
export interface Prepare {
  readonly key: string
  readonly end: number
  /** The free disk space that the successor needs to begin. */
  readonly neededBytes: number
}

export const PREPARE = json.object<Prepare>({
  key: ['key', json.string],
  end: ['end', json.number],
  neededBytes: ['neededBytes', json.number],
})

/** The response to {@link PREPARE}. */
export const PREPARED = json.object<{ readonly readMs: number }>({
  readMs: ['readMs', json.number],
})

/** Asks a node to be the standby of a shard, and to read on. The response is empty, or the reason why it refuses. */
export interface Follow extends Prepare {
  readonly term: number
  /** The random id of that term. */
  readonly writer: string
  /** The records up to this one are superseded by others below `end`. */
  readonly purged: number
}

export const FOLLOW = json.object<Follow>({
  key: ['key', json.string],
  end: ['end', json.number],
  neededBytes: ['neededBytes', json.number],
  term: ['term', json.number],
  writer: ['writer', json.string],
  purged: ['purged', json.number],
})

/** Asks the successor to claim the shard, whose term has ended with record `last`. */
export interface Take {
  readonly key: string
  readonly last: number
  readonly term: number
  /** The random id of that term. Absent for an empty stream. */
  readonly writer?: string | undefined
  /** The terms before it. Absent if they are unknown. */
  readonly history?: History | undefined
}

export const TAKE = json.object<Take>({
  key: ['key', json.string],
  last: ['last', json.number],
  term: ['term', json.number],
  writer: ['writer', json.optional(json.string)],
  history: ['history', json.optional(HISTORY)],
})

/** The destination of the messages that follow it in a forwarded batch. */
export interface Target {
  readonly topic: TopicName
  readonly generation: number
  /** Set if only this channel gets them. */
  readonly channel?: ChannelName | undefined
  /** Added to a delay of 2^32 - 1 ms, the maximum of a message. */
  readonly extraDelayMs?: number | undefined
  /** Set for returned dead letters, which a full channel must refuse instead of dropping messages. */
  readonly isReturn?: boolean | undefined
}

export const TARGET = json.object<Target>({
  topic: ['topic', topicName],
  generation: ['generation', json.number],
  channel: ['channel', json.optional(channelName)],
  extraDelayMs: ['extraDelayMs', json.optional(json.number)],
  isReturn: ['isReturn', json.optional(json.boolean)],
})

/** Why a message was certainly not stored. */
export interface Refusal {
  readonly reason: string
  readonly isFull: boolean
  /** Whether the topic is being deleted or resized. */
  readonly isMaintenance?: boolean | undefined
}

export const REFUSALS = json.array(
  json.object<Refusal>({
    reason: ['reason', json.string],
    isFull: ['isFull', json.boolean],
    isMaintenance: ['isMaintenance', json.optional(json.boolean)],
  }),
)

export interface Backlog {
  readonly topic: string
  readonly shard: number
  /** Messages that no channel has received. */
  readonly depth: number
  /** Each durable channel's waiting messages and those in flight, which the next leader delivers again. Omitted if 0. */
  readonly channels: readonly (readonly [name: string, depth: number])[]
}

export const BACKLOG = json.object<Backlog>({
  topic: ['topic', json.string],
  shard: ['shard', json.number],
  depth: ['depth', json.number],
  channels: ['channels', json.array(json.pair(json.string, json.number))],
})

export interface BacklogReport {
  readonly node: string
  readonly backlogs: readonly Backlog[]
  /** A shard whose partitions have no backlog unless they are listed. */
  readonly completeFor?: number | undefined
}

export const BACKLOG_REPORT = json.object<BacklogReport>({
  node: ['node', json.string],
  backlogs: ['backlogs', json.array(BACKLOG)],
  completeFor: ['completeFor', json.optional(json.number)],
})
