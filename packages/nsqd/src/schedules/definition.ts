// What a user says of a schedule, and its validation.

import type { Definition } from '@tsq/cluster/catalog'
import { nearest } from '@tsq/daemon'
import {
  checkHeaders,
  formatDuration,
  HEADERS_LENGTH_BYTES,
  isEphemeralName,
  isValidName,
  parseDuration,
  parseTopicName,
  type TopicName,
  typographyHint,
  withHeaders,
} from '@tsq/protocol'
import { LRUCache } from 'lru-cache'

import { endsWithYear, YEAR_ADVICE } from './doubts.ts'
import { ScheduleError } from './error.ts'
import { HEADER_FIELDS, headersOf, type HeaderValues, parseJobOptions } from './headers.ts'
import { cronTimetable, intervalTimetable, remembering, type Timetable } from './timetable.ts'
import { canonicalZone } from './zones.ts'

export { doubtsOf } from './doubts.ts'
export { offsetsOf } from './zones.ts'

/** The body is written with every run. */
const MAX_BODY_BYTES = 16 * 1024
const MAX_PATTERN_LENGTH = 256
const MAX_INTERVAL_MS = 366 * 86_400_000
const MAX_MISSED = { default: 100, maximum: 1_000 }
const POLICIES = ['once', 'skip', 'all'] as const
const FIELDS = [
  'topic',
  'body',
  ...HEADER_FIELDS.map(({ name }) => name),
  'cron',
  'zone',
  'every',
  'missed',
  'max_missed',
]
const PLACEHOLDER = /\{\{\s*(due\w*)\s*\}\}/g
const PLACEHOLDERS: Readonly<Record<string, (ms: number) => string>> = {
  due: (ms) => new Date(ms).toISOString(),
  due_ms: String,
}

type Given = Readonly<Record<string, unknown>>
type Timing = Pick<Definition, 'cron' | 'zone' | 'everyMs'>

/** Schedules with equal patterns share their timetable, and so its answers. */
const timetables = new LRUCache<string, Timetable>({ max: 16_384 })

/** @throws for an invalid pattern or zone. */
export function timetableOf({ cron, zone = 'UTC', everyMs }: Timing): Timetable {
  if (cron === undefined) return intervalTimetable(everyMs!)
  const key = `${zone} ${cron}`
  let timetable = timetables.get(key)
  if (timetable === undefined) {
    timetable = remembering(cronTimetable(cron, zone))
    timetables.set(key, timetable)
  }
  return timetable
}

export function hasSameTiming(a: Timing, b: Timing): boolean {
  return a.cron === b.cron && a.zone === b.zone && a.everyMs === b.everyMs
}

export function bodyOf({ body }: Pick<Definition, 'body'>, dueMs: number): Buffer {
  return Buffer.from(
    body.replace(PLACEHOLDER, (all, name: string) => PLACEHOLDERS[name]?.(dueMs) ?? all),
  )
}

/** A message of a schedule. If it has headers, `bytes` is in the format of PUB_EXT. */
export interface ScheduledMessage {
  readonly bytes: Buffer
  /** 0 without headers. */
  readonly bodyStart: number
}

export function messageOf(
  definition: Pick<Definition, 'body'> & HeaderValues,
  dueMs: number,
): ScheduledMessage {
  const body = bodyOf(definition, dueMs)
  const headers = headersOf(definition)
  if (headers === undefined) return { bytes: body, bodyStart: 0 }
  return { bytes: withHeaders(headers, body), bodyStart: HEADERS_LENGTH_BYTES + headers.length }
}

/** @throws {ScheduleError} */
export function checkName(name: unknown): asserts name is string {
  if (typeof name === 'string' && isValidName(name) && !isEphemeralName(name)) return
  invalid('name', name, 'must be 1 to 64 letters, digits, ".", "_" or "-"')
}

/** @param given fields by their names in HTTP and in the configuration file. @throws {ScheduleError} */
export function parseDefinition(given: Given, maxMsgSize: number, nowMs: number): Definition {
  const set = Object.fromEntries(
    Object.entries(given).filter(([, value]) => value !== undefined && value !== null),
  )
  for (const name of Object.keys(set).filter((one) => !FIELDS.includes(one))) {
    const likely = nearest(name, FIELDS)
    const hint = likely === undefined ? `expected ${FIELDS.join(', ')}` : `did you mean ${likely}?`
    refuse(`unknown field ${shown(name)}: ${hint}`)
  }
  const values = {
    ...(set['key'] !== undefined && { key: parseKeyOrId('key', set['key']) }),
    ...(set['id'] !== undefined && { id: parseKeyOrId('id', set['id']) }),
    ...(set['job_name'] !== undefined && { jobName: parseJobName(set['job_name']) }),
    ...parseJobOptions(set, invalid),
  }
  const headers = headersOf(values)
  const headerBytes = headers === undefined ? 0 : HEADERS_LENGTH_BYTES + headers.length
  return {
    topic: parseTopic(set['topic']),
    body: parseBody(set['body'], Math.min(maxMsgSize - headerBytes, MAX_BODY_BYTES), nowMs),
    ...values,
    ...parseTiming(set, nowMs),
    ...parseMissed(set),
  }
}

function parseTopic(given: unknown): TopicName {
  if (given === undefined) refuse('topic is missing')
  const topic = typeof given === 'string' ? parseTopicName(given) : undefined
  if (topic === undefined)
    invalid('topic', given, 'must be 1 to 64 letters, digits, ".", "_" or "-"')
  if (isEphemeralName(topic)) invalid('topic', given, 'an ephemeral topic cannot have schedules')
  return topic
}

function parseKeyOrId(field: 'key' | 'id', given: unknown): string {
  const headers = Buffer.from(JSON.stringify({ [`##${field}`]: given }))
  try {
    checkHeaders(headers, 0, headers.length)
  } catch {
    invalid(field, given, 'must be a string of 1 to 256 bytes')
  }
  // It would be the same text in every run, which its author cannot have meant.
  if ((given as string).search(PLACEHOLDER) !== -1)
    invalid(field, given, 'only the body has placeholders')
  return given as string
}

function parseJobName(given: unknown): string {
  if (typeof given !== 'string' || given === '' || Buffer.byteLength(given) > 256)
    invalid('job_name', given, 'must be a string of 1 to 256 bytes')
  return given
}

function parseBody(given: unknown, maxBytes: number, nowMs: number): string {
  if (given === undefined || given === '') refuse('body is missing or empty')
  const body = typeof given === 'string' ? given : JSON.stringify(given)
  for (const [all, name] of body.matchAll(PLACEHOLDER)) {
    if (PLACEHOLDERS[name!] === undefined) invalid('placeholder', all, 'use {{due}} or {{due_ms}}')
  }
  const bytes = Math.max(Buffer.byteLength(body), bodyOf({ body }, nowMs).length)
  if (bytes > maxBytes) refuse(`body has ${bytes} bytes, and the limit is ${maxBytes}`)
  return body
}

function parseTiming({ cron, zone, every }: Given, nowMs: number): Timing {
  if ((cron === undefined) === (every === undefined)) refuse('give either cron or every')
  if (cron !== undefined) return parseCron(cron, parseZone(zone ?? 'UTC'), nowMs)
  if (zone !== undefined) refuse('zone needs cron: an interval is the same in every zone')
  const everyMs = (typeof every === 'string' ? parseDuration(every) : undefined) ?? 0
  if (everyMs <= 0 || everyMs > MAX_INTERVAL_MS || everyMs % 1_000 !== 0) {
    const range = `from 1s to ${formatDuration(MAX_INTERVAL_MS)}`
    invalid('every', every, `must be a duration in whole seconds ${range}, such as "10m"`)
  }
  return { everyMs }
}

function parseZone(given: unknown): string {
  // Newer versions of Node also take offsets such as +02:00, which an older one in the same cluster would not.
  if (typeof given === 'string' && /^[a-z]/i.test(given.trim())) {
    try {
      const zone = given.trim()
      const known = canonicalZone(zone)
      // Only the case is corrected: which alias is canonical depends on the version of Node.
      return known.toLowerCase() === zone.toLowerCase() ? known : zone
    } catch {
      // Reported below.
    }
  }
  const likely = nearest(typeof given === 'string' ? given : '', Intl.supportedValuesOf('timeZone'))
  return invalid('zone', given, `must be an IANA time zone, such as ${likely ?? 'Europe/Berlin'}`)
}

function parseCron(given: unknown, zone: string, nowMs: number): Timing {
  const typed = typeof given === 'string' ? given.trim().toLowerCase().split(/\s+/) : []
  const cron = typed.map((field, i) => withRanges(field, typed.length - 1 - i)).join(' ')
  const count = typed.length
  if (cron.length > MAX_PATTERN_LENGTH) refuse(`cron has over ${MAX_PATTERN_LENGTH} characters`)
  // croner would take a pattern with a colon for a single date.
  if (cron.includes(':') || (!cron.startsWith('@') && count !== 5 && count !== 6)) {
    const fields = 'minute, hour, day of month, month and day of week, optionally after the second'
    invalid('cron', given, `must have the fields ${fields}, such as "0 2 * * *"`)
  }
  let firstMs: number
  try {
    firstMs = timetableOf({ cron, zone })(nowMs)
  } catch (error) {
    const reason = (error as Error).message.replace(/^CronPattern: /, '')
    invalid('cron', given, endsWithYear(typed) ? YEAR_ADVICE : reason)
  }
  if (firstMs === Infinity) invalid('cron', given, 'it is never due')
  return { cron, zone }
}

/** The last value of each field, from the day of the week back to the second. */
const FIELD_ENDS = [6, 12, 31, 23, 59, 59]
const DAY_FIELDS = 3

/** Spells out `5/15` as `5-59/15`, which every version of the timetable reads. @param fromEnd the field's position. */
function withRanges(field: string, fromEnd: number): string {
  const end = FIELD_ENDS[fromEnd]
  if (end === undefined) return field
  // With the star it follows the clock on daylight-saving days.
  if (fromEnd >= DAY_FIELDS && /^0+\/\d+$/.test(field)) return field.replace(/^0+/, '*')
  return field.replaceAll(/(?<=^|,)\d+(?=\/)/g, (start) => `${start}-${end}`)
}

function parseMissed(given: Given): Pick<Definition, 'missed' | 'maxMissed'> {
  const missed = POLICIES.find((one) => one === (given['missed'] ?? 'once'))
  if (missed === undefined) invalid('missed', given['missed'], 'must be once, skip or all')
  const { max_missed: maxMissed = MAX_MISSED.default } = given
  if (missed !== 'all') {
    if ('max_missed' in given) refuse('max_missed needs missed=all')
    return { missed }
  }
  if (
    !Number.isInteger(maxMissed) ||
    Number(maxMissed) < 1 ||
    Number(maxMissed) > MAX_MISSED.maximum
  ) {
    invalid('max_missed', maxMissed, `must be a number from 1 to ${MAX_MISSED.maximum}`)
  }
  return { missed, maxMissed: Number(maxMissed) }
}

function shown(value: unknown): string {
  try {
    return JSON.stringify(value ?? null).slice(0, 80)
  } catch {
    // It is nested too deeply to print.
    return '...'
  }
}

function invalid(field: string, value: unknown, rule: string): never {
  refuse(`invalid ${field} ${shown(value)}: ${rule}${typographyHint(shown(value))}`)
}

function refuse(message: string): never {
  throw new ScheduleError('INVALID_SCHEDULE', message)
}
