// What the node that runs a conversion exchanges with the others. A request names the step that a
// node should have reached, so it can be repeated until the report says so.

import type { ChannelName, TopicName } from '@tsq/protocol'

import * as json from '../../json-codec.ts'
import type { LocalChannel, LocalTopic, Settings } from '../catalog/changes.ts'

export type Step = 'copy' | 'catch up' | 'pause' | 'seal'

/** Where one source goes. */
export interface Destination {
  /** See {@link SourceReport.source}. */
  readonly source: number
  readonly shard: number
  readonly idPrefix: number
}

export interface StepRequest {
  readonly topic: TopicName
  /** The id of the conversion. */
  readonly id: string
  /** `report` changes nothing, and `join` only keeps other conversions of the topic away. */
  readonly step: Step | 'report' | 'join' | 'leave'
  /** For `copy`: those of the receiver's sources. */
  readonly destinations?: readonly Destination[] | undefined
  /** For `seal`: the settings that the partitioned topic will have. */
  readonly settings?: Settings | undefined
}

/** A topic's logs in one data path outside the shards. */
export interface SourceReport {
  /** The number that `EarlierLogs` gives the data path. */
  readonly source: number
  /** The pending messages of the channel that has the most. */
  readonly messages: number
  readonly bytes: number
  readonly copiedBytes: number
  /** Names the messages that later ones of their keys must wait for, if there are any. */
  readonly unsettled?: string | undefined
  /** Whether consumers are working on all of those. */
  readonly isDraining: boolean
  /** Whether it has delayed messages, dead letters or records, which run in this log whenever they run. */
  readonly mayRunLater: boolean
}

/** A shard that already has a log of the topic, or of its dead letters or records. */
export interface OccupiedShard {
  readonly shard: number
  readonly hasPending: boolean
}

export interface Report {
  readonly sources: readonly SourceReport[]
  /** The nodes' streams whose logs the node has open, and its own data path. */
  readonly streams: readonly string[]
  /** Among the shards that the node leads. */
  readonly occupied: readonly OccupiedShard[]
  /** Undefined if the node lacks the topic. */
  readonly topic?: LocalTopic | undefined
  /** Whether the node's own log has ever had a message. */
  readonly isUsed: boolean
  /** Whether the node has the topic, and does not replicate it. A node of 0.9.0 does not say. */
  readonly isLocal?: boolean | undefined
  /** The version of the catalog entry that {@link topic} includes. */
  readonly version: number
  readonly freeDiskBytes?: number | undefined
  /** The id of the topic's conversion in which the node takes part. */
  readonly conversion?: string | undefined
  /** Whether it has completed the last step that it was asked for. */
  readonly isReady: boolean
  readonly failure?: string | undefined
}

/** A node that has answered. */
export interface Member {
  readonly id: string
  readonly address: string
  readonly report: Report
}

/** Their names are part of the public interface, and each node validates their values. */
const SETTINGS: json.Codec<Settings> = {
  encode: (values) => values,
  decode: (values) => values as Settings,
}

const DESTINATION = json.object<Destination>({
  source: ['source', json.number],
  shard: ['shard', json.number],
  idPrefix: ['idPrefix', json.number],
})

export const STEP_REQUEST = json.object<StepRequest>({
  topic: ['topic', json.string as json.Codec<TopicName>],
  id: ['id', json.string],
  step: ['step', json.string as json.Codec<StepRequest['step']>],
  destinations: ['destinations', json.optional(json.array(DESTINATION))],
  settings: ['settings', json.optional(SETTINGS)],
})

const SOURCE = json.object<SourceReport>({
  source: ['source', json.number],
  messages: ['messages', json.number],
  bytes: ['bytes', json.number],
  copiedBytes: ['copiedBytes', json.number],
  unsettled: ['unsettled', json.optional(json.string)],
  isDraining: ['isDraining', json.boolean],
  mayRunLater: ['mayRunLater', json.boolean],
})

const OCCUPIED = json.object<OccupiedShard>({
  shard: ['shard', json.number],
  hasPending: ['hasPending', json.boolean],
})

const CHANNEL = json.object<Omit<LocalChannel, 'implied'>>({
  name: ['name', json.string as json.Codec<ChannelName>],
  settings: ['settings', SETTINGS],
  isPaused: ['isPaused', json.boolean],
})

const TOPIC = json.object<LocalTopic>({
  settings: ['settings', SETTINGS],
  isPaused: ['isPaused', json.boolean],
  channels: ['channels', json.array(CHANNEL)],
  configured: ['configured', json.optional(json.array(json.string))],
})

export const REPORT = json.object<Report>({
  sources: ['sources', json.array(SOURCE)],
  streams: ['streams', json.array(json.string)],
  occupied: ['occupied', json.array(OCCUPIED)],
  topic: ['topic', json.optional(TOPIC)],
  isUsed: ['isUsed', json.boolean],
  isLocal: ['isLocal', json.optional(json.boolean)],
  version: ['version', json.number],
  freeDiskBytes: ['freeDiskBytes', json.optional(json.number)],
  conversion: ['conversion', json.optional(json.string)],
  isReady: ['isReady', json.boolean],
  failure: ['failure', json.optional(json.string)],
})
