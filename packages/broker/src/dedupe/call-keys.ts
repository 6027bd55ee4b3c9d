// How a record stores the token of the call that wrote it. The hash is part of the format on disk.

import { HeaderFinder } from '@tsq/protocol'

import { murmurHash } from '../base/murmur-hash.ts'

export const CALL = new HeaderFinder('##call')
const HASH = new Uint32Array(4)

/** 32 hex digits, whatever the token's length. */
export type CallKey = string & { readonly brand: 'CallKey' }

export function callKeyOf(token: string | undefined): CallKey | undefined {
  if (token === undefined) return undefined
  const bytes = Buffer.from(token)
  murmurHash(bytes, 0, bytes.length, 0, HASH)
  const key = Buffer.allocUnsafe(HASH.byteLength)
  for (let i = 0; i < HASH.length; i++) key.writeUInt32BE(HASH[i]!, i * HASH.BYTES_PER_ELEMENT)
  return key.toString('hex') as CallKey
}

/** The member that a record's headers get for a call, with the comma before it. */
export function callHeaderOf(call: CallKey | undefined): string {
  return call === undefined ? '' : `,"##call":"${call}"`
}
