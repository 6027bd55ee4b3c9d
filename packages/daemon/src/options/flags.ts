// Command lines in the manner of Go's flag package: one dash or two, `-x=v` or `-x v`, a bare boolean. Flags end at
// `--` or at the first word that isn't one.

import { maskSecrets } from '../log/mask-secrets.ts'
import { parseBoolean } from '@tsq/protocol'
import { typographyHint } from '@tsq/protocol/values'

import { goQuote } from '../go/scalars.ts'
import { flagAdvice } from './flag-advice.ts'
import { OptionValueError } from './option.ts'
import type { Option } from './option.ts'
import type { OptionTable } from './table.ts'

/** Flags a program has without listing them in its table. `-h` and `-help` always exist. */
export interface BuiltInFlags {
  readonly config: boolean
  readonly version: boolean
}

interface ParsedFlags {
  /** Values of the flags that were given, by option name. */
  readonly values: Readonly<Record<string, unknown>>
  readonly positional: readonly string[]
  /** Words that look like flags but are not read as flags: the value of another flag, or an overridden `--config`. */
  readonly unread: readonly { readonly word: string; readonly reason: string }[]
  readonly configFile: string
  readonly isVersion: boolean
}

/** A command line that can't be understood. The message is the first line to print. */
export class FlagError extends Error {
  override readonly name = 'FlagError'
  readonly code = 'ERR_FLAG'
  /** 2 for a flag error, which the usage text follows; 1 where NSQ ends with a plain message. */
  readonly exitCode: 1 | 2

  constructor(message: string, exitCode: 1 | 2 = 2) {
    super(message)
    this.exitCode = exitCode
  }
}

/** The command line asks for the help text. */
export const HELP_REQUESTED = Symbol('help')

/** What to write instead of an unknown flag. */
export type FlagAdviser = (name: string) => string | undefined

/** @throws {FlagError} */
export function parseFlags(
  table: OptionTable,
  argv: readonly string[],
  builtIn: BuiltInFlags,
  adviceOn: FlagAdviser = (name) => defaultAdvice(table, builtIn, name),
): ParsedFlags | typeof HELP_REQUESTED {
  const byFlag = new Map(
    Object.entries(table)
      .filter(([, option]) => !option.isFileOnly)
      .map(([name, option]) => [option.flag, { name, option }]),
  )
  const values: Record<string, unknown> = {}
  const unread: { word: string; reason: string }[] = []
  let configFile = ''
  let isVersion = false
  let index = 0

  for (; index < argv.length; index += 1) {
    const word = argv[index] ?? ''
    if (word.length < 2 || !word.startsWith('-')) break
    if (word === '--') {
      index += 1
      break
    }
    const { name, given } = splitFlag(word)
    const takeValue = (): string => {
      if (given !== undefined) return given
      index += 1
      const next = argv[index]
      if (next === undefined) throw new FlagError(`flag needs an argument: -${name}`)
      // An unset shell variable makes the next flag the value.
      if (byFlag.has(flagIn(next)) || flagIn(next) === 'config')
        unread.push({ word: next, reason: `it is the value of --${name}` })
      return next
    }

    const known = byFlag.get(name)
    if (known !== undefined) {
      const { option } = known
      const value = option.isBooleanFlag
        ? readValue(option, given ?? 'true')
        : readValue(option, takeValue())
      const earlier = values[known.name]
      values[known.name] = earlier === undefined ? value : option.append(earlier, value)
    } else if (name === 'config' && builtIn.config) {
      const earlier = configFile
      configFile = takeValue()
      if (earlier !== '' && earlier !== configFile)
        unread.push({ word: `--config=${earlier}`, reason: 'only the last --config is read' })
    } else if (name === 'version' && builtIn.version) {
      isVersion = readBoolean('version', given ?? 'true')
    } else if (name === 'help' || name === 'h') {
      return HELP_REQUESTED
    } else {
      const advice = adviceOn(name)
      throw new FlagError(
        `flag provided but not defined: -${name}${typographyHint(name)}${advice === undefined ? '' : `\n${advice}`}`,
      )
    }
  }
  return { values, positional: argv.slice(index), unread, configFile, isVersion }
}

function defaultAdvice(
  table: OptionTable,
  builtIn: BuiltInFlags,
  name: string,
): string | undefined {
  const options = Object.values(table).filter(({ isFileOnly }) => !isFileOnly)
  const own = (['config', 'version'] as const).filter((flag) => builtIn[flag])
  return flagAdvice(name, {
    flags: [...options.map(({ flag }) => flag), ...own],
    booleanFlags: options.filter(({ isBooleanFlag }) => isBooleanFlag).map(({ flag }) => flag),
  })
}

/** The name in a word that looks like a flag, also with a typographic dash; otherwise empty. */
export function flagIn(word: string): string {
  return /^[-\u2010-\u2015\u2212]{1,2}([^=\s]+)/.exec(word)?.[1] ?? ''
}

function splitFlag(word: string): { name: string; given: string | undefined } {
  const body = word.slice(word.startsWith('--') ? 2 : 1)
  if (body === '' || body.startsWith('-') || body.startsWith('=')) {
    throw new FlagError(`bad flag syntax: ${maskSecrets(word)}`)
  }
  const equals = body.indexOf('=')
  return equals === -1
    ? { name: body, given: undefined }
    : { name: body.slice(0, equals), given: body.slice(equals + 1) }
}

function readValue(option: Option<unknown>, text: string): unknown {
  try {
    return option.parse(text)
  } catch (error) {
    if (error instanceof OptionValueError && error.fatal !== undefined) {
      throw new FlagError(error.fatal, 1)
    }
    const reason = error instanceof Error ? error.message : String(error)
    const value = option.isBooleanFlag ? 'boolean value' : 'value'
    throw new FlagError(
      `invalid ${value} ${goQuote(maskSecrets(text))} for ${option.isBooleanFlag ? '' : 'flag '}-${option.flag}: ${maskSecrets(reason)}${typographyHint(text)}`,
    )
  }
}

function readBoolean(name: string, text: string): boolean {
  const value = parseBoolean(text)
  if (value === undefined) {
    throw new FlagError(`invalid boolean value ${goQuote(text)} for -${name}: parse error`)
  }
  return value
}
