import { isLosslessNumber } from '@tsq/protocol/values'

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

/** True is 1 and false is 0. Strings, even "7", arrays and objects give NaN. */
export function toNumber(value: unknown): number {
  if (typeof value === 'number') return value
  if (isLosslessNumber(value)) return Number(value.toString())
  return typeof value === 'boolean' ? Number(value) : Number.NaN
}

/** 7 becomes "7" and true becomes "true". Arrays and objects give the empty string. */
export function toText(value: unknown): string {
  if (typeof value === 'string') return value
  if (isLosslessNumber(value)) return value.toString()
  return typeof value === 'number' || typeof value === 'boolean' ? String(value) : ''
}

/** Seconds since 1970, from a number of seconds or an ISO 8601 string. The default zone is UTC. */
export function toMoment(value: unknown): number {
  return typeof value === 'string' ? microsOf(value) / 1e6 : toNumber(value)
}
