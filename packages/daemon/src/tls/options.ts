// TLS options for a daemon's incoming connections.

import { parseBoolean } from '@tsq/protocol'

import { custom, text } from '../options/kinds.ts'
import { OptionValueError } from '../options/option.ts'
import type { OptionsOf } from '../options/table.ts'

const TLS = 'TLS'

/** Where TLS is required: nowhere, on TCP, or on both TCP and HTTP. */
export type TlsRequired = 'false' | 'tcp-https' | 'true'

const VERSIONS = {
  'tls1.0': 'TLSv1',
  'tls1.1': 'TLSv1.1',
  'tls1.2': 'TLSv1.2',
  'tls1.3': 'TLSv1.3',
} as const

/** NSQ's name of a version of TLS. */
type TlsVersion = keyof typeof VERSIONS

/** Node's name of a version of TLS. */
export function nodeVersion(version: TlsVersion): (typeof VERSIONS)[TlsVersion] {
  return VERSIONS[version]
}

function isVersion(value: unknown): value is TlsVersion {
  return typeof value === 'string' && Object.hasOwn(VERSIONS, value)
}

function readVersion(word: string): TlsVersion {
  if (word === '') return 'tls1.0'
  const version = word.toLowerCase()
  if (isVersion(version)) return version
  throw new OptionValueError(`must be ${Object.keys(VERSIONS).join(', ')}`)
}

function isRequired(value: unknown): value is TlsRequired {
  return value === 'false' || value === 'tcp-https' || value === 'true'
}

function readRequired(word: string): TlsRequired {
  if (word.toLowerCase() === 'tcp-https') return 'tcp-https'
  const isYes = parseBoolean(word)
  if (isYes === undefined) throw new OptionValueError('must be true, false or tcp-https')
  return isYes ? 'true' : 'false'
}

function isPolicy(word: string): boolean {
  return word === '' || word === 'require' || word === 'require-verify'
}

/** Rows for the table of a daemon, named as nsqd names them. */
export const tlsOptions = {
  tlsCert: text({
    flag: 'tls-cert',
    restricts: true,
    default: '',
    group: TLS,
    doc: 'PEM file of the server certificate, followed by any intermediates',
  }),
  tlsKey: text({
    flag: 'tls-key',
    restricts: true,
    default: '',
    group: TLS,
    doc: 'PEM file of the private key for --tls-cert',
  }),
  tlsRootCaFile: text({
    flag: 'tls-root-ca-file',
    restricts: true,
    default: '',
    group: TLS,
    doc: 'PEM file of CA certificates for verifying clients; empty for the system trust store',
  }),
  tlsClientAuthPolicy: text({
    flag: 'tls-client-auth-policy',
    restricts: true,
    default: '',
    group: TLS,
    doc: "client certificate policy: 'require' or 'require-verify'. Implies --tls-required",
    // NSQ takes any other word to mean that no certificate is needed.
    check: (policy) =>
      !isPolicy(policy) && /requ?i|reqi|ver[iy]f|mutual|^(?:true|yes|on)$/i.test(policy)
        ? `must be require or require-verify, not ${JSON.stringify(policy)}`
        : undefined,
    caution: (policy) =>
      isPolicy(policy)
        ? undefined
        : 'is neither require nor require-verify, so clients need TLS but no certificate',
  }),
  tlsRequired: custom<TlsRequired>({
    flag: 'tls-required',
    restricts: true,
    default: 'false',
    isBooleanFlag: true,
    group: TLS,
    doc: "refuse clients without TLS; 'tcp-https' still allows plain HTTP",
    parse: readRequired,
    format: (value) => value,
    accepts: isRequired,
  }),
  tlsMinVersion: custom<TlsVersion>({
    flag: 'tls-min-version',
    restricts: true,
    default: 'tls1.0',
    typeName: Object.keys(VERSIONS).join('|'),
    group: TLS,
    doc: 'minimum TLS version; 1.0 and 1.1 are insecure',
    parse: readVersion,
    format: (value) => value,
    accepts: isVersion,
  }),
}

export type TlsOptions = OptionsOf<typeof tlsOptions>
