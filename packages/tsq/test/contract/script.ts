// A script is a list of public calls, as plain data, so that it can be printed, shortened and given
// to another process.

import type { SettingsChange } from '@tsq/admin/api'
import type { ListOptions } from '@tsq/queue'

import type { ConversionStep } from '@tsq/nsqd/testing'

/** The channel of a queue, and the first channel of a plain topic. */
export const MAIN_CHANNEL = 'workers'

/** The body of a message or job. */
export interface Data {
  /** Unique in a script. */
  readonly n: number
  readonly key: string
  /** What its handler does instead of succeeding. */
  readonly does?: 'throw' | 'reject' | undefined
}

export interface NewMessage {
  readonly id: string
  readonly data: Data
  readonly isDelayed?: boolean | undefined
  readonly replace?: true | 'after' | undefined
  readonly reuseId?: boolean | undefined
  readonly children?: readonly Child[] | undefined
}

export type Child = Pick<NewMessage, 'data' | 'isDelayed'>

export type QueueCall =
  | { call: 'declare'; attempts: number; version: number }
  | { call: 'add'; message: NewMessage }
  | { call: 'addBulk'; messages: NewMessage[] }
  | { call: 'find' | 'cancel' | 'promote' | 'retry' | 'drop' | 'rerun'; id: string }
  /** `stop` is `cancel` with `running`. `result` and `watch` give up on a job that is pending. */
  | { call: 'result' | 'watch' | 'stop'; id: string }
  | { call: 'update'; id: string; data?: Data | undefined; isDelayed?: boolean | undefined }
  | { call: 'list'; state: ListOptions['state']; limit: number; key?: string | undefined }
  | { call: 'counts' | 'pause' | 'resume' | 'isPaused' | 'hold' | 'endHold' }
  | { call: 'addInTransaction'; message: NewMessage }
  | { call: 'cancelInTransaction'; id: string; key: string }
  | { call: 'relay' }
  /** `startJobs` leaves the jobs running until `endJobs`. */
  | { call: 'work' | 'startJobs' | 'endJobs' }

export type TopicCall =
  | { call: 'createTopic' | 'runSchedule' | 'pauseTopic' | 'unpauseTopic' | 'listChannels' }
  | { call: 'publish' | 'replaceMessage'; message: NewMessage }
  | { call: 'findMessage' | 'cancelMessage' | 'promoteMessage'; id: string }
  | { call: 'set'; settings: SettingsChange; channel?: string | undefined }
  | { call: 'previewFilter'; channel: string; filter: string }
  | { call: 'createChannel' | 'consume'; channel: string; from?: string | undefined }
  | { call: 'seek'; channel: string; position: string; keepUnread?: boolean | undefined }
  | { call: 'copyChannel' | 'emptyChannel' | 'deleteChannel'; channel: string }
  | { call: 'pauseChannel' | 'unpauseChannel' | 'channelSettings'; channel: string }
  | { call: 'countMessages' | 'listMessages' | 'returnDead' | 'dropDead'; channel: string }

/**
 * One node ends, and stays away until `nodeUp`. A setup with a single node starts it again at once.
 * After `fail`, unlike `kill`, nsqlookupd still lists the node. `power` also loses what was not synced.
 */
export type Fault =
  | { call: 'nodeDown'; node: number; how: 'stop' | 'kill' | 'fail' | 'power' }
  | { call: 'nodeUp' }

/** A single node becomes one of three, and its log a partition. A node may be killed on the way. */
export interface Growing {
  call: 'nodesAdded'
  partitions: number
  kill?: { node: number; at: ConversionStep } | undefined
}

export type Step = Readonly<QueueCall | TopicCall | Fault | Growing>

export interface Script {
  readonly seed: number
  readonly orderBy: 'key' | 'json:/key' | undefined
  /** The other settings with which the queue is declared, or the topic is created. */
  readonly settings: SettingsChange
  /** For partitioned setups, unless the script is of a queue. */
  readonly partitions: number | undefined
  readonly steps: readonly Step[]
}

/** The messages that a step adds or publishes. */
export function messagesOf(step: Step): readonly NewMessage[] {
  if ('message' in step) return [step.message]
  return 'messages' in step ? step.messages : []
}

export function isOfQueue({ steps }: Script): boolean {
  return steps.some(({ call }) => call === 'declare')
}

export function isDelivery({ call }: Step): boolean {
  return call === 'work' || call === 'startJobs' || call === 'endJobs' || call === 'consume'
}
