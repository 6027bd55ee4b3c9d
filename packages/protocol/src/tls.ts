// Makes TLS clients trust the same certificates as Go does. A separate entry point, `@tsq/protocol/tls`,
// because it reads files.

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import tls, { type ConnectionOptions, type SecureContext } from 'node:tls'

/** Debian and Alpine, Fedora, openSUSE, macOS and the BSDs. */
const SYSTEM_BUNDLES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
]
const SYSTEM_DIRECTORIES = ['/etc/ssl/certs', '/etc/pki/tls/certs']

const NO_OPTIONS: ConnectionOptions = {}

/** Parsing the trust store takes tens of milliseconds, so it is done once per options object. */
const contexts = new WeakMap<ConnectionOptions, { values: unknown[]; context: SecureContext }>()
let authorities: string[] | undefined

/**
 * Completes the options of an outgoing TLS connection. Any certificate in `ca` may end a chain, not only a root.
 * Without `ca`, the default authorities are trusted.
 *
 * @param options pass the same object for every connection.
 */
export function withTrust(options: ConnectionOptions = NO_OPTIONS): ConnectionOptions {
  if (options.secureContext !== undefined || options.rejectUnauthorized === false) return options
  const completed = { allowPartialTrustChain: true, ...options }
  if (options.ca) return completed
  // A program may rotate its certificate by assigning to the same object.
  const values: unknown[] = Object.values(options)
  let cached = contexts.get(options)
  if (cached === undefined || !isSameList(cached.values, values)) {
    cached = {
      values,
      context: tls.createSecureContext({ ...completed, ca: defaultAuthorities() }),
    }
    contexts.set(options, cached)
  }
  return { ...options, secureContext: cached.context }
}

function isSameList(left: readonly unknown[], right: readonly unknown[]): boolean {
  return left.length === right.length && left.every((value, index) => value === right[index])
}

/** Node's authorities and the system's, in PEM. Read once. */
export function defaultAuthorities(): string[] {
  if (authorities === undefined) {
    // Most appear several times, with different line lengths.
    const all = [...tls.getCACertificates('default'), ...systemAuthorities()]
    authorities = [...new Map(all.map((pem) => [pem.replace(/\s/g, ''), pem])).values()]
  }
  return authorities
}

/** The PEM blocks of all certificates in a text. */
export function certificatesIn(pem: string): string[] {
  return pem.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? []
}

function systemAuthorities(): string[] {
  const { SSL_CERT_FILE: file = '', SSL_CERT_DIR: list = '' } = process.env
  const bundle = file === '' ? SYSTEM_BUNDLES.find((name) => existsSync(name)) : file
  const directories = list === '' ? SYSTEM_DIRECTORIES : list.split(path.delimiter)
  const keychain = process.platform === 'linux' ? [] : tls.getCACertificates('system')
  return [...keychain, ...[bundle, ...directories.flatMap(filesIn)].flatMap(readBundle)]
}

// These are search paths: entries that are missing or unreadable are normal.
function filesIn(directory: string): string[] {
  try {
    return readdirSync(directory).map((name) => path.join(directory, name))
  } catch {
    return []
  }
}

function readBundle(file: string | undefined): string[] {
  try {
    return file === undefined ? [] : certificatesIn(readFileSync(file, 'latin1'))
  } catch {
    return []
  }
}
