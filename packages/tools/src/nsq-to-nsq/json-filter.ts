// Decides which messages nsq_to_nsq passes on, and which of their fields.

import { isJsonObject, isLosslessNumber, isSameNumber, parseJson } from '@tsq/daemon/json'

import { encodeGoJson } from './go-json.ts'

export interface FilterSettings {
  /** Empty for no condition. */
  readonly requireField: string
  /** Empty for any value. */
  readonly requireValue: string
  /** Top-level keys to pass on; empty for the whole message. */
  readonly whitelist: readonly string[]
}

type FilterResult =
  | { readonly kind: 'forward'; readonly body: Uint8Array }
  /** Not wanted: finished without publishing. */
  | { readonly kind: 'drop' }
  /** Not a JSON object: finished with a log line. */
  | { readonly kind: 'undecodable' }
  /** The field that must have a value is missing. */
  | { readonly kind: 'missing' }

type JsonObject = Readonly<Record<string, unknown>>

const DROP: FilterResult = { kind: 'drop' }
const UNDECODABLE: FilterResult = { kind: 'undecodable' }

/** Whether messages have to be parsed at all. */
export function isFiltering({ requireField, whitelist }: FilterSettings): boolean {
  return requireField !== '' || whitelist.length > 0
}

/** @param body returned unchanged if the whole message is passed on. */
export function applyFilter(body: Uint8Array, settings: FilterSettings): FilterResult {
  const object = decode(body)
  if (object === undefined) return UNDECODABLE
  const { requireField, requireValue, whitelist } = settings
  if (requireField !== '') {
    if (!Object.hasOwn(object, requireField)) {
      return requireValue === '' ? DROP : { kind: 'missing' }
    }
    if (requireValue !== '' && !isEqual(object[requireField], requireValue)) return DROP
  }
  if (whitelist.length === 0) return { kind: 'forward', body }
  const listed = whitelist.filter((key) => Object.hasOwn(object, key))
  const picked = Object.fromEntries(listed.map((key) => [key, object[key]]))
  const text = encodeGoJson(picked)
  return text === undefined ? UNDECODABLE : { kind: 'forward', body: Buffer.from(text) }
}

/** An object; `null` counts as an empty one. */
function decode(body: Uint8Array): JsonObject | undefined {
  let value: unknown
  try {
    value = parseJson(Buffer.from(body.buffer, body.byteOffset, body.length).toString('utf8'))
  } catch {
    return undefined
  }
  if (value === null) return {}
  return isJsonObject(value) ? value : undefined
}

/** Compares strings with strings and numbers with numbers; other types never match. */
function isEqual(value: unknown, wanted: string): boolean {
  if (typeof value === 'string') return value === wanted
  if (!isNumber(wanted)) return false
  return isLosslessNumber(value) ? isSameNumber(value.digits, wanted) : value === Number(wanted)
}

function isNumber(text: string): boolean {
  return /^[+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?$/.test(text)
}
