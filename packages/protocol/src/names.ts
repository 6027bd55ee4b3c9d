declare const brand: unique symbol

/** A validated topic name. Only {@link parseTopicName} creates one. */
export type TopicName = string & { readonly [brand]: 'TopicName' }
/** A validated channel name. Only {@link parseChannelName} creates one. */
export type ChannelName = string & { readonly [brand]: 'ChannelName' }

/** Longest name in bytes, the `#ephemeral` suffix included. */
export const MAX_NAME_BYTES = 64
export const EPHEMERAL_SUFFIX = '#ephemeral'

const NAME = /^[.a-zA-Z0-9_-]+(#ephemeral)?$/

/**
 * Whether `text` may name a topic or a channel.
 * Source: NSQ protocol, "topic and channel names".
 */
export function isValidName(text: string): boolean {
  return text.length > 0 && text.length <= MAX_NAME_BYTES && NAME.test(text)
}

/** Returns the name, or undefined when `text` is not a valid one. */
export function parseTopicName(text: string): TopicName | undefined {
  return isValidName(text) ? (text as TopicName) : undefined
}

/** Returns the name, or undefined when `text` is not a valid one. */
export function parseChannelName(text: string): ChannelName | undefined {
  return isValidName(text) ? (text as ChannelName) : undefined
}

/** Whether a topic or channel of this name is kept only in memory and deleted with its last user. */
export function isEphemeralName(name: string): boolean {
  return name.endsWith(EPHEMERAL_SUFFIX)
}

/** Ends the name of an ephemeral channel that only watches: it takes no message from its topic. */
export const WATCHING_SUFFIX = '._tsq_watch#ephemeral'

/** Whether a channel only watches. A topic that has no other keeps its messages for its first channel. */
export function isWatchingName(name: string): boolean {
  return name.endsWith(WATCHING_SUFFIX)
}

/** Ends the name of a topic in which tsq's nsqd keeps the records of `keep_finished`. */
export const RECORDS_SUFFIX = '._tsq_finished'

/** Whether a topic has records of finished messages. Its depth is then not a backlog. */
export function isRecordTopic(name: string): boolean {
  return name.endsWith(RECORDS_SUFFIX)
}
