// Small JSON files with a checksum, since one flipped bit can turn a number into another valid number.

import { crc32c } from '@node-rs/crc32'

export function encodeChecked(fields: object): Buffer {
  const checked = { ...fields, crc: crcOf(fields) }
  return Buffer.from(`${JSON.stringify(checked, undefined, 2)}\n`)
}

/** Returns undefined if the content is damaged. Accepts content without a checksum. */
export function decodeChecked(content: Buffer): unknown {
  try {
    const value = JSON.parse(content.toString()) as unknown
    if (typeof value !== 'object' || value === null || !('crc' in value)) return value
    const { crc, ...fields } = value
    return crc === crcOf(fields) ? fields : undefined
  } catch {
    return undefined
  }
}

function crcOf(fields: object): number {
  return crc32c(JSON.stringify(fields))
}
