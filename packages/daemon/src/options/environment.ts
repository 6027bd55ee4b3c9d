// Options from environment variables: `TSQ_NSQD_DATA_PATH` is nsqd's `--data-path`.

import { nearest, typographyHint } from '@tsq/protocol/values'
import { editDistance } from '@tsq/protocol/values'

import { checkAlias, ConfigError, emptySource, reasonOf } from './config-file.ts'
import type { OptionSource } from './config-file.ts'
import { CONFIG, type Ignored, resembles, restrictionsMeant } from './near-miss.ts'
import type { Option } from './option.ts'
import { type OptionTable, spellingsOf } from './table.ts'
import { parseToml } from './toml.ts'

export type Environment = Readonly<Record<string, string | undefined>>

/** The variable for a flag: `TSQ_NSQD_DATA_PATH` for `nsqd`, `TSQ_DEAD_LIST_LIMIT` for `tsq dead list`. */
export function environmentName(program: string, flag: string): string {
  return `TSQ_${program.replace(/^tsq[ -]/, '')}_${flag}`.replace(/\W/g, '_').toUpperCase()
}

/** Kubernetes injects these for every service in the namespace, such as one named `tsq-nsqd`. */
const SERVICE_LINK = /_SERVICE_(?:HOST|PORT(?:_\w+)?)$|_PORT_\d+_(?:TCP|UDP|SCTP)(?:_\w+)?$/

/** It also injects `<SERVICE>_PORT=tcp://ip:port`, which only the value distinguishes from a port option. */
function isServiceUrl(variable: string, text: string): boolean {
  return variable.endsWith('_PORT') && /^(?:tcp|udp|sctp):\/\//.test(text)
}

/**
 * Reads a program's variables. Empty ones count as unset, because templates expand missing values to
 * nothing.
 *
 * @param flagValues the options given as flags, whose variables are not read.
 * @param hasConfig whether the program has a configuration file, whose keys also name variables.
 * @throws {ConfigError}
 */
export function readEnvironment(
  table: OptionTable,
  program: string,
  env: Environment,
  flagValues: Readonly<Record<string, unknown>>,
  hasConfig: boolean,
): OptionSource {
  const variables = new Map(
    [...spellingsOf(table)]
      .map(([spelling, row]) => {
        const isAlias = spelling !== row.option.flag.replaceAll('-', '_')
        return [environmentName(program, spelling), { ...row, isAlias }] as const
      })
      .filter(([, { isAlias }]) => hasConfig || !isAlias),
  )
  const source = emptySource()
  // The flag's spelling takes precedence.
  const rank = (variable: string): number => Number(variables.get(variable)?.isAlias ?? 0)
  for (const variable of Object.keys(env).toSorted((a, b) => rank(a) - rank(b))) {
    // A value taken from a file, such as a Kubernetes secret, often ends in a newline.
    const text = env[variable]?.replace(/(?<=.)[\r\n]+$/s, '')
    if (text === undefined || isServiceUrl(variable, text)) continue
    const known = variables.get(variable)
    if (known === undefined) {
      if (text === '' || SERVICE_LINK.test(variable)) continue
      source.ignored.push(...unknownVariable(table, program, variable, text, hasConfig))
      continue
    }
    const { name, option, isAlias } = known
    if (Object.hasOwn(flagValues, name)) continue
    if (text === '') {
      if (option.restricts === true) source.warnings.push(`${variable} is empty and has no effect`)
      continue
    }
    const value = convert(option, variable, text)
    if (isAlias) checkAlias(source, name, option, variable, value)
    source.values[name] = value
    source.origins[name] = variable
    if (option.deprecated !== undefined)
      source.warnings.push(`${variable} is deprecated: ${option.deprecated}`)
  }
  return source
}

/** Empty if the variable is not meant for this program. */
function unknownVariable(
  table: OptionTable,
  program: string,
  variable: string,
  text: string,
  hasConfig: boolean,
): Ignored[] {
  const prefix = environmentName(program, '')
  const typed = variable.startsWith(prefix)
    ? variable.slice(prefix.length)
    : hasConfig && afterMistypedPrefix(prefix, variable.toUpperCase())
  if (typed === false) return hasConfig ? withoutPrefix(table, program, variable) : []
  const flags = Object.values(table).map(({ flag }) => flag)
  const likely = nearest(typed.replaceAll('_', '-'), flags)
  const hint = likely === undefined ? '' : `; did you mean ${environmentName(program, likely)}?`
  const what = `unknown environment variable ${variable}`
  return [
    {
      what,
      warning: `${what} is ignored${hint}`,
      meant:
        hasConfig && resembles(typed, 'config') ? [CONFIG] : restrictionsMeant(table, typed, text),
      remedy: ({ flag }) => `write ${environmentName(program, flag)}`,
    },
  ]
}

/** The rest of a name such as `TSQ_NSQADMN_USER` or `tsq_nsqd_http_auth`; false for other programs' variables. */
function afterMistypedPrefix(prefix: string, variable: string): string | false {
  const typed = /^[A-Z]+_+[A-Z]+_+/.exec(variable)?.[0] ?? ''
  const isClose = typed.startsWith('TSQ') && editDistance(typed, prefix) <= 1
  const isSwap = typed.split('').toSorted().join('') === prefix.split('').toSorted().join('')
  return (isClose || isSwap) && variable.slice(typed.length)
}

/** `NSQADMIN_READ_ONLY` and `TSQ_READ_ONLY` may belong to a start script, so they only cause a warning. */
function withoutPrefix(table: OptionTable, program: string, variable: string): Ignored[] {
  return Object.values(table).flatMap(({ flag, restricts }) => {
    const right = environmentName(program, flag)
    const wrong = [right.replace('TSQ_', ''), right.replace(/_[A-Z]+/, '')]
    if (restricts !== true || !wrong.includes(variable)) return []
    const what = `environment variable ${variable}`
    return [
      { what, warning: `${what} is not read; did you mean ${right}?`, meant: [], remedy: () => '' },
    ]
  })
}

function convert(option: Option<unknown>, variable: string, text: string): unknown {
  const invalid = `invalid environment variable ${variable}: `
  let value: unknown
  try {
    value = parse(option, text)
  } catch (cause) {
    throw new ConfigError(
      `${invalid}${reasonOf(cause)}${cause instanceof SyntaxError ? '' : typographyHint(text)}`,
      { cause },
    )
  }
  const problem = option.problem(value)
  if (problem !== undefined) throw new ConfigError(`${invalid}${problem}${typographyHint(text)}`)
  return value
}

/** Distinguishes a TOML array from an IPv6 address. */
const ARRAY = /^\[\s*(?:["'\u2018-\u201f\]]|[\d.,\s]+\]$)/

function parse(option: Option<unknown>, text: string): unknown {
  if (option.isFileOnly || (option.isList && ARRAY.test(text))) {
    const { value: items } = parseToml(`value = ${text}`)
    if (option.kind !== 'custom' || !Array.isArray(items)) return option.fromConfig(items)
    // Such as `--consumer-opt`: each item is one use of the flag.
    return items.reduce(
      (all: unknown, item: unknown) => option.append(all, option.fromConfig(item)),
      option.default,
    )
  }
  const value = text === '""' ? '' : text
  return option.isList ? option.fromConfig(value) : option.parse(value)
}
