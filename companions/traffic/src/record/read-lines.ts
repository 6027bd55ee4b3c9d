// Reads the lines that `tsq recording cat` prints, perhaps changed by other programs since.

import { decodeText } from '@tsq/daemon'
import { parseJson } from '@tsq/daemon/json'

import type { CommandName } from '../nsq/command-names.ts'
import { ignoredFields, isForOneChannel } from './ignored-fields.ts'
import { PUBLISH_COMMANDS } from './format/format.ts'
import { bodyOf, type RecordedMessage } from './messages.ts'
import { type Recorded, type RecordedServer, type Records, recordsOf } from './format/recorded.ts'
import { splitPieces } from './format/split-pieces.ts'

const LF = Buffer.from('\n')
/** Each distinct warning is printed once. */
const MAX_WARNINGS = 20
const BASE64 = /^[\w+/-]*={0,2}$/

export const NEEDS_HTTP = 'holds HTTP traffic; add --protocol=http'

type Fields = Readonly<Record<string, unknown>>

/** Whether a file with this start has lines of JSON. */
export function isJsonLines(start: Buffer): boolean {
  return /^\s*\{/.test(start.toString())
}

/** Reads lines of publishes: see {@link readJsonLines}. */
export async function* readLines(
  pieces: AsyncIterable<Buffer>,
  warn: (text: string) => void,
): AsyncGenerator<Records> {
  for await (const lines of readJsonLines(pieces, recordsIn, ignoredFields, warn)) {
    yield recordsOf(lines.flat())
  }
}

/**
 * Yields the complete lines of each piece at once, so that a quiet pipe delays none.
 *
 * @param ignoredIn returns a sentence for each field that has no effect, which goes to `warn`
 * @throws {Error} which names the invalid line
 */
export async function* readJsonLines<T>(
  pieces: AsyncIterable<Buffer>,
  read: (fields: Fields, number: number) => T,
  ignoredIn: (fields: Fields) => readonly string[],
  warn: (text: string) => void,
): AsyncGenerator<T[]> {
  let number = 0
  const warned = new Set<string>()
  const report = (text: string): void => {
    if (warned.has(text) || warned.size > MAX_WARNINGS) return
    warned.add(text)
    warn(`line ${number}: ${warned.size > MAX_WARNINGS ? 'more fields are ignored' : text}`)
  }
  const parse = (bytes: Buffer): T[] => {
    number += 1
    try {
      const line = decodeText(bytes, 'it')
      if (line.trim() === '') return []
      const fields = (parseJson(line) ?? {}) as Fields
      const value = read(fields, number)
      ignoredIn(fields).forEach(report)
      return [value]
    } catch (error) {
      throw new Error(`line ${number}: ${reasonOf(error as Error)}`, { cause: error })
    }
  }
  for await (const lines of splitPieces(pieces, LF, 'line')) yield lines.flatMap(parse)
}

/** The message of a syntax error may quote the line, which may have secrets. */
function reasonOf(error: Error): string {
  if (!(error instanceof SyntaxError)) return error.message
  return `invalid JSON${/ at position \d+/.exec(error.message)?.[0] ?? ''}`
}

function recordsIn(fields: Fields, sequence: number): Recorded[] {
  const { t, conn: number = 1, defer_ms: delayMs, answer: response, messages, raw } = fields
  const textOf = (name: string): string => {
    const value = fields[name]
    return typeof value === 'string' ? value : ''
  }
  const topic = textOf('topic')
  const command = PUBLISH_COMMANDS.find((name) => name === fields['cmd'])
  // A double can hold microseconds but not nanoseconds.
  const at = typeof t === 'string' && /^\d{4,}$/.test(t) ? Number(t.slice(0, -3)) : Number.NaN
  if (topic === '' && 'request' in fields) throw new Error(NEEDS_HTTP)
  if (topic === '') throw new Error('"topic" is missing')
  if (Number.isNaN(at)) throw new Error('"t" must be a string of nanoseconds since 1970')
  if (command === undefined) throw new Error(`"cmd" must be one of ${PUBLISH_COMMANDS.join(', ')}`)
  if (!Number.isInteger(number)) throw new Error('"conn" must be a number')
  const isDelay = typeof delayMs === 'number' && Number.isInteger(delayMs) && delayMs >= 0
  if (!isDelay && (delayMs ?? undefined) !== undefined) {
    throw new Error('"defer_ms" must be a whole number of milliseconds')
  }
  const isWhole = typeof raw !== 'string'
  const connection = {
    number: number as number,
    client: textOf('client'),
    nsqd: textOf('nsqd'),
    clientId: textOf('client_id'),
    server: serverIn(fields),
  }
  const publish: Recorded = {
    kind: 'publish',
    sequence,
    at,
    connection,
    topic,
    ...(isForOneChannel(fields) ? { channel: textOf('channel') } : {}),
    delayMs: isDelay ? delayMs : undefined,
    command,
    body: isWhole ? bodyFrom(command, messages) : Buffer.from(raw, 'base64'),
  }
  if (typeof response !== 'string') return [publish]
  return [publish, { kind: 'outcome', sequence, count: 1, code: response === 'OK' ? '' : response }]
}

/** Undefined for a line that says nothing about its server. */
function serverIn({ http, nsqd_aliases: given }: Fields): RecordedServer | undefined {
  const aliases = Array.isArray(given) ? given.map(String) : []
  if (http !== true && aliases.length === 0) return undefined
  return { isHttp: http === true, aliases, hosts: [] }
}

function bodyFrom(command: CommandName, messages: unknown): Buffer {
  if (!Array.isArray(messages) || messages.length === 0) throw new Error('"messages" is missing')
  const parsed = messages.map(messageFrom)
  if (parsed.length > 1 && !command.startsWith('MPUB')) {
    throw new Error(`${command} takes one message; set "cmd" to MPUB, or write a line for each`)
  }
  if (!command.endsWith('_EXT') && parsed.some(({ headers }) => headers !== undefined)) {
    throw new Error(`${command} takes no headers; set "cmd" to PUB_EXT or MPUB_EXT`)
  }
  return bodyOf(command, parsed)
}

function messageFrom(given: unknown): RecordedMessage {
  const { body, base64, headers } = (given ?? {}) as Fields
  if (typeof body !== 'string' && typeof base64 !== 'string') {
    throw new Error('each message needs a string "body" or "base64"')
  }
  if (typeof body !== 'string' && !BASE64.test(base64 as string))
    throw new Error('invalid "base64"')
  return {
    body: typeof body === 'string' ? Buffer.from(body) : Buffer.from(base64 as string, 'base64'),
    headers: (headers ?? undefined) as RecordedMessage['headers'],
  }
}
