import { isLosslessNumber } from 'lossless-json'

import { microsOf } from './time.ts'

/** The value at a path in parsed JSON; undefined where there is none. Positions in lists count from 0. */
export function valueAt(json: unknown, path: readonly string[]): unknown {
  let value = json
  for (const key of path) {
    if (typeof value !== 'object' || value === null || !Object.hasOwn(value, key)) return undefined
    value = (value as Readonly<Record<string, unknown>>)[key]
  }
  return value
}

/** What it is as a number: true is 1, false 0. Texts, lists and objects are none, even "7". */
export function toNumber(value: unknown): number {
  if (typeof value === 'number') return value
  if (isLosslessNumber(value)) return Number(value.toString())
  return typeof value === 'boolean' ? Number(value) : Number.NaN
}

/** What it is as a text: 7 is "7", true is "true". Lists and objects are none. */
export function toText(value: unknown): string {
  if (typeof value === 'string') return value
  if (isLosslessNumber(value)) return value.toString()
  return typeof value === 'number' || typeof value === 'boolean' ? String(value) : ''
}

/** What it is as a moment: seconds since 1970, from a number of them or a time in ISO 8601. Without a zone it is in UTC. */
export function toMoment(value: unknown): number {
  return typeof value === 'string' ? microsOf(value) / 1e6 : toNumber(value)
}
