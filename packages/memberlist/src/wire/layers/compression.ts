import { compressedBody } from '../messages/bodies.ts'
import { deflateLzw, inflateLzw } from './lzw.ts'
import { WireError } from '../wire-error.ts'

const LZW = 0

export function compress(message: Uint8Array): Buffer {
  return compressedBody.encode({ algo: LZW, buf: deflateLzw(message) })
}

/**
 * @param message type byte included
 * @param most how many bytes may come out
 * @throws {WireError}
 */
export function decompress(message: Buffer, most: number): Buffer {
  const { algo, buf } = compressedBody.decode(message)
  if (algo !== LZW) throw new WireError(`unknown compression ${algo}`)
  const inflated = inflateLzw(buf, most)
  if (inflated.length === 0) throw new WireError('compressed payload is empty')
  return inflated
}
