import { crc32c } from '@node-rs/crc32'
import type { SnappyCodec } from '@tsq/protocol'
import { compressSync, uncompressSync } from 'snappy'

export const codec: SnappyCodec = {
  compress: (plain) => compressSync(plain),
  uncompress: (block) => {
    const plain = uncompressSync(block)
    return typeof plain === 'string' ? Buffer.from(plain) : plain
  },
  crc32c: (bytes) => crc32c(bytes),
}
