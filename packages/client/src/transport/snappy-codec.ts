// The codec for the snappy framing in @tsq/protocol: the native snappy package if it is installed,
// otherwise JavaScript.

import { crc32c, isObject, type SnappyCodec } from '@tsq/protocol'
import { compressBlock, uncompressBlock } from './snappy-block.ts'

/** The part of the snappy package that is used. */
interface NativeSnappy {
  compressSync(plain: Buffer): Buffer
  uncompressSync(block: Buffer): Uint8Array | string
}

export const plainCodec: SnappyCodec = {
  compress: (plain) => compressBlock(asBuffer(plain)),
  uncompress: (block) => uncompressBlock(asBuffer(block)),
  crc32c,
}

export function loadCodec(): Promise<SnappyCodec> {
  return loadFrom('snappy')
}

/**
 * An application's bundler must not follow this import, because it would fail on the package's
 * `.node` file. The name is a parameter, since Turbopack resolves a constant.
 */
async function loadFrom(name: string): Promise<SnappyCodec> {
  try {
    const loaded: unknown = await import(/* webpackIgnore: true */ /* @vite-ignore */ name)
    if (isNative(loaded)) return codecOf(loaded)
    const inner = isObject(loaded) ? loaded['default'] : undefined
    return isNative(inner) ? codecOf(inner) : plainCodec
  } catch {
    return plainCodec
  }
}

function codecOf(native: NativeSnappy): SnappyCodec {
  return {
    compress: (plain) => native.compressSync(asBuffer(plain)),
    uncompress: (block) => {
      const plain = native.uncompressSync(asBuffer(block))
      return typeof plain === 'string' ? Buffer.from(plain) : plain
    },
    crc32c,
  }
}

function isNative(found: unknown): found is NativeSnappy {
  if (typeof found !== 'object' || found === null) return false
  return (
    'compressSync' in found &&
    typeof found.compressSync === 'function' &&
    'uncompressSync' in found &&
    typeof found.uncompressSync === 'function'
  )
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
