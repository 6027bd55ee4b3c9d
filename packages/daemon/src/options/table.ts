import assert from 'node:assert/strict'
import { suggestion, typographyHint } from '@tsq/protocol/values'
import { StartupError } from '../process/startup-error.ts'
import { showValue } from './option.ts'
import type { Option } from './option.ts'

/** The options of one program, by their name in code. */
export type OptionTable = Readonly<Record<string, Option<unknown>>>

/** The frozen values a table describes. */
export type OptionsOf<T extends OptionTable> = { readonly [K in keyof T]: T[K]['default'] }

/** What must hold across several options. Each problem is a whole sentence, such as `--a needs --b`. */
export type OptionRules<T extends OptionTable> = (values: OptionsOf<T>) => readonly string[]

/** Options that can't be used, every reason at once. */
export class OptionsError extends StartupError {
  override readonly name = 'OptionsError'
  override readonly code = 'ERR_OPTIONS'
  readonly problems: readonly string[]

  constructor(problems: readonly string[]) {
    super(problems.join('; '))
    this.problems = problems
  }
}

/** Flags every program has without listing them. */
const BUILT_IN_FLAGS = ['config', 'version', 'help', 'h'] as const

const FLAG_NAME = /^[a-z0-9]+(?:-[a-z0-9]+)*$/

/** Checks a table once and returns it frozen, with its types. */
export function defineOptions<const T extends OptionTable>(table: T): T {
  const flags = new Set<string>(BUILT_IN_FLAGS)
  const keys = new Set<string>()
  for (const [name, option] of Object.entries(table)) {
    assert.match(option.flag, FLAG_NAME, `option ${name} has a bad flag`)
    assert.ok(!flags.has(option.flag), `flag ${option.flag} exists twice`)
    assert.ok(!keys.has(option.key), `configuration key ${option.key} exists twice`)
    flags.add(option.flag)
    keys.add(option.key)
  }
  return Object.freeze(table)
}

/** The options by configuration key and by flag, both written with underscores. */
export function spellingsOf(
  table: OptionTable,
): ReadonlyMap<string, { readonly name: string; readonly option: Option<unknown> }> {
  const rows = Object.entries(table).map(([name, option]) => ({ name, option }))
  return new Map([
    ...rows.map((row) => [row.option.flag.replaceAll('-', '_'), row] as const),
    ...rows.map((row) => [row.option.key, row] as const),
  ])
}

/** The value of every option: the given one, or else its default. The given values need not be valid. */
export function completeValues(
  table: OptionTable,
  given: Readonly<Partial<Record<string, unknown>>>,
): Record<string, unknown> {
  const options = Object.entries(table)
  const plain = Object.fromEntries(
    options.map(([name, option]) => [name, given[name] ?? option.default]),
  )
  return Object.fromEntries(
    options.map(([name, option]) => [
      name,
      given[name] ?? option.defaultFrom?.(plain) ?? option.default,
    ]),
  )
}

/**
 * Completes options given in code with the defaults, for programs that embed a daemon.
 *
 * @throws {OptionsError} naming every unknown name and every value that is not allowed.
 */
export function withDefaults<T extends OptionTable>(
  table: T,
  partial: Partial<OptionsOf<T>> = {},
  rules?: OptionRules<T>,
): OptionsOf<T> {
  const problems = Object.keys(partial)
    .filter((name) => !Object.hasOwn(table, name))
    .map((name) => `unknown option ${name}${suggestion(name, Object.keys(table))}`)
  const values = completeValues(table, partial)
  for (const [name, option] of Object.entries(table)) {
    const problem = option.problem(values[name])
    // A list of users may hold passwords.
    const shown = option.restricts ? '' : `, not ${showValue(values[name])}`
    if (problem !== undefined) problems.push(`${name} ${problem}${shown}`)
  }
  if (problems.length === 0) problems.push(...(rules?.(valuesOf(values)) ?? []))
  if (problems.length > 0) throw new OptionsError(problems)
  return freezeValues(values)
}

/**
 * What is wrong with values that came from flags and file, each as `--flag must be …`.
 *
 * @param origins what to call the options that were not given as flags.
 */
export function checkValues<T extends OptionTable>(
  table: T,
  values: Readonly<Record<string, unknown>>,
  origins: Readonly<Record<string, string | undefined>>,
  rules?: OptionRules<T>,
): readonly string[] {
  const problems: string[] = []
  for (const [id, option] of Object.entries(table)) {
    const problem = option.problem(values[id])
    if (problem === undefined) continue
    const hint = typographyHint(showValue(values[id]))
    problems.push(`${origins[id] ?? `--${option.flag}`} ${problem}${hint}`)
  }
  // Rules may rely on each value being valid by itself.
  return problems.length > 0 ? problems : (rules?.(valuesOf(values)) ?? [])
}

/** Freezes values, lists included, once each is known to be of its option's type. */
export function freezeValues<T extends OptionTable>(values: Record<string, unknown>): OptionsOf<T> {
  for (const [name, value] of Object.entries(values)) {
    if (Array.isArray(value)) values[name] = Object.freeze([...(value as readonly unknown[])])
  }
  return valuesOf(Object.freeze(values))
}

// Each option's check has proved the type; the compiler can't follow a loop over a table.
function valuesOf<T extends OptionTable>(values: Readonly<Record<string, unknown>>): OptionsOf<T> {
  return values as OptionsOf<T>
}
