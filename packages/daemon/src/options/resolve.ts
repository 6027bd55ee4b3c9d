import { typographyHint } from '@tsq/protocol/values'

import { applyConnection } from '../connection/option.ts'
import { maskSecrets, maskSecretsIn } from '../log/mask-secrets.ts'
import { ConfigError, emptySource, keepStoredData, readConfigFile } from './config-file.ts'
import type { OptionSource, ReadFile } from './config-file.ts'
import { type Environment, environmentName, readEnvironment } from './environment.ts'
import { FlagError, flagIn, HELP_REQUESTED, parseFlags } from './flags.ts'
import type { BuiltInFlags, FlagAdviser } from './flags.ts'
import { helpText } from './help.ts'
import { CONFIG, type Ignored, refusalsOf, restrictionsMeant } from './near-miss.ts'
import { checkValues, completeValues, freezeValues } from './table.ts'
import type { OptionRules, OptionsOf, OptionTable } from './table.ts'

interface ResolveInput<T extends OptionTable> {
  readonly program: string
  /** The words after the program's name. */
  readonly argv: readonly string[]
  /** What must hold across several options. */
  readonly rules?: OptionRules<T>
  /** Whether `--config` and `--version` exist; both do by default. */
  readonly builtIn?: Partial<BuiltInFlags>
  /** Groups of option names. A group of which nothing else sets any is read from `TSQ_CLI_<FLAG>`. */
  readonly shared?: readonly (readonly string[])[]
  /** Whether the program reads the words after its flags. Otherwise they get a warning. */
  readonly takesArguments?: boolean
  /** Replaces the advice that follows from the table alone. */
  readonly adviceOnFlag?: FlagAdviser
  readonly readFile?: ReadFile
  /** `process.env` by default. */
  readonly env?: Environment
}

/** The result of reading a command line. */
export type Resolution<T extends OptionTable> =
  | {
      readonly kind: 'options'
      readonly values: OptionsOf<T>
      /** The path of the configuration file; empty without one. */
      readonly configFile: string
      /** A sentence for each thing that was ignored or is deprecated. */
      readonly warnings: readonly string[]
      /** The arguments after the flags. */
      readonly positional: readonly string[]
    }
  /** The text belongs on standard error, as Go's flag package puts it. */
  | { readonly kind: 'help'; readonly text: string; readonly exitCode: 0 }
  /** The values are not validated, because few programs use them before printing the version. */
  | {
      readonly kind: 'version'
      readonly values: OptionsOf<T>
      readonly positional: readonly string[]
    }
  | {
      readonly kind: 'error'
      /** A flag that can't be understood, a file that can't be used, or values that aren't allowed. */
      readonly reason: 'flag' | 'config' | 'value'
      readonly message: string
      /** The usage text to print after the message; empty when none is wanted. */
      readonly usage: string
      readonly exitCode: 1 | 2
    }

/** Returns checked, frozen options. Precedence: flag, environment, configuration file, connection file, default. */
export function resolveOptions<T extends OptionTable>(
  table: T,
  input: ResolveInput<T>,
): Resolution<T> {
  const builtIn = { config: true, version: true, ...input.builtIn }
  const usage = (): string => helpText(table, input.program, builtIn)
  try {
    const flags = parseFlags(table, input.argv, builtIn, input.adviceOnFlag)
    if (flags === HELP_REQUESTED) return { kind: 'help', text: usage(), exitCode: 0 }
    if (flags.isVersion) {
      const given = freezeValues<T>({ ...defaultsOf(table), ...flags.values })
      return { kind: 'version', values: given, positional: flags.positional }
    }

    const env = input.env ?? process.env
    const { [environmentName(input.program, 'config')]: configVariable = '', ...others } = env
    const variables = readEnvironment(
      table,
      input.program,
      builtIn.config ? others : env,
      flags.values,
      builtIn.config,
    )
    const configFile = flags.configFile === '' && builtIn.config ? configVariable : flags.configFile
    const file =
      configFile === ''
        ? emptySource()
        : readConfigFile(table, configFile, input.program, input.readFile)
    const overrides = { ...variables.values, ...flags.values }
    keepStoredData(table, file, defaultsOf(table), overrides)
    const own = { ...file.values, ...overrides }
    const unset = (input.shared ?? []).filter((group) => !group.some((name) => name in own))
    const shared = readShared(table, unset.flat(), env)
    const given = { ...shared.values, ...own }
    const words = input.takesArguments ? [] : ignoredWords(table, flags.unread, flags.positional)
    const ignored = [
      ...file.ignored,
      ...variables.ignored,
      // Only daemons have a configuration file, and only they would start open.
      ...(builtIn.config ? words : words.map((one) => ({ ...one, meant: [] }))),
    ]
    const names = new Set([...Object.keys(given), ...(configFile === '' ? [] : [CONFIG])])
    const refusals = refusalsOf(table, ignored, names)
    if (refusals.length > 0) throw new ConfigError(refusals.join('; '))

    applyConnection(table, given, flags.values, env)
    const values = completeValues(table, given)
    const origins = { ...shared.origins, ...file.origins, ...variables.origins }
    for (const name of Object.keys(flags.values)) origins[name] = `--${table[name]!.flag}`
    const problems = checkValues(table, values, origins, input.rules)
    if (problems.length > 0) {
      return {
        kind: 'error',
        reason: 'value',
        message: maskSecretsIn(problems.join('; ')),
        usage: '',
        exitCode: 1,
      }
    }
    return {
      kind: 'options',
      values: freezeValues<T>(values),
      configFile,
      warnings: [
        ...file.warnings,
        ...variables.warnings,
        ...ignored.map(({ warning }) => warning).filter(Boolean),
        ...deprecatedFlags(table, flags.values),
        ...cautions(table, given, origins),
      ].map(maskSecretsIn),
      positional: flags.positional,
    }
  } catch (error) {
    if (error instanceof FlagError) {
      const { exitCode } = error
      return {
        kind: 'error',
        reason: 'flag',
        message: maskSecretsIn(error.message),
        usage: exitCode === 2 ? usage() : '',
        exitCode,
      }
    }
    if (error instanceof ConfigError) {
      const message = maskSecretsIn(error.message)
      return { kind: 'error', reason: 'config', message, usage: '', exitCode: 1 }
    }
    throw error
  }
}

function readShared(table: OptionTable, names: readonly string[], env: Environment): OptionSource {
  if (names.length === 0) return emptySource()
  const variables = names.map((name) => environmentName('cli', table[name]!.flag))
  const known = Object.fromEntries(variables.map((variable) => [variable, env[variable]]))
  return readEnvironment(table, 'cli', known, {}, false)
}

/** As in Go, flags end at the first word that is not one: `--read-only true --user=…` has no users. */
function ignoredWords(
  table: OptionTable,
  unread: readonly { readonly word: string; readonly reason: string }[],
  positional: readonly string[],
): Ignored[] {
  const [first] = positional
  const late = positional.map((word) => ({
    word,
    reason: typographyHint(word).slice(2, -1) || `flags end at ${maskSecrets(first!)}`,
  }))
  const ignored = [...unread, ...late].map(({ word, reason }, i): Ignored => {
    const flag = flagIn(word)
    const written = /=(.*)/s.exec(word)?.[1] ?? 'true'
    const what = `argument ${flag === 'config' ? word : word.replace(/=.*/s, '')} (${reason})`
    return {
      what,
      warning: i < unread.length ? `${what} is not read as a flag` : '',
      meant:
        flag === 'config' ? [CONFIG] : flag === '' ? [] : restrictionsMeant(table, flag, written),
      remedy: (option) => `write every flag as --${option.flag}=value`,
    }
  })
  if (first === undefined) return ignored
  const words = positional.map(maskSecrets).join(' ')
  const warning = `ignored: ${words}${typographyHint(words)} (values are written --flag=value)`
  return [...ignored, { what: words, warning, meant: [], remedy: () => '' }]
}

const CURLY_QUOTED = /^[\u2018-\u201f].*[\u2018-\u201f]$/s

function cautions(
  table: OptionTable,
  given: Readonly<Record<string, unknown>>,
  origins: Readonly<Record<string, string>>,
): string[] {
  return Object.entries(given).flatMap(([name, value]) => {
    const isQuoted = [value].flat().some((one) => typeof one === 'string' && CURLY_QUOTED.test(one))
    const caution = isQuoted
      ? 'is in curly quotes, which become part of the value; use straight ones'
      : table[name]!.caution(value)
    return caution === undefined ? [] : `${origins[name]} ${caution}`
  })
}

function defaultsOf(table: OptionTable): Record<string, unknown> {
  return Object.fromEntries(Object.entries(table).map(([name, option]) => [name, option.default]))
}

function deprecatedFlags(
  table: OptionTable,
  given: Readonly<Record<string, unknown>>,
): readonly string[] {
  return Object.entries(table).flatMap(([name, option]) =>
    option.deprecated !== undefined && Object.hasOwn(given, name)
      ? [`--${option.flag} is deprecated: ${option.deprecated}`]
      : [],
  )
}
