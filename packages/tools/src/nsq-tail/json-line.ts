import { isUtf8 } from 'node:buffer'

import type { Message } from '@tsq/client'

/** A message as one line of JSON, with the field names of `tsq dead list --json`. */
export function jsonLine(topic: string, message: Message): Buffer {
  const { address: node, id, timestampNs, attempts, body } = message
  const fields = JSON.stringify({
    topic,
    node,
    id,
    timestampNs: String(timestampNs),
    attempts,
    ...(isUtf8(body) ? { body: body.toString() } : { bodyBase64: body.toString('base64') }),
  })
  // Not parsed, so that large numbers keep their digits. In valid JSON a line break is only whitespace.
  const headers = message.headersText.replaceAll(/[\r\n]/g, '')
  return Buffer.from(`${fields.slice(0, -1)},"headers":${headers}}`)
}
