// Reads an IDENTIFY body exactly as strictly as NSQ's nsqd, so that it accepts the same clients.

import { ProtocolError } from '@tsq/protocol'

const INTEGER = /^-?\d+$/
/** The length of the longest 64-bit integer, with its sign. */
const MAX_INTEGER_LENGTH = 20

/** The known fields and the checks of their types. Other fields are ignored. */
const TYPES: ReadonlyMap<string, (text: string) => boolean> = new Map([
  ['client_id', isText],
  ['hostname', isText],
  ['user_agent', isText],
  ['feature_negotiation', isBoolean],
  ['heartbeat_interval', isInt64],
  ['output_buffer_timeout', isInt64],
  ['output_buffer_size', isInt64],
  ['sample_rate', isInt32],
  ['msg_timeout', isInt64],
  ['tls_v1', isBoolean],
  ['snappy', isBoolean],
  ['deflate', isBoolean],
  ['deflate_level', isInt64],
  ['topology_region', isText],
  ['topology_zone', isText],
  // NSQ's nsqd does not know these, so no value is invalid.
  ['extend_support', () => true],
  ['requeue_flags', () => true],
  ['dead_letters', () => true],
  ['limits', () => true],
  ['partition_tags', () => true],
  ['numbered_batches', () => true],
  ['taken_ids', () => true],
  ['fast_heartbeats', () => true],
  ['declared_only', () => true],
  ['several_nodes', () => true],
  ['durable', () => true],
  ['check_keys', () => true],
  // Only a queue sends this.
  ['declared_channel', isText],
  // Only a client that wants leases sends these.
  ['lease_holder', isText],
  ['lease_connection', isInt32],
  ['lease_grace', isInt64],
  ['lease_suspects', isBoolean],
  ['lease_max_attempts', isBoolean],
  ['lease_reports', isBoolean],
])

/** The fields of a body. Those that are null or absent have Go's zero value. */
export class IdentifyFields {
  /** JSON texts by name. */
  readonly #values = new Map<string, string>()

  /** @throws {ProtocolError} `E_BAD_BODY` */
  constructor(body: Buffer) {
    const text = body.toString()
    let parsed: unknown
    try {
      parsed = JSON.parse(text)
    } catch {
      undecodable()
    }
    if (parsed === null) return
    if (typeof parsed !== 'object' || Array.isArray(parsed)) undecodable()
    forEachMember(text, (key, value) => {
      const name = key.toLowerCase()
      const isValid = TYPES.get(name)
      // As in Go, null does not replace the value of an earlier field with the same name.
      if (isValid === undefined || value === 'null') return
      if (!isValid(value)) undecodable()
      this.#values.set(name, value)
    })
  }

  integer(name: string): number {
    return Number(this.#values.get(name) ?? 0)
  }

  /** The integer as it was sent, for error texts. It may be too large for an exact number. */
  digits(name: string): string {
    return this.#values.get(name) ?? '0'
  }

  text(name: string): string {
    const value: string = JSON.parse(this.#values.get(name) ?? '""')
    // Converting to bytes and back replaces half surrogate pairs, as Go does.
    return Buffer.from(value).toString()
  }

  /** Undefined for any other value, of whatever type. */
  oneOf<Word extends string>(name: string, ...words: Word[]): Word | undefined {
    return words.find((word) => this.#values.get(name) === `"${word}"`)
  }

  boolean(name: string): boolean {
    return this.#values.get(name) === 'true'
  }
}

function undecodable(): never {
  throw new ProtocolError('E_BAD_BODY', 'IDENTIFY failed to decode JSON body')
}

function isText(value: string): boolean {
  return value.startsWith('"')
}

function isBoolean(value: string): boolean {
  return value === 'true' || value === 'false'
}

function isInt32(value: string): boolean {
  return isInteger(value, 32)
}

function isInt64(value: string): boolean {
  return isInteger(value, 64)
}

function isInteger(value: string, bits: number): boolean {
  // Like Go, this does not accept 1.0 or 1e3 as integers.
  if (!INTEGER.test(value) || value.length > MAX_INTEGER_LENGTH) return false
  const integer = BigInt(value)
  return BigInt.asIntN(bits, integer) === integer
}

/** Calls `visit` with the key and JSON text of each member, in order. `text` must be a valid JSON object. */
function forEachMember(text: string, visit: (key: string, value: string) => void): void {
  let at = skipSpace(text, skipSpace(text, 0) + 1)
  while (text[at] === '"') {
    const keyEnd = skipString(text, at)
    const key: string = JSON.parse(text.slice(at, keyEnd))
    // After the colon.
    const valueStart = skipSpace(text, skipSpace(text, keyEnd) + 1)
    const valueEnd = skipValue(text, valueStart)
    visit(key, text.slice(valueStart, valueEnd))
    // After the comma or the closing brace.
    at = skipSpace(text, skipSpace(text, valueEnd) + 1)
  }
}

function skipSpace(text: string, from: number): number {
  let at = from
  while (at < text.length && ' \t\n\r'.includes(text[at]!)) at += 1
  return at
}

/** Returns where the string that begins at `from` ends. */
function skipString(text: string, from: number): number {
  let at = from + 1
  while (text[at] !== '"') at += text[at] === '\\' ? 2 : 1
  return at + 1
}

function skipValue(text: string, from: number): number {
  let depth = 0
  let at = from
  do {
    const first = text[at]
    if (first === '"') at = skipString(text, at)
    else {
      if (first === '{' || first === '[') depth += 1
      else if (first === '}' || first === ']') depth -= 1
      at += 1
    }
  } while (depth > 0 || !isValueEnd(text, from, at))
  return at
}

/** Whether the value that begins at `from` ends at `at`. All its brackets must be closed. */
function isValueEnd(text: string, from: number, at: number): boolean {
  const first = text[from]
  if (first === '"' || first === '{' || first === '[') return true
  return at >= text.length || ' \t\n\r,}]'.includes(text[at]!)
}
