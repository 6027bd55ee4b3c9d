import { safeJson } from '../show/safe-text.ts'
import { messagesIn } from './messages.ts'
import type { PublishOutcome } from '../replay/source/ordered.ts'

/** A byte order mark is part of the body. */
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** A publish as a line of JSON. Bodies that are not UTF-8 are written as base64. */
export function publishLine({ publish, code }: PublishOutcome): string {
  const { at, connection, topic, command, delayMs, body } = publish
  const messages = messagesIn(publish)
  const { isHttp = false, aliases = [] } = connection.server ?? {}
  const json = JSON.stringify({
    // A JSON number would lose digits.
    t: `${at}000`,
    conn: connection.number,
    client: connection.client,
    nsqd: connection.nsqd,
    nsqd_aliases: aliases.length > 0 ? aliases : undefined,
    http: isHttp || undefined,
    client_id: connection.clientId,
    topic,
    channel: publish.channel,
    cmd: command,
    defer_ms: delayMs,
    answer: code === '' ? 'OK' : code,
    messages: messages?.map((message) => ({ headers: message.headers, ...shown(message.body) })),
    // A malformed batch, which nsqd refused.
    raw: messages === undefined ? body.toString('base64') : undefined,
  })
  return safeJson(json)
}

function shown(body: Uint8Array): { readonly body: string } | { readonly base64: string } {
  try {
    return { body: decoder.decode(body) }
  } catch {
    return { base64: Buffer.from(body).toString('base64') }
  }
}
