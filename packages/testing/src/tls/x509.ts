// Writes X.509 certificates (RFC 5280) for tests. Node can only read them, and tests must not need openssl.

import { createHash, generateKeyPairSync, type KeyObject, sign, X509Certificate } from 'node:crypto'

export interface Identity {
  readonly name: string
  readonly certificate: X509Certificate
  readonly privateKey: KeyObject
}

const DAY_MS = 86_400_000

/** Encodes one DER value of less than 64 KiB. */
function der(tag: number, ...parts: Buffer[]): Buffer {
  const body = Buffer.concat(parts)
  const size = body.length
  const length = size < 0x80 ? [size] : size < 0x100 ? [0x81, size] : [0x82, size >> 8, size & 0xff]
  return Buffer.concat([Buffer.from([tag, ...length]), body])
}

const sequence = (...parts: Buffer[]): Buffer => der(0x30, ...parts)
const integer = (...bytes: number[]): Buffer => der(0x02, Buffer.from(bytes))
const bitString = (bytes: Buffer): Buffer => der(0x03, Buffer.from([0]), bytes)
const objectId = (hex: string): Buffer => der(0x06, Buffer.from(hex, 'hex'))
const extension = (id: string, value: Buffer): Buffer => sequence(objectId(id), der(0x04, value))

const VERSION_3 = der(0xa0, integer(2))
const ECDSA_WITH_SHA256 = sequence(objectId('2a8648ce3d040302'))
const TRUE = der(0x01, Buffer.from([0xff]))
const critical = (id: string, value: Buffer): Buffer =>
  sequence(objectId(id), TRUE, der(0x04, value))
/** basicConstraints: CA:TRUE, and keyUsage: keyCertSign, cRLSign */
const IS_AUTHORITY = Buffer.concat([
  critical('551d13', sequence(TRUE)),
  critical('551d0f', der(0x03, Buffer.from([1, 0x06]))),
])
/** subjectAltName: IP:127.0.0.1, DNS:localhost */
const IS_LOCALHOST = extension(
  '551d11',
  sequence(der(0x87, Buffer.from([127, 0, 0, 1])), der(0x82, Buffer.from('localhost'))),
)

function idOf(key: KeyObject): Buffer {
  return createHash('sha1')
    .update(key.export({ type: 'spki', format: 'der' }))
    .digest()
}

/** subjectKeyIdentifier and authorityKeyIdentifier, which Python requires by default. */
function keyIdentifiers(subject: KeyObject, issuer: KeyObject): Buffer {
  return Buffer.concat([
    extension('551d0e', der(0x04, idOf(subject))),
    extension('551d23', sequence(der(0x80, idOf(issuer)))),
  ])
}

function commonName(name: string): Buffer {
  return sequence(der(0x31, sequence(objectId('550403'), der(0x0c, Buffer.from(name)))))
}

function utcTime(ms: number): Buffer {
  const digits = new Date(ms).toISOString().replaceAll(/\D/g, '')
  return der(0x17, Buffer.from(`${digits.slice(2, 14)}Z`))
}

/** Issues a certificate for localhost, valid for two days. Without `issuer` it is a self-signed CA. */
export function issue(
  name: string,
  issuer?: Identity,
  isAuthority = issuer === undefined,
): Identity {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' })
  const keyInfo = publicKey.export({ type: 'spki', format: 'der' })
  const serialNumber = integer(1, ...createHash('sha256').update(keyInfo).digest().subarray(0, 8))
  const identifiers = keyIdentifiers(publicKey, issuer?.certificate.publicKey ?? publicKey)
  const content = sequence(
    VERSION_3,
    serialNumber,
    ECDSA_WITH_SHA256,
    commonName(issuer?.name ?? name),
    sequence(utcTime(Date.now() - DAY_MS), utcTime(Date.now() + 2 * DAY_MS)),
    commonName(name),
    keyInfo,
    der(0xa3, sequence(isAuthority ? IS_AUTHORITY : IS_LOCALHOST, identifiers)),
  )
  const signature = bitString(sign('sha256', content, issuer?.privateKey ?? privateKey))
  const certificate = new X509Certificate(sequence(content, ECDSA_WITH_SHA256, signature))
  return { name, certificate, privateKey }
}
