// encrypted => version(uint8)  nonce(12 bytes)  ciphertext  tag(16 bytes)
//
// Version 0 pads the plaintext to blocks of 16 bytes, version 1 does not. Version 1 is sent, both
// are read.

import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'

import { WireError } from '../wire-error.ts'

const VERSION = 1
const PADDED_VERSION = 0
const NONCE_BYTES = 12
const TAG_BYTES = 16
const BLOCK_BYTES = 16
const HEADER_BYTES = 1 + NONCE_BYTES
export const ENCRYPTION_BYTES = HEADER_BYTES + TAG_BYTES

type Gcm = 'aes-128-gcm' | 'aes-192-gcm' | 'aes-256-gcm'

function cipherFor(key: Uint8Array): Gcm {
  return `aes-${key.length * 8}-gcm` as Gcm
}

/**
 * @param aad additional authenticated data
 * @param nonce must never be used twice with one key
 */
export function encrypt(
  text: Uint8Array,
  key: Uint8Array,
  aad: Uint8Array,
  nonce: Uint8Array = randomBytes(NONCE_BYTES),
): Buffer {
  const cipher = createCipheriv(cipherFor(key), key, nonce, { authTagLength: TAG_BYTES })
  cipher.setAAD(aad)
  const sealed = cipher.update(text)
  cipher.final()
  return Buffer.concat([Buffer.of(VERSION), nonce, sealed, cipher.getAuthTag()])
}

/**
 * Tries the keys in their order.
 *
 * @throws {WireError}
 */
export function decrypt(payload: Buffer, keys: readonly Uint8Array[], aad: Uint8Array): Buffer {
  const version = payload[0]
  if (version !== VERSION && version !== PADDED_VERSION) {
    throw new WireError(
      `unknown encryption version ${version}: the message is unencrypted or from a newer version`,
    )
  }
  if (payload.length < ENCRYPTION_BYTES) throw new WireError('encrypted bytes are truncated')
  for (const key of keys) {
    const text = decryptWith(payload, key, aad)
    if (text !== undefined) return version === PADDED_VERSION ? withoutPadding(text) : text
  }
  throw new WireError('no installed key can decrypt the message')
}

function decryptWith(payload: Buffer, key: Uint8Array, aad: Uint8Array): Buffer | undefined {
  const nonce = payload.subarray(1, HEADER_BYTES)
  const end = payload.length - TAG_BYTES
  const decipher = createDecipheriv(cipherFor(key), key, nonce, { authTagLength: TAG_BYTES })
  decipher.setAAD(aad)
  decipher.setAuthTag(payload.subarray(end))
  const text = decipher.update(payload.subarray(HEADER_BYTES, end))
  try {
    decipher.final()
  } catch {
    return undefined
  }
  return text
}

function withoutPadding(text: Buffer): Buffer {
  const padding = text.at(-1) ?? 0
  if (padding === 0 || padding > BLOCK_BYTES || padding > text.length) {
    throw new WireError('encrypted bytes have invalid padding')
  }
  return text.subarray(0, text.length - padding)
}
