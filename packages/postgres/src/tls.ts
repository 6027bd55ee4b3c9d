// libpq's TLS parameters, as options of node:tls.

import { existsSync, readdirSync } from 'node:fs'
import path from 'node:path'
import type { ConnectionOptions, SecureVersion } from 'node:tls'

import { readNamedTextFile } from '@tsq/daemon'
import { withTrust } from '@tsq/protocol/tls'

import type { Parameters } from './parameters.ts'

export interface TlsPlan {
  /** Whether each attempt to connect to a host uses TLS, in order. */
  readonly attempts: readonly boolean[]
  /** Reads the files again for each connection, so that certificates can be rotated. */
  readonly options: () => ConnectionOptions
  readonly warnings: readonly string[]
}

const MODES = ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full']
/** The values of pg's parameter `ssl`. Any other verifies. */
const SSL_MODES = new Map([
  ['0', 'disable'],
  ['false', 'disable'],
  ['no-verify', 'no-verify'],
])
/** The parameters that name files, and the file in `~/.postgresql` that libpq reads by default. */
const FILES = {
  sslrootcert: 'root.crt',
  sslcrl: 'root.crl',
  sslcrldir: undefined,
  sslcert: 'postgresql.crt',
  sslkey: 'postgresql.key',
}
/** The name that `openssl rehash` gives a revocation list. */
const REHASHED_LIST = /^[\da-f]{8}\.r\d+$/

/** @throws {Error} if the parameters contradict each other, or ask for protection that cannot be given. */
export function planTls(parameters: Parameters, home: string | undefined): TlsPlan {
  const { values } = parameters
  const warnings: string[] = []
  const asked = askedMode(parameters)
  const isKnown = asked === undefined || asked === 'no-verify' || MODES.includes(asked)
  if (!isKnown) warnings.push(`sslmode is not one of ${MODES.join(', ')}`)
  let mode = isKnown ? (asked ?? 'prefer') : 'verify-full'
  const needsTls =
    values.get('channel_binding') === 'require' || values.get('sslnegotiation') === 'direct'
  if (values.get('gssencmode') === 'require') {
    if (mode !== 'verify-full')
      throw new Error('gssencmode=require is not supported; use sslmode=verify-full')
    warnings.push(
      'gssencmode=require has no effect; sslmode=verify-full encrypts and verifies instead',
    )
  }
  if (mode === 'disable') {
    if (needsTls)
      throw new Error(
        'channel_binding=require and sslnegotiation=direct need TLS, which is disabled',
      )
    return { attempts: [false], options: () => ({}), warnings }
  }

  const files = filesOf(parameters, mode, home, warnings)
  const hasRoot = files.has('sslrootcert')
  // Any public authority would do for verify-ca, so the host name must match too.
  if (values.get('sslrootcert') === 'system' || (mode === 'verify-ca' && !hasRoot))
    mode = 'verify-full'
  const verifies = mode === 'verify-full' || (hasRoot && mode !== 'no-verify')
  for (const name of ['sslcrl', 'sslcrldir']) {
    if (verifies || !files.delete(name)) continue
    const need = 'needs sslrootcert or sslmode=verify-full'
    // A variable may be meant for other servers, and psql ignores it here too.
    if (!parameters.inherited.has(name)) throw new Error(`${name} ${need}`)
    warnings.push(`PG${name.toUpperCase()} has no effect; it ${need}`)
  }
  if (!verifies && !needsTls && (asked === 'require' || asked === 'prefer')) {
    warnings.push(
      `sslmode=${asked} does not verify the server's certificate, as in psql; use sslmode=verify-full for that`,
    )
  }
  if (asked === 'allow' && mode === 'allow' && !needsTls) {
    warnings.push(
      'sslmode=allow encrypts only if the server demands it, as in psql; use sslmode=verify-full to encrypt and verify',
    )
  }

  const read = (name: string): string | undefined =>
    files.has(name) ? readNamedTextFile(files.get(name)!) : undefined
  const options = (): ConnectionOptions => {
    const given = Object.entries({
      ca: read('sslrootcert'),
      crl: revocationLists(files),
      cert: read('sslcert'),
      key: read('sslkey'),
      passphrase: values.get('sslpassword'),
      minVersion: versionOf(values.get('ssl_min_protocol_version')),
      maxVersion: versionOf(values.get('ssl_max_protocol_version')),
      rejectUnauthorized: verifies ? undefined : false,
      checkServerIdentity: mode === 'verify-full' ? undefined : () => undefined,
    }).filter(([, value]) => value !== undefined)
    // Without options of its own, a connection shares the default context.
    return withTrust(given.length === 0 ? undefined : Object.fromEntries(given))
  }
  const isOptional = !needsTls && (mode === 'allow' || mode === 'prefer')
  return {
    attempts: isOptional ? [mode === 'prefer', mode === 'allow'] : [true],
    options,
    warnings,
  }
}

/** What the URL says comes before the environment. */
function askedMode({ values, inherited }: Parameters): string | undefined {
  const inUrl = (name: string): boolean => values.has(name) && !inherited.has(name)
  const hasFiles = ['sslrootcert', 'sslcert', 'sslkey'].some(inUrl)
  const isRequired = values.get('requiressl') === '1'
  if (inUrl('sslmode')) return values.get('sslmode')
  if (inUrl('ssl')) return (!hasFiles && SSL_MODES.get(values.get('ssl')!)) || 'verify-full'
  if (
    inUrl('requiressl') &&
    isRequired &&
    !hasFiles &&
    !values.get('sslmode')?.startsWith('verify')
  )
    return 'require'
  if (values.has('sslmode')) return values.get('sslmode')
  if (hasFiles || values.get('sslnegotiation') === 'direct') return 'verify-full'
  if (isRequired) return 'require'
  return undefined
}

function filesOf(
  { values, inherited }: Parameters,
  mode: string,
  home: string | undefined,
  warnings: string[],
): Map<string, string> {
  const files = new Map<string, string>()
  for (const [name, standard] of Object.entries(FILES)) {
    const file = values.get(name)
    const isOwn = name === 'sslcert' || name === 'sslkey'
    if (file === 'system' || (isOwn && values.get('sslcertmode') === 'disable')) continue
    if (file === undefined) {
      if (
        home !== undefined &&
        standard !== undefined &&
        existsSync(path.join(home, '.postgresql', standard))
      )
        warnings.push(`~/.postgresql/${standard} is not read unless ${name} names it`)
    } else if (inherited.has(name) && !existsSync(file) && (isOwn || !mode.startsWith('verify'))) {
      warnings.push(`PG${name.toUpperCase()} has no effect, because ${file} does not exist`)
    } else files.set(name, file)
  }
  return files
}

/** One list per element, because Node reads only the first of each. */
function revocationLists(files: ReadonlyMap<string, string>): string[] | undefined {
  const [file, folder] = [files.get('sslcrl'), files.get('sslcrldir')]
  const paths = file === undefined ? [] : [file]
  if (folder !== undefined) {
    const names = readdirSync(folder).filter((name) => REHASHED_LIST.test(name))
    paths.push(...names.map((name) => path.join(folder, name)))
    if (paths.length === 0)
      throw new Error(`sslcrldir has no revocation list; run "openssl rehash ${folder}"`)
  }
  if (paths.length === 0) return undefined
  return paths.flatMap((one) => {
    const text = readNamedTextFile(one)
    return text.match(/-----BEGIN[^]*?-----END X509 CRL-----/g) ?? [text]
  })
}

function versionOf(text: string | undefined): SecureVersion | undefined {
  return text?.replace(/^tlsv/i, 'TLSv') as SecureVersion | undefined
}
