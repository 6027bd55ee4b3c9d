// Node's TLS server ignores `allowPartialTrustChain`, so a client's chain must end at a root. OpenSSL also ends a
// chain at a certificate that is marked as trusted, as by `openssl x509 -addtrust clientAuth`.

import { X509Certificate } from 'node:crypto'

const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2'
/** OpenSSL's X509_CERT_AUX in DER: SEQUENCE { trust SEQUENCE { clientAuth } }. */
const TRUSTED_FOR_CLIENTS = Buffer.from('300c300a06082b06010505070302', 'hex')

/** Marks a PEM certificate as a trust anchor for client certificates. */
export function clientTrustAnchor(pem: string): string {
  let certificate: X509Certificate
  try {
    certificate = new X509Certificate(pem)
  } catch {
    // A damaged entry of the system's store, which Node skips. Files named by flags are validated earlier.
    return pem
  }
  // The mark would override an extended key usage that excludes clients.
  const usages = certificate.keyUsage as readonly string[] | undefined
  if (usages?.includes(CLIENT_AUTH) === false) return pem
  const base64 = Buffer.concat([certificate.raw, TRUSTED_FOR_CLIENTS]).toString('base64')
  const lines = base64.replace(/.{1,64}/g, '$&\n')
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----\n`
}
