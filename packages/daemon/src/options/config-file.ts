// The TOML file of a daemon: flat keys, one per option.

import { formatDuration } from '@tsq/protocol'
import { parse, TomlError } from 'smol-toml'
import { readTextFile } from '../text-file.ts'
import { OptionValueError, showValue } from './option.ts'
import type { Option } from './option.ts'
import { suggestion } from './nearest.ts'
import type { OptionTable } from './table.ts'

/** What a configuration file or the environment contributes. */
export interface OptionSource {
  /** Values by option name. */
  readonly values: Readonly<Record<string, unknown>>
  /** What was ignored, a sentence each. */
  readonly warnings: readonly string[]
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
  readFile: ReadFile = readTextFile,
): OptionSource {
  const keys = new Map(
    Object.entries(table).map(([name, option]) => [option.key, { name, option }]),
  )
  const values: Record<string, unknown> = {}
  const warnings: string[] = []
  for (const [key, value] of Object.entries(load(path, readFile))) {
    const known = keys.get(key)
    if (known === undefined) {
      warnings.push(`${path}: unknown key ${key} is ignored${suggestion(key, keys.keys())}`)
      continue
    }
    values[known.name] = convert(known.option, value)
    if (known.option.kind === 'duration' && typeof value === 'bigint' && value !== 0n) {
      const understood = formatDuration(Number(value))
      warnings.push(
        `${path}: ${key} = ${value} has no unit and is read as milliseconds: ${understood}`,
      )
    }
    if (known.option.deprecated !== undefined) {
      warnings.push(`${path}: ${key} is deprecated: ${known.option.deprecated}`)
    }
  }
  return { values, warnings }
}

function load(path: string, readFile: ReadFile): Record<string, unknown> {
  try {
    return parseToml(readFile(path))
  } catch (cause) {
    const known = OPEN_ERRORS[(cause as NodeJS.ErrnoException).code ?? '']
    const reason = known === undefined ? reasonOf(cause) : `open ${path}: ${known}`
    throw new ConfigError(`failed to load config file ${path} - ${reason}`, { cause })
  }
}

/** Matches strings and comments, in order to skip them, and captures values such as `10.000`. */
const AMBIGUOUS_NUMBER =
  /"""[^]*?"""|'''[^]*?'''|"(?:\\.|[^"\\\n])*"|'[^'\n]*'|#.*|=[ \t]*\+?([1-9]\d*\.000)\b/g

/**
 * Integers are returned as bigint, to distinguish 1 from 1.0. `10.000` is returned as a string, so that a count
 * can refuse it: its author may have meant ten thousand.
 */
export function parseToml(source: string): Record<string, unknown> {
  const quoted = source.replace(AMBIGUOUS_NUMBER, (match, number: string | undefined) =>
    number === undefined ? match : `= "${number}"`,
  )
  return parse(quoted, { integersAsBigInt: true })
}

function convert(option: Option<unknown>, value: unknown): unknown {
  try {
    return option.fromConfig(value)
  } catch (error) {
    if (option.isWord) {
      // The first line is NSQ's.
      const message = `failed parsing ${option.key} ${showValue(value)}\n${reasonOf(error)}`
      throw new ConfigError(message, { cause: error })
    }
    const was = showValue(
      Array.isArray(option.default) ? option.default : option.format(option.default),
    )
    throw new ConfigError(
      `ERROR: Resolve failed to coerce value ${showValue(value)} (${was}) ` +
        `for field ${fieldName(option)} - ${reasonOf(error)}`,
      { cause: error },
    )
  }
}

/** `msg-timeout` as nsqd's source names it, `MsgTimeout`. */
function fieldName(option: Option<unknown>): string {
  return option.flag.replace(/(?:^|-)([a-z0-9])/g, (_, letter: string) => letter.toUpperCase())
}

const OPEN_ERRORS: Readonly<Record<string, string>> = {
  ENOENT: 'no such file or directory',
  EACCES: 'permission denied',
  EISDIR: 'is a directory',
}

/** Why a value or document is invalid, on one line. */
export function reasonOf(error: unknown): string {
  // The other lines quote the document, which may contain secrets.
  if (error instanceof TomlError) return `line ${error.line}: ${error.message.split('\n')[0]!}`
  if (error instanceof OptionValueError) return error.fatal ?? error.message.replace('\n', ': ')
  return error instanceof Error ? error.message : String(error)
}
