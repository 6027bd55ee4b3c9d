import { ConfigError, readConfigFile } from './config-file.ts'
import type { ReadFile } from './config-file.ts'
import { type Environment, environmentName, readEnvironment } from './environment.ts'
import { FlagError, HELP_ASKED, parseFlags } from './flags.ts'
import type { BuiltInFlags } from './flags.ts'
import { helpText } from './help.ts'
import { checkValues, freezeValues } from './table.ts'
import type { OptionRules, OptionsOf, OptionTable } from './table.ts'

interface ResolveInput<T extends OptionTable> {
  readonly program: string
  /** The words after the program's name. */
  readonly argv: readonly string[]
  /** What must hold across several options. */
  readonly rules?: OptionRules<T>
  /** Whether `--config` and `--version` exist; both do unless told otherwise. */
  readonly builtIn?: Partial<BuiltInFlags>
  readonly readFile?: ReadFile
  /** `process.env` by default. */
  readonly env?: Environment
}

/** The result of reading a command line. */
export type Resolution<T extends OptionTable> =
  | {
      readonly kind: 'options'
      readonly values: OptionsOf<T>
      /** A sentence for each thing that was ignored or is deprecated. */
      readonly warnings: readonly string[]
      /** The arguments after the flags. */
      readonly positional: readonly string[]
    }
  /** The text belongs on standard error, as Go's flag package puts it. */
  | { readonly kind: 'help'; readonly text: string; readonly exitCode: 0 }
  /** The values are unchecked: few programs look at them before they print their version. */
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

/** Returns checked, frozen options. Precedence: flag, environment, configuration file, default. */
export function resolveOptions<T extends OptionTable>(
  table: T,
  input: ResolveInput<T>,
): Resolution<T> {
  const builtIn = { config: true, version: true, ...input.builtIn }
  const usage = (): string => helpText(table, input.program, builtIn)
  try {
    const flags = parseFlags(table, input.argv, builtIn)
    if (flags === HELP_ASKED) return { kind: 'help', text: usage(), exitCode: 0 }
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
    )
    const configFile = flags.configFile === '' && builtIn.config ? configVariable : flags.configFile
    const file =
      configFile === ''
        ? { values: {}, warnings: [] }
        : readConfigFile(table, configFile, input.readFile)
    const values = { ...defaultsOf(table), ...file.values, ...variables.values, ...flags.values }
    const problems = checkValues(table, values, input.rules)
    if (problems.length > 0) {
      return {
        kind: 'error',
        reason: 'value',
        message: problems.join('; '),
        usage: '',
        exitCode: 1,
      }
    }
    return {
      kind: 'options',
      values: freezeValues<T>(values),
      warnings: [...file.warnings, ...variables.warnings, ...deprecatedFlags(table, flags.values)],
      positional: flags.positional,
    }
  } catch (error) {
    if (error instanceof FlagError) {
      const { message, exitCode } = error
      return {
        kind: 'error',
        reason: 'flag',
        message,
        usage: exitCode === 2 ? usage() : '',
        exitCode,
      }
    }
    if (error instanceof ConfigError) {
      return { kind: 'error', reason: 'config', message: error.message, usage: '', exitCode: 1 }
    }
    throw error
  }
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
