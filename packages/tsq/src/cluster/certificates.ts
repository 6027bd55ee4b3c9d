// Keys from Node, and certificates from the openssl command.

import { execFileSync } from 'node:child_process'
import { createHash, generateKeyPairSync, randomBytes, X509Certificate } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { tmpdir } from 'node:os'
import path from 'node:path'

/** Every client has a copy of the authority's certificate, so it is made to outlast the cluster. */
const AUTHORITY_DAYS = 30 * 365
/** The most that Apple's systems accept. */
export const CERTIFICATE_DAYS = 825

export function newKey(): string {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  return privateKey.export({ type: 'pkcs8', format: 'pem' })
}

export function authorityCertificate(keyFile: string): string {
  const extensions = [
    'basicConstraints=critical,CA:true,pathlen:0',
    'keyUsage=critical,keyCertSign,cRLSign',
  ]
  // Unique, so that one trust store can hold the authorities of several clusters.
  const name = `tsq cluster ${randomBytes(4).toString('hex')}`
  return sign(name, keyFile, extensions, ['-signkey', keyFile, '-days', `${AUTHORITY_DAYS}`])
}

/** How NATS identifies a certificate's key in `pinned_certs`. A renewal does not change it. */
export function pinOf(pem: Buffer): string {
  const key = new X509Certificate(pem).publicKey.export({ type: 'spki', format: 'der' })
  return createHash('sha256').update(key).digest('hex')
}

export function isValidFor(pem: Buffer, hosts: readonly string[]): boolean {
  const certificate = new X509Certificate(pem)
  return hosts.every((host) =>
    isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host),
  )
}

/** @param hosts empty for the administrator, whose certificate cannot be used by a server. */
export function issueCertificate(
  authority: { readonly cert: string; readonly key: string },
  keyFile: string,
  hosts: readonly string[],
): string {
  const names = hosts.map((host) => `${isIP(host) === 0 ? 'DNS' : 'IP'}:${host}`)
  const extensions = [
    'basicConstraints=critical,CA:false',
    'keyUsage=critical,digitalSignature',
    'authorityKeyIdentifier=keyid',
    ...(hosts.length === 0
      ? ['extendedKeyUsage=clientAuth']
      : ['extendedKeyUsage=clientAuth,serverAuth', `subjectAltName=${names.join(',')}`]),
  ]
  const signer = ['-CA', authority.cert, '-CAkey', authority.key, '-days', `${CERTIFICATE_DAYS}`]
  return sign(hosts[0]?.slice(0, 64) ?? 'tsq admin', keyFile, extensions, signer)
}

function sign(
  name: string,
  keyFile: string,
  extensions: readonly string[],
  signer: readonly string[],
): string {
  const work = mkdtempSync(path.join(tmpdir(), 'tsq-certificate-'))
  try {
    // The system's configuration could add extensions, or be missing.
    const config = path.join(work, 'openssl.cnf')
    const lines = ['[req]', 'prompt=no', 'distinguished_name=name', '[name]', `CN=${name}`]
    writeFileSync(
      config,
      [...lines, '[v3]', 'subjectKeyIdentifier=hash', ...extensions, ''].join('\n'),
    )
    const request = openssl(['req', '-new', '-config', config, '-key', keyFile])
    const fields = [
      '-set_serial',
      `0x${randomBytes(16).toString('hex')}`,
      '-extfile',
      config,
      '-extensions',
      'v3',
    ]
    return openssl(['x509', '-req', '-sha256', ...fields, ...signer], request)
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

function openssl(args: readonly string[], input = ''): string {
  try {
    return execFileSync('openssl', args, {
      input,
      encoding: 'utf8',
      stdio: 'pipe',
      timeout: 60_000,
    })
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') throw cause
    throw new Error(
      'openssl is not in PATH; it is needed to create certificates. Install the package openssl on this computer',
      { cause },
    )
  }
}
