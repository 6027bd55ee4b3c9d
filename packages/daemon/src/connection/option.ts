// `--connection-file`: fills a command's address and login options from a connection file.

import { existsSync } from 'node:fs'

import { readNsqdSecret } from '../files/nsqd-secret.ts'
import { splitAddresses } from '../options/addresses.ts'
import { ConfigError, reasonOf } from '../options/config-file.ts'
import { type Environment, environmentName } from '../options/environment.ts'
import { text } from '../options/kinds.ts'
import type { Option } from '../options/option.ts'
import type { OptionTable } from '../options/table.ts'
import { type Connection, listsAddress, readConnectionFile } from './file.ts'

export const CONNECTION_FLAG = 'connection-file'
/** Written by the install script of `tsq cluster init`. */
const SYSTEM_FILE = '/etc/tsq/connection.toml'

/** The values that a connection gives each login flag. */
const LOGINS = {
  'nsqd-secret-file': ({ secretFile }) => [secretFile],
  'nsqd-tls-root-ca-file': ({ caFile }) => [caFile],
  'http-client-tls-root-ca-file': ({ caFile }) => [caFile],
  'replicate-tls-root-ca-file': ({ caFile }) => [caFile],
  'replicate-tls-cert': ({ natsCertFile }) => [natsCertFile],
  'replicate-tls-key': ({ natsKeyFile }) => [natsKeyFile],
  'cluster-name': ({ clusterName }) => [clusterName],
  'consumer-opt': clientOptionsOf,
  'producer-opt': clientOptionsOf,
} satisfies Record<string, (connection: Connection) => readonly string[]>

/** The flags with which a command reaches one set of servers. Those that its table lacks are skipped. */
export interface ConnectionUse {
  /** Alternatives. */
  readonly addresses: readonly string[]
  /** The value of the first, if none is given. Without it, the user must name the servers. */
  readonly byDefault?: (connection: Connection) => readonly string[]
  readonly logins: readonly (keyof typeof LOGINS)[]
}

interface ConnectionSpec {
  readonly group?: string
  readonly uses: readonly ConnectionUse[]
  /** For a server that passes its access on to others: it reads no file that is not given to it. */
  readonly isOptIn?: boolean
}

/** Once resolved, its value is the file that supplied the addresses of the first use, or else empty. */
export function connectionOption(spec: ConnectionSpec): Option<string> {
  const fallback = `; by default ${environmentName('cli', CONNECTION_FLAG)}, or ${SYSTEM_FILE} if it exists`
  const option = text({
    flag: CONNECTION_FLAG,
    default: '',
    ...(spec.group !== undefined && { group: spec.group }),
    doc: `file with the addresses and credentials of a cluster${spec.isOptIn ? '' : fallback}`,
  })
  return Object.assign(option, { connection: spec })
}

type Values = Record<string, unknown>

/**
 * Completes `given`, the values from all sources. A file that is named by a flag overrides all but other flags.
 *
 * @throws {ConfigError}
 */
export function applyConnection(
  table: OptionTable,
  given: Values,
  flags: Readonly<Values>,
  env: Environment,
): void {
  const namesOf = (wanted: readonly string[]): string[] =>
    wanted.flatMap((flag) => Object.keys(table).filter((name) => table[name]!.flag === flag))
  const [own] = namesOf([CONNECTION_FLAG])
  if (own === undefined) return
  const spec = (table[own] as Option<unknown> & { connection: ConnectionSpec }).connection
  const isFlag = own in flags
  if (flags[own] === '') throw new ConfigError(`--${CONNECTION_FLAG} needs a value`)
  const file = (given[own] as string | undefined) || (spec.isOptIn ? '' : defaultFile(env))
  if (file === '') return
  const connection = readNamingOption(file)
  given[own] = ''

  let isElsewhere = false
  for (const [i, { addresses, byDefault, logins }] of spec.uses.entries()) {
    const names = namesOf(addresses)
    if (isFlag && byDefault !== undefined) {
      const single = namesOf(logins).filter((name) => !table[name]!.isList)
      for (const name of [...names, ...single]) if (!(name in flags)) delete given[name]
    }
    const named = names.flatMap((name) => (given[name] ?? []) as string[]).flatMap(splitAddresses)
    if (named.length === 0) {
      const found = isElsewhere ? [] : (byDefault?.(connection) ?? [])
      if (found.length === 0) continue
      given[names[0]!] = table[names[0]!]!.parse(found.join(','))
      if (i === 0) given[own] = file
    } else if (!(isFlag && i === 0) && !named.every((one) => listsAddress(connection, one))) {
      // The servers of another cluster must not get this one's secret.
      isElsewhere = true
      continue
    }
    // A client option would override the secret file.
    const hasSecretFlag =
      logins.includes('nsqd-secret-file') && namesOf(['nsqd-secret-file']).length > 0
    for (const flag of logins) {
      const [name] = namesOf([flag])
      if (name === undefined) continue
      const isClientOption = table[name]!.isList
      const source =
        hasSecretFlag && isClientOption ? { ...connection, secretFile: '' } : connection
      try {
        fill(given, name, table[name]!, LOGINS[flag](source))
      } catch (cause) {
        throw new ConfigError(`${file}: cannot use it for --${flag}: ${reasonOf(cause)}`, { cause })
      }
    }
  }
}

/** The file may come from the environment or from its default path, so an error says what it is for. */
function readNamingOption(file: string): Connection {
  try {
    return readConnectionFile(file)
  } catch (cause) {
    if (!(cause instanceof ConfigError)) throw cause
    throw new ConfigError(`--${CONNECTION_FLAG}: ${cause.message}`, { cause })
  }
}

function defaultFile(env: Environment): string {
  return (
    env[environmentName('cli', CONNECTION_FLAG)] || (existsSync(SYSTEM_FILE) ? SYSTEM_FILE : '')
  )
}

/** As if `words` came first on the command line. */
function fill(
  given: Values,
  name: string,
  option: Option<unknown>,
  words: readonly string[],
): void {
  if (name in given && !option.isList) return
  const values = words.filter((word) => word !== '').map((word) => option.parse(word))
  if (values.length === 0) return
  const problem = option.problem(values[0])
  if (problem !== undefined) throw new Error(`the file that it names ${problem}`)
  if (name in given) values.push(given[name])
  given[name] = values.reduce((earlier, later) => option.append(earlier, later))
}

function clientOptionsOf({ caFile, secretFile }: Connection): string[] {
  const tls = ['tls_v1,true', `tls_root_ca_file,${caFile}`, `lookupd_tls_root_ca_file,${caFile}`]
  const login = [`auth_secret,${readNsqdSecret(secretFile)}`, 'skip_lookupd_authorization,false']
  return [...(caFile === '' ? [] : tls), ...(secretFile === '' ? [] : login)]
}
