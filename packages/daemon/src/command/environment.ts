import { CONNECTION_FLAG } from '../connection/option.ts'
import { maskSecretsIn } from '../log/mask-secrets.ts'
import { type Environment, environmentName } from '../options/environment.ts'
import { UsageError } from './arguments.ts'
import type { CommandEntry, Verb } from './command.ts'
import { currentIo } from './io.ts'

/** Options in this group can be set for all commands at once, as `TSQ_CLI_<FLAG>`. */
export const CONNECTION = 'Connection'
const SELECTION = 'Selection'
const CONSENT_FLAGS = new Set(['force', 'yes'])

/**
 * The environment that a verb's options are read from. A destructive verb reports each variable that it uses, and takes
 * consent only from its command line.
 *
 * @param given the names of the flags on the command line.
 */
export function environmentOf(
  name: string,
  verb: Verb,
  given: readonly string[],
  warn: (text: string) => void,
): Environment {
  const env = { ...currentIo().env }
  const options = Object.values(verb.options)
  // The address options are alternatives: a more specific one overrides all the others.
  const addresses = options
    .filter(({ group, flag }) => group === CONNECTION && flag.endsWith('-address'))
    .map(({ flag }) => flag)
  for (const { flag, group } of options) {
    const rivals = addresses.includes(flag) ? addresses : [flag]
    const own = environmentName(name, flag)
    const isShared =
      group === CONNECTION && !rivals.some((one) => currentIo().env[environmentName(name, one)])
    const source = isShared ? environmentName('cli', flag) : own
    const stronger = addresses.includes(flag) ? [...rivals, CONNECTION_FLAG] : rivals
    env[own] = stronger.some((one) => given.includes(one)) ? undefined : env[source]
    if (!env[own] || !verb.isDestructive) continue
    if (CONSENT_FLAGS.has(flag))
      throw new UsageError(`${source} is set, but --${flag} must be given as a flag`)
    warn(`using --${flag}=${maskSecretsIn(env[own])} from ${source}`)
  }
  if (verb.isDestructive) refuseIgnoredVariables(name, verb, given, addresses, env)
  return env
}

/** Variables have the verb's own name, also if it is run by its alias. */
export function aliasVariableProblems({ name, alias }: CommandEntry): string[] {
  if (alias === undefined) return []
  const prefix = environmentName(name.replace(/\S+$/, alias), '')
  return Object.keys(currentIo().env)
    .filter((variable) => variable.startsWith(prefix))
    .map((one) => `${one} is not read; write ${one.replace(prefix, environmentName(name, ''))}`)
}

/** Ignoring a variable that was meant to restrict or direct a destructive verb would destroy more than was asked. */
function refuseIgnoredVariables(
  name: string,
  verb: Verb,
  given: readonly string[],
  addresses: readonly string[],
  env: Environment,
): void {
  const known = new Set(Object.values(verb.options).map(({ flag }) => environmentName(name, flag)))
  const unknown = Object.keys(env).find(
    (variable) => variable.startsWith(environmentName(name, '')) && !known.has(variable),
  )
  if (unknown !== undefined) throw new UsageError(`unknown environment variable ${unknown}`)
  const isSet = (flag: string): boolean =>
    given.includes(flag) || Boolean(env[environmentName(name, flag)])
  for (const { flag, group } of Object.values(verb.options)) {
    const isAddress = addresses.includes(flag) || flag === CONNECTION_FLAG
    if (isAddress && given.includes(CONNECTION_FLAG)) continue
    const matters = isAddress || group === SELECTION || flag === 'dry-run' || flag === 'keep-unread'
    if (!matters || (isAddress ? [flag, ...addresses] : [flag]).some(isSet)) continue
    const own = environmentName(name, flag)
    const shared = environmentName('cli', flag)
    const empty = [own, shared].find((variable) => currentIo().env[variable] === '')
    if (empty !== undefined) throw new UsageError(`${empty} is empty; give it a value or unset it`)
    if (currentIo().env[shared])
      throw new UsageError(`${shared} is not supported; use --${flag} or ${own}`)
  }
}
