import { compressedBody } from '../messages/bodies.ts'
import { deflateLzw, inflateLzw } from './lzw.ts'
import { WireError } from '../wire-error.ts'

const LZW = 0

export function compress(message: Uint8Array): Buffer {
  return compressedBody.encode({ algo: LZW, buf: deflateLzw(message) })
}

/**
 * @param message type byte included
 * @param max the maximum size of the output
 * @throws {WireError}
 */
export function decompress(message: Buffer, max: number): Buffer {
  const { algo, buf } = compressedBody.decode(message)
  if (algo !== LZW) throw new WireError(`unknown compression ${algo}`)
  const inflated = inflateLzw(buf, max)
  if (inflated.length === 0) throw new WireError('compressed payload is empty')
  return inflated
}
