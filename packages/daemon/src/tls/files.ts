// Reads PEM files one by one, so that an error can name the file that is wrong.

import { createPrivateKey, X509Certificate } from 'node:crypto'

import { certificatesIn } from '@tsq/protocol/tls'

import { readTextFile } from '../files/text-file.ts'

/** @throws {Error} that names the flag and the file, when it can't be read or holds anything else. */
export function readCertificates(flag: string, file: string): Buffer {
  return read(flag, file, (pem) => {
    const found = certificatesIn(pem.toString())
    if (found.length === 0) throw new Error('no PEM certificate found')
    return found.map((certificate) => new X509Certificate(certificate))
  })
}

/** @throws {Error} that names the flag and the file, when it can't be read or holds anything else. */
export function readPrivateKey(flag: string, file: string): Buffer {
  return read(flag, file, (pem) => {
    if (!pem.includes('PRIVATE KEY-----')) throw new Error('no PEM private key found')
    return createPrivateKey(pem)
  })
}

function read(flag: string, file: string, check: (pem: Buffer) => unknown): Buffer {
  try {
    const pem = Buffer.from(readTextFile(file))
    check(pem)
    return pem
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException
    const why = code === 'ENOENT' ? 'no such file' : message
    throw new Error(`--${flag}=${withoutKey(file)}: ${withoutKey(why)}`, { cause })
  }
}

/** A key may have been given instead of its file name. */
export function withoutKey(text: string): string {
  return text.replace(/-----BEGIN [^]*/, '(PEM text instead of a file name)')
}
