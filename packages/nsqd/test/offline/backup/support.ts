import { Readable } from 'node:stream'

import { backUp } from '../../../src/index.ts'

export async function collect(chunks: AsyncIterable<Buffer>): Promise<Buffer> {
  const all: Buffer[] = []
  for await (const chunk of chunks) all.push(chunk)
  return Buffer.concat(all)
}

export async function backupOf(
  dataPath: string,
): Promise<{ bytes: Buffer; notes: readonly string[] }> {
  let bytes: Buffer = Buffer.alloc(0)
  const { notes } = await backUp(dataPath, async (chunks) => {
    bytes = await collect(chunks)
  })
  return { bytes, notes }
}

export function sourceOf(...chunks: readonly Buffer[]): AsyncIterable<Buffer> {
  return Readable.from(chunks)
}
