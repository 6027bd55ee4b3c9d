// Decrypts TLS 1.2 and 1.3 records with the secrets of a key log.

import { type CipherGCMTypes, createDecipheriv, createHmac } from 'node:crypto'

import type { ServerHello } from './hello.ts'
import type { TlsSecrets } from './key-log.ts'

export type TlsSide = 'client' | 'nsqd'

export const RECORD_HEADER_BYTES = 5
const TLS_1_2 = 0x0303
const TLS_1_3 = 0x0304
const TAG_BYTES = 16
const NONCE_BYTES = 12
/** The explicit part of the nonce, which precedes each AES-GCM record in TLS 1.2. */
const EXPLICIT_BYTES = 8

interface Suite {
  readonly cipher: 'aes-128-gcm' | 'aes-256-gcm' | 'chacha20-poly1305'
  readonly keyBytes: number
  readonly hash: 'sha256' | 'sha384'
}

const AES_128: Suite = { cipher: 'aes-128-gcm', keyBytes: 16, hash: 'sha256' }
const AES_256: Suite = { cipher: 'aes-256-gcm', keyBytes: 32, hash: 'sha384' }
const CHACHA: Suite = { cipher: 'chacha20-poly1305', keyBytes: 32, hash: 'sha256' }

/** By cipher suite id. The first three belong to TLS 1.3. */
const SUITES: ReadonlyMap<number, Suite> = new Map([
  [0x1301, AES_128],
  [0x1302, AES_256],
  [0x1303, CHACHA],
  ...[0x009c, 0x009e, 0xc02b, 0xc02f].map((number) => [number, AES_128] as const),
  ...[0x009d, 0x009f, 0xc02c, 0xc030].map((number) => [number, AES_256] as const),
  ...[0xcca8, 0xcca9, 0xccaa].map((number) => [number, CHACHA] as const),
])

export interface Plaintext {
  /** The content type; 23 is application data. */
  readonly type: number
  readonly content: Buffer
}

/** Holds the traffic key of one direction. */
export interface Decryptor {
  /**
   * @param record with its header
   * @param number the record's sequence number, which restarts at 0 with each key
   * @returns undefined if authentication fails
   */
  decrypt(record: Buffer, number: number): Plaintext | undefined
  /** Derives the key that follows a KeyUpdate. */
  next(): Decryptor
  /** A record's size minus that of its plaintext. */
  readonly overheadBytes: number
}

/** Whether the version and cipher suite are supported. */
export function isKnownSuite({ suite, version }: ServerHello): boolean {
  return SUITES.has(suite) && (version === TLS_1_2 || version === TLS_1_3)
}

/** Returns undefined if the key log lacks the secret. */
export function findDecryptor(
  side: TlsSide,
  secrets: TlsSecrets,
  clientRandom: Buffer,
  hello: ServerHello,
): Decryptor | undefined {
  const suite = SUITES.get(hello.suite)
  if (suite === undefined) return undefined
  if (hello.version === TLS_1_3) {
    const label = `${side === 'client' ? 'CLIENT' : 'SERVER'}_TRAFFIC_SECRET_0`
    const secret = secrets.find(label, clientRandom)
    return secret && new Tls13Decryptor(suite, secret)
  }
  const master = secrets.find('CLIENT_RANDOM', clientRandom)
  return (
    master && new Tls12Decryptor(suite, keysOf(suite, master, clientRandom, hello.random, side))
  )
}

class Tls13Decryptor implements Decryptor {
  readonly overheadBytes = RECORD_HEADER_BYTES + TAG_BYTES + 1
  readonly #suite: Suite
  readonly #secret: Buffer
  readonly #key: Buffer
  readonly #iv: Buffer

  constructor(suite: Suite, secret: Buffer) {
    this.#suite = suite
    this.#secret = secret
    this.#key = this.#derive('key', suite.keyBytes)
    this.#iv = this.#derive('iv', NONCE_BYTES)
  }

  decrypt(record: Buffer, number: number): Plaintext | undefined {
    const ciphertext = record.subarray(RECORD_HEADER_BYTES)
    const header = record.subarray(0, RECORD_HEADER_BYTES)
    const plain = decryptAead(this.#suite, this.#key, nonceOf(this.#iv, number), header, ciphertext)
    if (plain === undefined) return undefined
    // The content type is the last nonzero byte; the zeros are padding.
    let end = plain.length
    while (end > 0 && plain[end - 1] === 0) end -= 1
    return end === 0 ? undefined : { type: plain[end - 1]!, content: plain.subarray(0, end - 1) }
  }

  next(): Decryptor {
    return new Tls13Decryptor(this.#suite, this.#derive('traffic upd', this.#secret.length))
  }

  /** HKDF-Expand-Label of RFC 8446, for results of one block at most. */
  #derive(label: string, length: number): Buffer {
    const name = `tls13 ${label}`
    const info = Buffer.from(`\0${String.fromCharCode(length, name.length)}${name}\0\x01`, 'latin1')
    return createHmac(this.#suite.hash, this.#secret).update(info).digest().subarray(0, length)
  }
}

class Tls12Decryptor implements Decryptor {
  readonly overheadBytes: number
  readonly #suite: Suite
  readonly #key: Buffer
  readonly #iv: Buffer

  constructor(suite: Suite, { key, iv }: { readonly key: Buffer; readonly iv: Buffer }) {
    this.#suite = suite
    this.#key = key
    this.#iv = iv
    this.overheadBytes = RECORD_HEADER_BYTES + this.#explicitBytes + TAG_BYTES
  }

  decrypt(record: Buffer, number: number): Plaintext | undefined {
    const explicit = this.#explicitBytes
    const ciphertext = record.subarray(RECORD_HEADER_BYTES + explicit)
    if (ciphertext.length < TAG_BYTES) return undefined
    const nonce =
      explicit === 0
        ? nonceOf(this.#iv, number)
        : Buffer.concat([
            this.#iv,
            record.subarray(RECORD_HEADER_BYTES, RECORD_HEADER_BYTES + explicit),
          ])
    const header = Buffer.alloc(8 + RECORD_HEADER_BYTES)
    header.writeBigUInt64BE(BigInt(number))
    record.copy(header, 8, 0, 3)
    header.writeUInt16BE(ciphertext.length - TAG_BYTES, 11)
    const content = decryptAead(this.#suite, this.#key, nonce, header, ciphertext)
    return content && { type: record[0]!, content }
  }

  next(): Decryptor {
    return this
  }

  get #explicitBytes(): number {
    return this.#suite === CHACHA ? 0 : EXPLICIT_BYTES
  }
}

/** TLS 1.2 key expansion. The key block holds the client's and the server's key, and then their IVs. */
function keysOf(
  suite: Suite,
  master: Buffer,
  clientRandom: Buffer,
  serverRandom: Buffer,
  side: TlsSide,
): { readonly key: Buffer; readonly iv: Buffer } {
  const { keyBytes, hash } = suite
  const ivBytes = suite === CHACHA ? NONCE_BYTES : NONCE_BYTES - EXPLICIT_BYTES
  const seed = Buffer.concat([Buffer.from('key expansion'), serverRandom, clientRandom])
  const hmac = (bytes: Buffer): Buffer => createHmac(hash, master).update(bytes).digest()
  const blocks: Buffer[] = []
  let a: Buffer = seed
  for (let bytes = 0; bytes < 2 * (keyBytes + ivBytes); bytes += blocks.at(-1)!.length) {
    a = hmac(a)
    blocks.push(hmac(Buffer.concat([a, seed])))
  }
  const all = Buffer.concat(blocks)
  const index = side === 'client' ? 0 : 1
  const keyAt = index * keyBytes
  const ivAt = 2 * keyBytes + index * ivBytes
  return { key: all.subarray(keyAt, keyAt + keyBytes), iv: all.subarray(ivAt, ivAt + ivBytes) }
}

function nonceOf(iv: Buffer, number: number): Buffer {
  const nonce = Buffer.from(iv)
  nonce.writeUInt32BE((nonce.readUInt32BE(8) ^ number) >>> 0, 8)
  nonce.writeUInt32BE((nonce.readUInt32BE(4) ^ Math.floor(number / 2 ** 32)) >>> 0, 4)
  return nonce
}

function decryptAead(
  { cipher }: Suite,
  key: Buffer,
  nonce: Buffer,
  header: Buffer,
  ciphertext: Buffer,
): Buffer | undefined {
  const tagAt = ciphertext.length - TAG_BYTES
  if (tagAt < 0) return undefined
  // The cast selects the AEAD overload, which ChaCha20-Poly1305 shares.
  const options = { authTagLength: TAG_BYTES }
  const decipher = createDecipheriv(cipher as CipherGCMTypes, key, nonce, options)
  decipher.setAuthTag(ciphertext.subarray(tagAt))
  decipher.setAAD(header)
  const content = decipher.update(ciphertext.subarray(0, tagAt))
  try {
    decipher.final()
    return content
  } catch {
    return undefined
  }
}
