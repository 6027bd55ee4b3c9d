// Finds fields in a valid JSON line that a replay ignores. Programs add fields of their own, so these are only
// warnings.

import { nearest } from '@tsq/daemon'

type Fields = Readonly<Record<string, unknown>>
type Types = ReadonlyMap<string, string>

const LINE: Types = new Map(
  Object.entries({
    t: 'a string',
    conn: 'a number',
    client: 'a string',
    nsqd: 'a string',
    nsqd_aliases: 'an array',
    http: 'a boolean',
    client_id: 'a string',
    topic: 'a string',
    channel: 'a string',
    cmd: 'a string',
    defer_ms: 'a number',
    answer: 'a string',
    messages: 'an array',
    raw: 'a string',
  }),
)
const MESSAGE: Types = new Map(
  Object.entries({ body: 'a string', base64: 'a string', headers: 'an object' }),
)
const MAX_SHOWN_CHARS = 64

/** One sentence for each field that has no effect. Null counts as absent. */
export function ignoredFields(line: Fields): string[] {
  const problems = mismatches(line, LINE, MESSAGE, 'in a message')
  const messages = (Array.isArray(line['messages']) ? line['messages'] : []) as readonly Fields[]
  if (typeof line['raw'] === 'string') {
    return messages.length > 0 ? [...problems, '"messages" is ignored beside "raw"'] : problems
  }
  if (Boolean(line['channel']) && !isForOneChannel(line))
    problems.push(
      '"channel" is ignored: only an HTTP publish of one message without a delay can have it',
    )
  if (messages.length > 1 && Boolean(line['defer_ms']))
    problems.push('"defer_ms" is ignored: a batch cannot be deferred')
  if (line['cmd'] === 'DPUB' && typeof line['defer_ms'] !== 'number')
    problems.push('DPUB without "defer_ms" is not deferred')
  for (const message of messages) {
    problems.push(...mismatches(message, MESSAGE, LINE, 'beside "messages"'))
    if (typeof message['body'] === 'string' && typeof message['base64'] === 'string')
      problems.push('"base64" is ignored beside "body"')
  }
  return problems
}

/** A program may have added a field of this name to other lines, for its own use. */
export function isForOneChannel({ channel, http, cmd, defer_ms: delayMs }: Fields): boolean {
  const isSingle = typeof cmd === 'string' && !cmd.startsWith('MPUB') && !delayMs
  return typeof channel === 'string' && channel !== '' && http === true && isSingle
}

/** @param others the fields of the other level of a line, which belong `elsewhere` */
function mismatches(fields: Fields, types: Types, others: Types, elsewhere: string): string[] {
  const problems: string[] = []
  for (const [name, value] of Object.entries(fields)) {
    const type = types.get(name)
    if (value === null || type === typeOf(value)) continue
    const shown = JSON.stringify(name.slice(0, MAX_SHOWN_CHARS))
    if (type !== undefined) problems.push(`${shown} is ignored: it must be ${type}`)
    else if (others.has(name)) problems.push(`${shown} is ignored: it belongs ${elsewhere}`)
    else {
      const meant = nearest(name, types.keys())
      problems.push(`unknown field ${shown} is ignored${meant ? `; did you mean "${meant}"?` : ''}`)
    }
  }
  return problems
}

function typeOf(value: unknown): string {
  if (Array.isArray(value)) return 'an array'
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`
}
