import { isLosslessNumber } from '@tsq/daemon/json'
import { isObject } from '@tsq/protocol'

import { type FeedId, MAX_NAME_LENGTH, parseFeedId } from '../feed-id.ts'
import { refuse } from '../feed-error.ts'
import { activityId } from './ids.ts'
import type { Limits } from '../limits.ts'
import { formatTime, parseTime } from './time.ts'

/** An event of the form `actor` `verb` `object`. The field names are those of Stream's API. */
export interface Activity {
  /** A UUID. Ids sort by time. */
  readonly id: string
  readonly actor: string
  readonly verb: string
  readonly object: string
  readonly target?: string
  /** UTC, ISO 8601 without a zone, with microseconds: `2026-07-01T12:00:00.000000`. */
  readonly time: string
  /** The application's own id. Together with `time` it identifies the activity. */
  readonly foreign_id?: string
  /** Additional feeds that receive the activity. */
  readonly to?: readonly FeedId[]
  /** Custom fields: any JSON. */
  readonly [field: string]: unknown
}

/** A space and a JWT, or the HMAC-SHA1 in base64url that PHP sends. */
const TARGET_TOKEN = / (?:[\w-]+\.[\w-]+\.[\w-]+|[\w-]{27})$/

/** The standard fields. All others are custom fields. */
export const STANDARD_FIELDS = new Set(
  'id actor verb object target time foreign_id to origin'.split(' '),
)

/**
 * Validates an activity from a request, and assigns its id.
 *
 * @param nowMs the default for `time`
 * @throws {FeedError} `InputException`
 */
export function parseActivity(given: unknown, limits: Limits, nowMs: number): Activity {
  if (!isObject(given)) refuse(`an activity must be an object, not ${describe(given)}`)
  const to = parseTargets(given['to'], limits.targets)
  // The tokens that clients add to targets are not stored, so they do not count.
  checkSize(to.length === 0 ? given : { ...given, to }, limits)
  const givenMicros = timeOf(given['time'])
  const micros = givenMicros ?? Math.round(nowMs * 1_000)
  const foreignId = optionalText(given, 'foreign_id')
  const target = optionalText(given, 'target')
  const core = {
    actor: requiredText(given, 'actor'),
    verb: requiredText(given, 'verb'),
    object: isObject(given['object'])
      ? JSON.stringify(given['object'])
      : requiredText(given, 'object'),
    ...(target === undefined ? {} : { target }),
  }
  const custom = customFields(given, limits)
  // Without a foreign id, the same time and content are the same activity.
  const content = (): string => `\0${JSON.stringify(withSortedKeys({ ...core, ...custom }))}`
  return {
    id: activityId(micros, foreignId ?? (givenMicros === undefined ? undefined : content())),
    ...core,
    time: formatTime(micros),
    ...(foreignId === undefined ? {} : { foreign_id: foreignId }),
    ...(to.length === 0 ? {} : { to }),
    ...custom,
  }
}

function withSortedKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withSortedKeys)
  if (!isObject(value)) return value
  const names = Object.keys(value).toSorted()
  return Object.fromEntries(names.map((name) => [name, withSortedKeys(value[name])]))
}

/** @throws {FeedError} `InputException` */
export function checkSize(activity: object, limits: Limits): void {
  const bytes = Buffer.byteLength(JSON.stringify(activity))
  if (bytes > limits.activityBytes) {
    refuse(`activity too large: ${bytes} bytes, the limit is ${limits.activityBytes}`)
  }
}

function customFields(given: Record<string, unknown>, limits: Limits): Record<string, unknown> {
  const custom = Object.entries(given).filter(([name]) => !STANDARD_FIELDS.has(name))
  if (custom.length > limits.customFields) {
    refuse(`too many custom fields: ${custom.length}, the limit is ${limits.customFields}`)
  }
  for (const [name, value] of custom) checkDepth(name, value, limits.depth)
  return Object.fromEntries(custom)
}

/** @throws {FeedError} `InputException` if lists and objects are nested deeper than `limit` */
export function checkDepth(name: string, value: unknown, limit: number): void {
  let layer = [value].filter(isNested)
  for (let depth = 1; layer.length > 0; depth++) {
    if (depth > limit) refuse(`${name} is nested deeper than ${limit} levels`)
    layer = layer.flatMap((one): unknown[] => Object.values(one)).filter(isNested)
  }
}

/**
 * Validates a partial update.
 *
 * @throws {FeedError} `InputException`
 */
export function checkChange(
  set: unknown,
  unset: unknown,
  limits: Limits,
): { set: Record<string, unknown>; unset: string[] } {
  if (!isObject(set)) refuse(`set must be an object, not ${describe(set)}`)
  if (!Array.isArray(unset) || !unset.every((path) => typeof path === 'string')) {
    refuse(`unset must be a list of field paths, not ${describe(unset)}`)
  }
  for (const path of [...Object.keys(set), ...unset]) {
    const [name = '', ...rest] = path.split('.')
    if (STANDARD_FIELDS.has(name)) refuse(`${name} cannot be changed by a partial update`)
    if (path === '' || rest.length >= limits.depth) {
      refuse(`invalid field path ${describe(path)}: expected 1 to ${limits.depth} names`)
    }
    if (Object.hasOwn(set, path)) checkDepth(path, set[path], limits.depth - rest.length)
  }
  return { set, unset }
}

function timeOf(given: unknown): number | undefined {
  return given === undefined || given === null || given === '' ? undefined : requireTime(given)
}

/**
 * @returns microseconds since 1970.
 * @throws {FeedError} `InputException`
 */
export function requireTime(given: unknown): number {
  const micros = typeof given === 'string' ? parseTime(given) : undefined
  return (
    micros ??
    refuse(
      `invalid time ${describe(given)}: expected a date from 1970 to 2255, such as 2026-07-01T12:00:00.000000`,
    )
  )
}

/** A list of feeds. Stream's clients may send each with a token, as a pair or after a space; it is dropped. */
export function parseTargets(given: unknown, limit: number, name = 'to'): FeedId[] {
  if (given === undefined || given === null) return []
  if (!Array.isArray(given)) refuse(`${name} must be a list of feeds, not ${describe(given)}`)
  if (given.length > limit) {
    refuse(`too many feeds in ${name}: ${given.length}, the limit is ${limit}`)
  }
  const feeds = given.map((one: unknown): unknown =>
    Array.isArray(one) ? one[0] : typeof one === 'string' ? one.replace(TARGET_TOKEN, '') : one,
  )
  return [...new Set(feeds.map(requireFeed))]
}

/** @throws {FeedError} `InputException` */
export function requireFeed(given: unknown): FeedId {
  const feed = typeof given === 'string' ? parseFeedId(given) : undefined
  return (
    feed ??
    refuse(
      `invalid feed id ${describe(given)}: expected group:user, each up to ${MAX_NAME_LENGTH} ASCII letters, digits and "_"; the user id may also contain "-"`,
    )
  )
}

function requiredText(given: Record<string, unknown>, name: string): string {
  return optionalText(given, name) ?? refuse(`${name} is required`)
}

/** A string field that may be absent, null or empty. Numbers are converted. */
export function optionalText(given: Record<string, unknown>, name: string): string | undefined {
  const value = given[name]
  if (value === undefined || value === null || value === '') return undefined
  if (typeof value === 'number' || isLosslessNumber(value)) return value.toString()
  return typeof value === 'string'
    ? value
    : refuse(`${name} must be a string, not ${describe(value)}`)
}

function isNested(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !isLosslessNumber(value)
}

/** Formats a value for an error message. */
export function describe(value: unknown): string {
  const text = JSON.stringify(value) ?? 'nothing'
  return text.length > 60 ? `${text.slice(0, 60)}…` : text
}
