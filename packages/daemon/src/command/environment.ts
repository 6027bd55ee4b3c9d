import { type Environment, environmentName } from '../options/environment.ts'
import { UsageError } from './arguments.ts'
import type { Verb } from './command.ts'

/** Options in this group can be set for all commands at once, as `TSQ_CLI_<FLAG>`. */
export const CONNECTION = 'Connection'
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
  const env = { ...process.env }
  const options = Object.values(verb.options)
  // The address options are alternatives: a more specific one overrides all the others.
  const addresses = options
    .filter(({ group, flag }) => group === CONNECTION && flag.endsWith('-address'))
    .map(({ flag }) => flag)
  for (const { flag, group } of options) {
    const rivals = addresses.includes(flag) ? addresses : [flag]
    const own = environmentName(name, flag)
    const isShared =
      group === CONNECTION && !rivals.some((one) => process.env[environmentName(name, one)])
    const source = isShared ? environmentName('cli', flag) : own
    env[own] = rivals.some((one) => given.includes(one)) ? undefined : env[source]
    if (!env[own] || !verb.isDestructive) continue
    if (CONSENT_FLAGS.has(flag))
      throw new UsageError(`${source} is set, but --${flag} must be given as a flag`)
    warn(`using --${flag}=${env[own]} from ${source}`)
  }
  return env
}
