// nsqd delivers a message as it was published, so an id or a key that it reads from the body is in no header.

import type { Message } from '@tsq/client'
import { fieldsOf, isFallbackId } from '@tsq/protocol'

import type { QueueConnector } from '../connector.ts'

/** Returns a listener that warns a handler once if it looks for the body's id or key among the headers. */
export function labelCheckOf(topic: string, connector: QueueConnector): Message['onEventLabel'] {
  const warned = new Set<string>()
  return (name, value) => {
    const source = name === 'key' ? connector.orderBy : connector.dedupeBy
    if (fieldsOf(source ?? '').length === 0 || warned.has(name)) return
    if (value && !isFallbackId(Buffer.from(value), 0, value.length)) return
    warned.add(name)
    const option = name === 'key' ? 'key' : 'id'
    connector.warn(
      `message.${name} has only the option ${option} of a publish, and an event of ${topic}/${connector.channel} was published without it. Its ${option} is ${source}${source!.includes('header:') ? '; read that from the message' : ' in the body; read that from message.json()'}`,
    )
  }
}
