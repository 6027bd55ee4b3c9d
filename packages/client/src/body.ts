import {
  MAX_NAME_BYTES,
  parseChannelName,
  parseTopicName,
  type ChannelName,
  type TopicName,
} from '@tsq/protocol'
import { kindOf } from '@tsq/protocol/calls'
import { ArgumentError } from './errors.ts'

/**
 * The body of a message to publish. Bytes are sent as they are, text as UTF-8.
 *
 * @category Producer
 */
export type Body = Uint8Array | string

/**
 * Returns the bytes to send. The caller's bytes are not copied: they must not change until the
 * publish has settled.
 *
 * @throws {ArgumentError} `ERR_BODY_TYPE`, `ERR_BODY_EMPTY` or `ERR_BODY_TOO_BIG`.
 */
export function bodyBytes(body: Body, maxBytes: number): Uint8Array {
  const bytes = typeof body === 'string' ? Buffer.from(body) : body
  if (!(bytes instanceof Uint8Array)) {
    throw new ArgumentError(
      'ERR_BODY_TYPE',
      `body of type ${typeof body} is not a Uint8Array or a string; ${kindOf(body) === 'a Promise' ? 'await it' : 'to send a value as JSON, call publishJson'}`,
    )
  }
  if (bytes.length === 0) throw new ArgumentError('ERR_BODY_EMPTY', 'body is empty')
  if (bytes.length > maxBytes) {
    throw new ArgumentError(
      'ERR_BODY_TOO_BIG',
      `body too big ${bytes.length} > ${maxBytes} (see the option maxMessageBytes)`,
    )
  }
  return bytes
}

/** @throws {ArgumentError} `ERR_TOPIC_NAME`. */
export function checkedTopic(name: string): TopicName {
  const topic = typeof name === 'string' ? parseTopicName(name) : undefined
  if (topic === undefined) {
    throw new ArgumentError('ERR_TOPIC_NAME', invalidName('topic', name))
  }
  return topic
}

/** @throws {ArgumentError} `ERR_CHANNEL_NAME`. */
export function checkedChannel(name: string): ChannelName {
  const channel = typeof name === 'string' ? parseChannelName(name) : undefined
  if (channel === undefined) {
    throw new ArgumentError('ERR_CHANNEL_NAME', invalidName('channel', name))
  }
  return channel
}

function invalidName(kind: string, name: unknown): string {
  const allowed = `1 to ${MAX_NAME_BYTES} letters, digits, ".", "_" and "-"`
  if (typeof name !== 'string') return `${kind} must be a name of ${allowed}, not ${kindOf(name)}`
  return `${kind} name ${JSON.stringify(name)} is not valid: ${allowed}, and "#ephemeral" at the end`
}
