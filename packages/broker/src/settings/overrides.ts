// Setting overrides of a topic or channel, by name, in canonical form.

import { formatDuration, typographyHint } from '@tsq/protocol'

import { adviceOnName, adviceOnValue, warningOnFalse } from './advice.ts'
import { DECLARED, declaredRow } from './declared.ts'
import {
  hasAmbiguousPoint,
  fieldsHint,
  type Setting,
  type SettingLimits,
  type RawValue,
} from './values/kinds.ts'
import { type ChannelValues, channelTable, type TopicValues, topicTable } from './table.ts'

/** By default, go-nsq and pynsq discard a message whose attempt count is higher. */
export const CLIENT_MAX_ATTEMPTS = 5

/** How much of an invalid value an error repeats. The reason follows it, and readers truncate long errors. */
const MAX_SHOWN = 200

export type SettingOverrides = Readonly<Record<string, RawValue>>

const topicRows = byName(topicTable)
const channelRows = byName(channelTable)
const allRows = new Map([...topicRows, ...channelRows])

/** All settings, topic-only ones first. */
export const SETTINGS: readonly Setting<unknown>[] = [...allRows.values()]
export const CHANNEL_SETTINGS: readonly Setting<unknown>[] = [...channelRows.values()]

function byName(table: Readonly<Record<string, Setting<unknown>>>): Map<string, Setting<unknown>> {
  return new Map(Object.values(table).map((row) => [row.name, row]))
}

/** Finding a hint is slow, and so many unknown names are not typos. */
const MAX_HINTS = 20

/** Reports all invalid settings at once. */
export class SettingsError extends Error {
  override readonly name = 'SettingsError'
  readonly code = 'ERR_SETTINGS'
  readonly problems: readonly string[]
  /** Unknown setting names, probably typos. */
  readonly unknown: readonly string[]

  constructor(problems: readonly string[], unknown: readonly string[]) {
    super([...problems, ...unknown.map((name) => `${name}: unknown`)].join('; '))
    this.problems = problems
    this.unknown = unknown
  }

  /** Lists the problems, with what to write for another tool's name, or what `nearest` suggests for a misspelled one. */
  explain(nearest: (name: string, candidates: string[]) => string | undefined): string[] {
    const hints = this.unknown.map((name, i) => {
      if (i >= MAX_HINTS) return `${name}: unknown`
      const advice = adviceOnName(name)
      if (advice !== undefined) return `${name}: unknown, ${advice}`
      const likely = nearest(name, [...allRows.keys()])
      if (likely !== undefined) return `${name}: unknown, did you mean ${likely}?`
      return `${name}: unknown ("tsq topic set --help" lists the settings)`
    })
    return [...this.problems, ...hints]
  }
}

/**
 * Validates user input and converts it to canonical form.
 *
 * @param given values by setting name; `null` removes an override.
 * @param of the target. Topics also accept channel settings.
 * @param source an ambiguous value is refused, unless it is stored already. Its topic must still open.
 * @throws {SettingsError}
 */
export function checkSettings(
  given: Readonly<Record<string, unknown>>,
  of: 'topic' | 'channel',
  limits: SettingLimits,
  source: 'given' | 'stored' = 'given',
): SettingOverrides {
  const problems: string[] = []
  const unknown: string[] = []
  const overrides: Record<string, RawValue> = {}
  for (const [spelling, raw] of Object.entries(given)) {
    const name = spelling.replaceAll('-', '_')
    const row = name === DECLARED ? declaredRow : allRows.get(name)
    if (row === undefined) {
      unknown.push(spelling)
    } else if (of === 'channel' && topicRows.has(name)) {
      problems.push(`${name}: can only be set on a topic, not on a channel`)
    } else if (raw === null) {
      overrides[name] = null
    } else {
      const value = row.read(raw, limits)
      const ambiguity = source === 'given' ? ambiguityOf(row, raw) : undefined
      if (value === undefined) problems.push(`${name}=${shown(raw)}: ${problemOf(row, raw)}`)
      else if (ambiguity !== undefined) problems.push(`${name}=${shown(raw)}: ${ambiguity}`)
      else overrides[name] = row.write(value)
    }
  }
  if (problems.length > 0 || unknown.length > 0) throw new SettingsError(problems, unknown)
  return overrides
}

/** Times after which work or its protection is discarded. A bare number would be seconds to some, and milliseconds to others. */
const DISCARDING_TIMES: ReadonlySet<string> = new Set([
  'ttl',
  'retain_for',
  'keep_dead_for',
  'dedupe_for',
  'max_run_time',
])

function ambiguityOf(row: Setting<unknown>, raw: unknown): string | undefined {
  if (typeof raw === 'string') return row.ambiguity?.(raw)
  const isBare = (typeof raw === 'number' || typeof raw === 'bigint') && Number(raw) !== 0
  if (!isBare || !DISCARDING_TIMES.has(row.name)) return undefined
  return `add a unit, such as "${raw}s" or "${raw}ms"`
}

/** A value as an error quotes it. */
function shown(raw: unknown): string {
  const text = asJson(raw) ?? String(raw)
  return text.length > MAX_SHOWN ? `${text.slice(0, MAX_SHOWN)}...` : text
}

function asJson(raw: unknown): string | undefined {
  if (typeof raw === 'number') return String(raw)
  try {
    return JSON.stringify(raw, (_key, value: unknown) =>
      typeof value === 'bigint' ? Number(value) : value,
    )
  } catch {
    // It is nested too deeply to print.
    return '...'
  }
}

function problemOf(row: Setting<unknown>, raw: unknown): string {
  const problem = typeof raw === 'string' ? row.problem?.(raw) : undefined
  if (problem !== undefined) return problem
  return `must be ${row.allowed}${hintFor(row, raw) || adviceOnValue(row.name, row.allowed, raw)}`
}

/** Names the likely cause of an invalid value. */
function hintFor(row: Setting<unknown>, raw: unknown): string {
  if (typeof raw !== 'string') return ''
  const hint = (row.allowed.includes('json:') && fieldsHint(raw)) || typographyHint(raw)
  if (hint !== '') return hint
  if (/\d[.,' ]\d{3}(?!\d)/.test(raw)) return ' (omit thousands separators)'
  if (row === channelTable.rate && /\/|per/.test(raw))
    return ', or a quota such as 30/m, 100/h or 5000/d'
  return row.kind === 'duration' && /^[1-9]\d*$/.test(raw) ? ` (add a unit, such as ${raw}s)` : ''
}

/** Matches the strings and numbers of valid JSON. */
const JSON_TOKEN = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g

/**
 * Parses settings that a user wrote as JSON. A number such as `10.000` becomes a string, so that validation sees it as typed.
 *
 * @throws {SyntaxError}
 */
export function parseSettingsJson(text: string): unknown {
  // Trimming also removes a BOM.
  const json = text.trim()
  // The pattern takes linear time on valid JSON only.
  JSON.parse(json)
  return JSON.parse(
    json.replace(JSON_TOKEN, (token) =>
      /^\d+\.\d{3}$/.test(token) && hasAmbiguousPoint(token) ? `"${token}"` : token,
    ),
  )
}

/**
 * Warns about valid values that may not be read as the user expects. What depends on other settings is
 * in `effects.ts`.
 *
 * @param given by name, as the user wrote them.
 */
export function warningsOf(given: Readonly<Record<string, unknown>>): string[] {
  const rows = Object.entries(given).map(
    ([spelling, raw]) => [allRows.get(spelling.replaceAll('-', '_')), raw] as const,
  )
  return rows.flatMap(([row, raw]) => (row === undefined ? [] : (warningFor(row, raw) ?? [])))
}

function warningFor(row: Setting<unknown>, raw: unknown): string | undefined {
  const value = row.read(raw, { maxReqTimeoutMs: Infinity })
  const onFalse = warningOnFalse(row.name, raw)
  if (onFalse !== undefined) return onFalse
  if (value === undefined || value === 0) return undefined
  const setting = `${row.name}=${typeof raw === 'string' ? raw : shown(raw)}`
  const ambiguity = ambiguityOf(row, raw)
  if (ambiguity !== undefined) return `${setting} is read as ${row.write(value)}: ${ambiguity}`
  const caution = row.caution?.(value, raw)
  if (caution !== undefined) return `${setting}: ${caution}`
  if (typeof value === 'string') return undefined
  if (typeof raw === 'string' && hasAmbiguousPoint(raw)) {
    return `${setting} is read as ${row.write(value)}: "." is a decimal point, not a thousands separator`
  }
  if (typeof value !== 'number') return undefined
  if (row.kind === 'duration' && typeof raw !== 'string') {
    return `${setting} has no unit and is read as milliseconds: ${formatDuration(value)}. Write "${value}s" for seconds`
  }
  return undefined
}

/** Applies a patch. A null value removes the override. */
export function mergeOverrides(
  before: SettingOverrides,
  change: SettingOverrides,
): SettingOverrides {
  return Object.fromEntries(
    Object.entries({ ...before, ...change }).filter(([, raw]) => raw !== null),
  )
}

export function topicValues(overrides: SettingOverrides, limits: SettingLimits): TopicValues {
  const statesDedupe = Object.hasOwn(overrides, topicTable.dedupeBy.name)
  return Object.freeze({ ...valuesOf(topicTable, overrides, limits), statesDedupe }) as TopicValues
}

export function channelValues(overrides: SettingOverrides, limits: SettingLimits): ChannelValues {
  return Object.freeze(valuesOf(channelTable, withImplied(overrides), limits)) as ChannelValues
}

/**
 * Adds the defaults that depend on other settings. Where nsqd limits the attempts, a client must not
 * discard the message first, since it would then never become a dead letter. And a result needs a
 * finished record.
 */
export function withImplied(overrides: SettingOverrides): SettingOverrides {
  const limitsAttempts =
    Number(overrides['max_attempts']) > 0 || overrides['message_retries'] === 'yes'
  return {
    ...(limitsAttempts && { max_reported_attempts: CLIENT_MAX_ATTEMPTS }),
    ...(overrides['keep_results'] === 'yes' && { keep_finished: '1d' }),
    ...overrides,
  }
}

function valuesOf(
  table: Readonly<Record<string, Setting<unknown>>>,
  overrides: SettingOverrides,
  limits: SettingLimits,
): object {
  const entries = Object.entries(table).map(([key, row]) => {
    const raw = overrides[row.name]
    return [key, raw === undefined ? row.default : row.read(raw, limits)]
  })
  return Object.fromEntries(entries) as object
}

export const CHANNEL_DEFAULTS = channelValues({}, { maxReqTimeoutMs: 0 })
