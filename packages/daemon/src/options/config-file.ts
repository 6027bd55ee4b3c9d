// The TOML file of a daemon: flat keys, one per option.

import { formatDuration, nearest } from '@tsq/protocol'
import { typographyHint } from '@tsq/protocol/values'

import { readTextFile } from '../files/text-file.ts'
import { type Ignored, restrictionsMeant } from './near-miss.ts'
import { isNsqFlag } from './nsq-flags.ts'
import { OptionValueError, showValue } from './option.ts'
import type { Option } from './option.ts'
import { type OptionTable, spellingsOf } from './table.ts'
import { parseToml } from './toml.ts'

/** What a configuration file or the environment contributes. */
export interface OptionSource {
  /** Values by option name. */
  readonly values: Record<string, unknown>
  /** Where each value was written, by option name: `nsqd.toml: max-rdy-count`. */
  readonly origins: Record<string, string>
  /** The options that are set only by another spelling than their key. */
  readonly aliased: string[]
  readonly warnings: string[]
  readonly ignored: Ignored[]
}

export function emptySource(): OptionSource {
  return { values: {}, origins: {}, aliased: [], warnings: [], ignored: [] }
}

/** An invalid configuration file or environment variable. The message is the line to print. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError'
  readonly code = 'ERR_CONFIG_FILE'
}

export type ReadFile = (path: string) => string

/** @throws {ConfigError} */
export function readConfigFile(
  table: OptionTable,
  path: string,
  program = '',
  readFile: ReadFile = readTextFile,
): OptionSource {
  const spellings = spellingsOf(table)
  const source = emptySource()
  const entries = Object.entries(load(path, readFile))
  // An option's own key takes precedence over its other spellings, which NSQ ignores.
  const keys = new Set(Object.values(table).map(({ key }) => key))
  entries.sort(([a], [b]) => Number(keys.has(b)) - Number(keys.has(a)))
  for (const [key, written] of entries) {
    const known = spellings.get(key.replace(/^--?/, '').replaceAll('-', '_'))
    if (known === undefined) source.ignored.push(...unknownKey(table, path, key, written))
    else readKey(source, known, `${path}: ${key}`, key, written, program)
  }
  return source
}

function readKey(
  source: OptionSource,
  { name, option }: { readonly name: string; readonly option: Option<unknown> },
  origin: string,
  key: string,
  written: unknown,
  program: string,
): void {
  const { warnings } = source
  const wasSet = Object.hasOwn(source.values, name)
  const isAlias = key !== option.key
  const mayBeIgnored = option.isKeyShared === true || (isAlias && isNsqFlag(program, option.flag))
  let value: unknown
  try {
    value = convert(option, origin, written)
    if (isAlias || mayBeIgnored) checkAlias(source, name, option, origin, value)
  } catch (error) {
    if (!mayBeIgnored || option.restricts) throw error
    warnings.push(`${reasonOf(error)}; it is ignored`)
    return
  }
  source.values[name] = value
  source.origins[name] = origin
  if (option.kind === 'duration' && typeof written === 'bigint' && written !== 0n) {
    const understood = formatDuration(Number(written))
    warnings.push(`${origin} = ${written} has no unit and is read as milliseconds: ${understood}`)
  }
  if (option.deprecated !== undefined)
    warnings.push(`${origin} is deprecated: ${option.deprecated}`)
  if (isAlias && !wasSet) source.aliased.push(name)
}

/**
 * NSQ ignores a key in its flag's spelling. Such a key must not hide the data that was stored
 * without it, so it is removed from `file` if there is such data and the key leads to none, or to a store that is empty.
 *
 * @param overrides the values from flags and variables.
 */
export function keepStoredData(
  table: OptionTable,
  file: OptionSource,
  defaults: Readonly<Record<string, unknown>>,
  overrides: Readonly<Record<string, unknown>>,
): void {
  const names = file.aliased.filter((name) => table[name]!.findsData && !(name in overrides))
  const current = { ...defaults, ...file.values, ...overrides }
  const earlier = { ...current, ...Object.fromEntries(names.map((name) => [name, defaults[name]])) }
  for (const name of names) {
    const { findsData, key } = table[name]!
    if (!findsData!(earlier)) continue
    const cause = 'NSQ ignores this spelling, and there is data that was stored without it'
    if (Number(findsData!(current)) >= Number(findsData!(earlier))) {
      file.warnings.push(
        `${file.origins[name]} is read as ${key}. ${cause}. Remove the key to use that data, or write ${key}`,
      )
      continue
    }
    delete file.values[name]
    file.warnings.push(
      `${file.origins[name]} is ignored. ${cause}. Move the data and write ${key}, or remove the key`,
    )
  }
}

/** Checks a value that is given by another spelling than the option's key. @throws {ConfigError} */
export function checkAlias(
  { values, origins }: OptionSource,
  name: string,
  option: Option<unknown>,
  origin: string,
  value: unknown,
): void {
  const problem = option.problem(value)
  if (problem !== undefined) throw new ConfigError(`${origin} ${problem}`)
  if (Object.hasOwn(values, name) && option.format(values[name]) !== option.format(value)) {
    throw new ConfigError(`${origin} conflicts with ${origins[name]}, which sets the same option`)
  }
}

/** Keys of nsqd and nsqlookupd that resemble `http_address`, but are no mistake in a file that several daemons share. */
const OTHER_LISTENERS = new Set(['tcp_address', 'https_address'])

/** Also looks inside an unknown table: a `[section]` line hides all the keys below it. */
function unknownKey(table: OptionTable, path: string, key: string, written: unknown): Ignored[] {
  const inner = [written].flat().flatMap((one) => (isTable(one) ? leavesOf(one, key) : []))
  const spellings = spellingsOf(table)
  const likely = nearest(key.replaceAll('-', '_'), spellings.keys())
  const hidden = inner.find(({ leaf }) => spellings.has(leaf.replaceAll('-', '_')))?.leaf
  const hint =
    likely !== undefined
      ? `; did you mean ${spellings.get(likely)!.option.key}?`
      : hidden === undefined
        ? ''
        : `, with ${hidden} in it; options belong above the first [table] line`
  const what = `${path}: unknown key ${key}${typographyHint(key)}`
  const meant = OTHER_LISTENERS.has(key) ? [] : restrictionsMeant(table, key, written)
  const nested = inner.map(({ dotted, leaf, value }): Ignored => ({
    what: `${path}: unknown key ${dotted}`,
    warning: '',
    meant: [dotted, leaf].flatMap((typed) => restrictionsMeant(table, typed, value)),
    remedy: (option) => `write ${option.key} above the first [table] line`,
  }))
  return [
    {
      what,
      warning: `${what} is ignored${hint}`,
      meant: meant.filter((name) => !isTable(written) || table[name]!.isFileOnly),
      remedy: (option) => `write ${option.isFileOnly ? `[[${option.key}]]` : option.key}`,
    },
    ...nested,
  ]
}

interface Leaf {
  readonly dotted: string
  readonly leaf: string
  readonly value: unknown
}

function leavesOf(table: object, prefix: string): Leaf[] {
  return Object.entries(table).flatMap(([leaf, value]: [string, unknown]) => {
    const dotted = `${prefix}.${leaf}`
    return isTable(value) ? leavesOf(value, dotted) : [{ dotted, leaf, value }]
  })
}

function isTable(value: unknown): value is object {
  return (
    typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Date)
  )
}

function load(path: string, readFile: ReadFile): Record<string, unknown> {
  try {
    return parseToml(readFile(path))
  } catch (cause) {
    const known = OPEN_ERRORS[(cause as NodeJS.ErrnoException).code ?? '']
    const reason =
      known === undefined ? reasonOf(cause) : `open ${path}: ${known}${typographyHint(path)}`
    throw new ConfigError(`failed to load config file ${path} - ${reason}`, { cause })
  }
}

function convert(option: Option<unknown>, origin: string, written: unknown): unknown {
  try {
    return option.fromConfig(written)
  } catch (cause) {
    // Text, lists and tables may hold secrets.
    const isShown = typeof written !== 'object' && !option.kind.startsWith('text')
    const text = typeof written === 'string' ? JSON.stringify(written) : showValue(written)
    const shown = isShown ? ` = ${text}` : ''
    const reason = reasonOf(cause).replace(/^parse error: /, '')
    const hint = isShown ? typographyHint(text) : ''
    throw new ConfigError(`${origin}${shown} is invalid: ${reason}${hint}`, { cause })
  }
}

const OPEN_ERRORS: Readonly<Record<string, string>> = {
  ENOENT: 'no such file or directory',
  EACCES: 'permission denied',
  EISDIR: 'is a directory',
}

/** Why a value or document is invalid, on one line. */
export function reasonOf(error: unknown): string {
  if (error instanceof OptionValueError) return error.fatal ?? error.message.replace('\n', ': ')
  return error instanceof Error ? error.message : String(error)
}
