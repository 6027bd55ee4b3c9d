// Parts of a route that several sections of the table use.

import { channel, dryRun, inCluster, topicOfChannel } from '../parameters.ts'

export const TEXT = 'text/plain'
export const BYTES = 'application/octet-stream'
export const NO_TOPIC = { 404: 'TOPIC_NOT_FOUND' }
export const FOR_QUEUES =
  'For a topic with `track_ids`, the permissions `declare` and `subscribe_only` together are enough'
export const NO_CHANNEL = { 404: 'TOPIC_NOT_FOUND CHANNEL_NOT_FOUND' }
export const NOT_REPLICATED = { 503: 'NOT_REPLICATED' }
export const NOT_DURABLE = { 503: 'NOT_SAVED NOT_REPLICATED' }
export const PROTECTED = { 409: 'TOPIC_PROTECTED' }

export const topicAndChannel = { topic: topicOfChannel, channel }
export const onChannel = {
  permission: 'manage_channel',
  required: topicAndChannel,
  optional: inCluster,
  errors: { ...NO_CHANNEL, ...NOT_DURABLE },
} as const
export const discarding = {
  optional: { ...dryRun, ...inCluster },
  returnsWith: ['dry_run', 'Discarded'],
} as const
export const unregistering = {
  optional: dryRun,
  refuses: 'all',
  returns: ['Unregistered'],
  errors: PROTECTED,
} as const
export const plainText = { returns: [TEXT], plain: true } as const

export const EXISTING_ONLY =
  'Channels, separated by commas. Unless this node has the topic with all of them, nothing is created, and the response is 404.'

export const DECLARED_ONLY =
  'With `declared=true`, the request is refused unless a queue has declared the topic, so that it cannot create a deleted topic without its settings. Needs the feature `queues`.'

/** Scripts for NSQ send one query to the routes for a topic and for its channel, and NSQ reads the first of each name. */
export function isTarget(name: string): boolean {
  return name === 'topic' || name === 'channel'
}
