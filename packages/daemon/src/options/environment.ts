// Options from environment variables: `TSQ_NSQD_DATA_PATH` is nsqd's `--data-path`.

import { ConfigError, parseToml, reasonOf } from './config-file.ts'
import type { OptionSource } from './config-file.ts'
import { nearest } from './nearest.ts'
import type { Option } from './option.ts'
import type { OptionTable } from './table.ts'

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
 * @throws {ConfigError}
 */
export function readEnvironment(
  table: OptionTable,
  program: string,
  env: Environment,
  flagValues: OptionSource['values'],
): OptionSource {
  const prefix = environmentName(program, '')
  const variables = new Map(
    Object.entries(table).map(([name, option]) => [
      environmentName(program, option.flag),
      { name, option },
    ]),
  )
  const values: Record<string, unknown> = {}
  const warnings: string[] = []
  for (const [variable, text = ''] of Object.entries(env)) {
    if (!variable.startsWith(prefix) || text === '' || isServiceUrl(variable, text)) continue
    const known = variables.get(variable)
    if (known === undefined) {
      if (SERVICE_LINK.test(variable)) continue
      const flags = Object.values(table).map(({ flag }) => flag)
      const likely = nearest(variable.slice(prefix.length).replaceAll('_', '-'), flags)
      const hint = likely === undefined ? '' : `; did you mean ${environmentName(program, likely)}?`
      warnings.push(`unknown environment variable ${variable} is ignored${hint}`)
    } else if (!Object.hasOwn(flagValues, known.name)) {
      const { name, option } = known
      // A value taken from a file, such as a Kubernetes secret, often ends in a newline.
      values[name] = convert(option, variable, text.replace(/[\r\n]+$/, ''))
      if (option.deprecated !== undefined)
        warnings.push(`${variable} is deprecated: ${option.deprecated}`)
    }
  }
  return { values, warnings }
}

function convert(option: Option<unknown>, variable: string, text: string): unknown {
  let value: unknown
  try {
    value = parse(option, text)
  } catch (cause) {
    throw new ConfigError(`invalid environment variable ${variable}: ${reasonOf(cause)}`, { cause })
  }
  const problem = option.problem(value)
  if (problem !== undefined)
    throw new ConfigError(`invalid environment variable ${variable}: ${problem}`)
  return value
}

/** Distinguishes a TOML array from an IPv6 address. */
const ARRAY = /^\[\s*(?:["'\]]|[\d.,\s]+\]$)/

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
