// Reads the lines that `tsq recording cat` prints, perhaps changed by other programs since.

import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'

import { parseJson } from '@tsq/daemon/json'

import type { CommandName } from '../nsq/command-names.ts'
import { PUBLISHING } from './format/format.ts'
import { bodyOf, type RecordedMessage } from './messages.ts'
import { type Recorded, type Records, recordsOf } from './format/recorded.ts'

const LINES_AT_ONCE = 256

type Fields = Readonly<Record<string, unknown>>

/** Whether a file that begins so has lines of JSON. */
export function isLines(start: Buffer): boolean {
  return start[0] === 0x7b
}

/** @throws {Error} which names the line that can't be read */
export async function* readLines(stream: Readable): AsyncGenerator<Records> {
  let records: Recorded[] = []
  let number = 0
  for await (const line of createInterface({ input: stream, crlfDelay: Infinity })) {
    number += 1
    if (line === '') continue
    try {
      records.push(...recordsIn(parseJson(line) as Fields, number))
    } catch (error) {
      throw new Error(`line ${number}: ${(error as Error).message}`, { cause: error })
    }
    if (number % LINES_AT_ONCE > 0) continue
    yield recordsOf(records)
    records = []
  }
  yield recordsOf(records)
}

function recordsIn(fields: Fields, sequence: number): Recorded[] {
  const { t, conn: number = 1, defer_ms: delayMs, answer, messages, raw } = fields
  const textOf = (name: string): string => {
    const value = fields[name]
    return typeof value === 'string' ? value : ''
  }
  const topic = textOf('topic')
  const command = PUBLISHING.find((name) => name === fields['cmd'])
  // Microseconds will do, which a double can hold.
  const at = typeof t === 'string' && /^\d{4,}$/.test(t) ? Number(t.slice(0, -3)) : Number.NaN
  if (topic === '') throw new Error('"topic" is missing')
  if (Number.isNaN(at)) throw new Error('"t" must be nanoseconds since 1970, in quotes')
  if (command === undefined) throw new Error(`"cmd" must be one of ${PUBLISHING.join(', ')}`)
  if (!Number.isInteger(number)) throw new Error('"conn" must be a number')
  const isWhole = typeof raw !== 'string'
  const connection = {
    number: number as number,
    client: textOf('client'),
    nsqd: textOf('nsqd'),
    clientId: textOf('client_id'),
  }
  const publish: Recorded = {
    kind: 'publish',
    sequence,
    at,
    connection,
    topic,
    delayMs: typeof delayMs === 'number' ? delayMs : undefined,
    command,
    body: isWhole ? bodyFrom(command, messages) : Buffer.from(raw, 'base64'),
  }
  if (typeof answer !== 'string') return [publish]
  return [publish, { kind: 'outcome', sequence, count: 1, code: answer === 'OK' ? '' : answer }]
}

function bodyFrom(command: CommandName, messages: unknown): Buffer {
  if (!Array.isArray(messages) || messages.length === 0) throw new Error('"messages" is missing')
  return bodyOf(command, messages.map(messageFrom))
}

function messageFrom(given: unknown): RecordedMessage {
  const { body, base64, headers } = (given ?? {}) as Fields
  if (typeof body !== 'string' && typeof base64 !== 'string') {
    throw new Error('each message needs "body" or "base64", a text')
  }
  return {
    body: typeof body === 'string' ? Buffer.from(body) : Buffer.from(base64 as string, 'base64'),
    headers: headers as RecordedMessage['headers'],
  }
}
