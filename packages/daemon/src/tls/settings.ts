import {
  createSecureContext,
  DEFAULT_CIPHERS,
  type SecureContextOptions,
  type TlsOptions as NodeTlsOptions,
  type TLSSocket,
} from 'node:tls'

import { certificatesIn, defaultAuthorities } from '@tsq/protocol/tls'

import { StartupError } from '../process/startup-error.ts'
import { readCertificates, readPrivateKey } from './files.ts'
import { nodeVersion, type TlsOptions, type TlsRequired } from './options.ts'
import { clientTrustAnchor } from './trust-anchors.ts'

/** A daemon's TLS for incoming connections, over TCP and HTTPS. */
export interface TlsSettings {
  /** Options for Node's server. It asks for client certificates but doesn't judge them: see `clientProblem`. */
  readonly server: NodeTlsOptions
  /** Why a client is refused after its handshake; undefined where it is accepted. */
  clientProblem(socket: TLSSocket): string | undefined
}

/** Any policy for client certificates, even an unknown one, means that TLS is wanted. */
export function tlsRequiredBy(options: TlsOptions): TlsRequired {
  const { tlsRequired, tlsClientAuthPolicy } = options
  return tlsRequired === 'false' && tlsClientAuthPolicy !== '' ? 'true' : tlsRequired
}

/**
 * Reads the certificate. Undefined where there is none.
 *
 * @throws {StartupError} when it can't be read or doesn't work, or when TLS is required without one.
 */
export function loadTls(options: TlsOptions): TlsSettings | undefined {
  if (options.tlsCert === '' && options.tlsKey === '') {
    if (tlsRequiredBy(options) === 'false') return undefined
    throw new StartupError('cannot require TLS client connections without TLS key and cert')
  }
  const server = attempt('failed to build TLS config', () => serverOptions(options))
  const policy = options.tlsClientAuthPolicy
  return {
    server,
    clientProblem(socket) {
      if (policy !== 'require' && policy !== 'require-verify') return undefined
      // A certificate from a resumed session counts too.
      if (Object.keys(socket.getPeerCertificate()).length === 0) {
        return "tls: client didn't provide a certificate"
      }
      if (policy === 'require' || socket.authorized) return undefined
      return `tls: failed to verify client certificate: ${String(socket.authorizationError)}`
    },
  }
}

function serverOptions(options: TlsOptions): NodeTlsOptions {
  const { tlsCert, tlsKey, tlsClientAuthPolicy, tlsMinVersion } = options
  if (tlsCert === '') throw new Error('--tls-key is given without --tls-cert')
  if (tlsKey === '') throw new Error('--tls-cert is given without --tls-key')
  const isOld = tlsMinVersion === 'tls1.0' || tlsMinVersion === 'tls1.1'
  const server: NodeTlsOptions = {
    cert: readCertificates('tls-cert', tlsCert),
    key: readPrivateKey('tls-key', tlsKey),
    ca: clientAuthorities(options)?.map(clientTrustAnchor),
    minVersion: nodeVersion(tlsMinVersion),
    // Without this OpenSSL 3 accepts the old versions in name only.
    ...(isOld ? { ciphers: `${DEFAULT_CIPHERS}:@SECLEVEL=0` } : {}),
    requestCert: tlsClientAuthPolicy === 'require' || tlsClientAuthPolicy === 'require-verify',
    rejectUnauthorized: false,
  }
  checkKey(server, `--tls-key=${tlsKey}`, `--tls-cert=${tlsCert}`)
  return server
}

function clientAuthorities({
  tlsRootCaFile,
  tlsClientAuthPolicy,
}: TlsOptions): string[] | undefined {
  if (tlsRootCaFile !== '')
    return certificatesIn(readCertificates('tls-root-ca-file', tlsRootCaFile).toString())
  return tlsClientAuthPolicy === 'require-verify' ? defaultAuthorities() : undefined
}

/** A file named by a flag. There is none where the name is empty. */
interface NamedFile {
  readonly flag: string
  readonly file: string
}

/** The files for outgoing connections. */
interface ClientTlsFiles {
  /** Verifies the server; see `withTrust` for the default. */
  readonly rootCa: NamedFile
  /** Shown to the server. */
  readonly cert?: NamedFile
  readonly key?: NamedFile
}

/** @throws {StartupError} that names the flag and the file, when one can't be read or doesn't work. */
export function loadClientTls({ rootCa, cert, key }: ClientTlsFiles): SecureContextOptions {
  return attempt('failed to build client TLS config', () => {
    const client = {
      ...(isGiven(rootCa) ? { ca: readCertificates(rootCa.flag, rootCa.file) } : {}),
      ...(isGiven(cert) ? { cert: readCertificates(cert.flag, cert.file) } : {}),
      ...(isGiven(key) ? { key: readPrivateKey(key.flag, key.file) } : {}),
    }
    // A context loads Node's root certificates, which would slow the start of a daemon without TLS.
    if (Object.keys(client).length === 0) return client
    checkKey(client, `--${key?.flag}=${key?.file}`, `--${cert?.flag}=${cert?.file}`)
    return client
  })
}

function isGiven(named: NamedFile | undefined): named is NamedFile {
  return named !== undefined && named.file !== ''
}

/** Each file is valid by itself, so the only error left is that they don't belong together. */
function checkKey(context: SecureContextOptions, key: string, cert: string): void {
  try {
    createSecureContext(context)
  } catch (cause) {
    throw new Error(`${key} is not the key of ${cert}: ${(cause as Error).message}`, { cause })
  }
}

function attempt<T>(what: string, run: () => T): T {
  try {
    return run()
  } catch (cause) {
    throw new StartupError(`${what} - ${(cause as Error).message}`, { cause })
  }
}
