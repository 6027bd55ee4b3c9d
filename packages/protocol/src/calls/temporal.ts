// Converts the values of `Temporal` to the plain times that the libraries work with.
//
// They are recognized by their tags, at run time and in the types. So a program compiles without `Temporal` in its `lib`,
// and the values of a polyfill or of another realm work too.

import { formatDuration } from '../values/duration.ts'
import { tagOf } from './warnings.ts'

/** A `Temporal.Duration` without months or years. A day is 24 hours. */
export interface TemporalDuration {
  readonly [Symbol.toStringTag]: 'Temporal.Duration'
}

/** A `Temporal.Instant` or a `Temporal.ZonedDateTime`. */
export interface TemporalInstant {
  readonly [Symbol.toStringTag]: 'Temporal.Instant' | 'Temporal.ZonedDateTime'
}

type Plain<T> = Exclude<T, TemporalDuration | TemporalInstant>
/** Options after {@link withPlainTimes}. */
export type PlainTimes<T> = { [Name in keyof T]: Plain<T[Name]> }

/** Makes the library's own error for an invalid argument. */
type Invalid = (text: string) => Error

/** The names that may hold a time, each with the names inside it that may. `*` stands for any name. */
interface Places {
  readonly [name: string]: Places
}

const SETTINGS: Places = { '*': {} }
const SCHEDULE: Places = { every: {}, retry: {}, maxRunTime: {}, max_run_time: {} }
/** The options that take a time as text. Nothing else is entered, so the data of a job is never changed. */
const OPTIONS: Places = {
  ...SCHEDULE,
  from: {},
  position: {},
  keepDead: { for: {} },
  keepFinished: { for: {} },
  settings: SETTINGS,
  defaults: SETTINGS,
  channels: { '*': SETTINGS },
  together: { '*': SETTINGS },
  topics: { '*': SETTINGS },
  schedules: { '*': SCHEDULE },
}

/** Converts a duration to whole milliseconds, and refuses any other value of `Temporal`. Other values are returned as they are. */
export function plainMs<T>(name: string, value: T, invalid: Invalid): Plain<T> | number {
  if (!isTemporal(value)) return value as Plain<T>
  if (tagOf(value) !== 'Temporal.Duration')
    throw invalid(`invalid ${name}: it takes a duration, not a ${tagOf(value)}`)
  const duration = value as Temporal.Duration
  if (duration.years !== 0 || duration.months !== 0)
    throw invalid(`invalid ${name}: months and years have no fixed length; write days instead`)
  const hours = (duration.weeks * 7 + duration.days) * 24 + duration.hours
  const seconds = (hours * 60 + duration.minutes) * 60 + duration.seconds
  const restMs = (duration.microseconds * 1_000 + duration.nanoseconds) / 1e6
  // Rounded up, because 0 often means "off".
  return seconds * 1_000 + duration.milliseconds + Math.ceil(restMs)
}

/**
 * Converts a duration to text and an instant to a `Date`. Other values are returned as they are.
 * Text is what every option takes, whereas some refuse a number or warn that it may mean something else.
 */
export function plainTime<T>(name: string, value: T, invalid: Invalid): Plain<T> | string | Date {
  if (!isTemporal(value)) return value as Plain<T>
  const tag = tagOf(value)
  if (tag === 'Temporal.Duration') return formatDuration(plainMs(name, value, invalid) as number)
  if (tag === 'Temporal.Instant' || tag === 'Temporal.ZonedDateTime')
    return new Date((value as Temporal.Instant).epochMilliseconds)
  throw invalid(
    `invalid ${name}: a ${tag} has no time zone; pass a Temporal.ZonedDateTime or a Temporal.Instant`,
  )
}

/**
 * Converts the times among options: to milliseconds if the name ends in `Ms`, and otherwise to text.
 * It returns the same object if there is nothing to convert, and never changes it.
 */
export function withPlainTimes<T>(options: T, invalid: Invalid): PlainTimes<T> {
  return convertFields(options, OPTIONS, '', invalid) as PlainTimes<T>
}

function convertFields(given: unknown, places: Places, path: string, invalid: Invalid): unknown {
  if (typeof given !== 'object' || given === null) return given
  let copy: object | undefined
  for (const [name, value] of Object.entries(given)) {
    if (typeof value !== 'object') continue
    const inner = Object.hasOwn(places, name) ? places[name] : places['*']
    let plain: unknown = value
    if (inner !== undefined) plain = convert(value, inner, path + name, invalid)
    else if (name.endsWith('Ms')) plain = plainMs(path + name, value, invalid)
    if (plain === value) continue
    copy ??= Array.isArray(given) ? [...(given as unknown[])] : { ...given }
    Reflect.set(copy, name, plain)
  }
  return copy ?? given
}

function convert(value: unknown, places: Places, path: string, invalid: Invalid): unknown {
  if (!isTemporal(value)) return convertFields(value, places, `${path}.`, invalid)
  const time = plainTime(path, value, invalid)
  return time instanceof Date ? time.toISOString() : time
}

export function isTemporal(value: unknown): boolean {
  return typeof value === 'object' && tagOf(value).startsWith('Temporal.')
}
