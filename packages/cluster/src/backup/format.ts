// backup   => magic("TSQBACKP") version(uint32 = 2) start schedule* (shard record*)* topic* end checksum
// frame    => kind(uint8) bytes(uint32) body
// checksum => SHA-256 of everything before it
//
// start    => a frame with JSON: the backup's id, and when it began
// schedule => a frame with an entry of the schedules' catalog, as in NATS
// shard    => a frame with JSON: the shard's number, and the key of its stream
// record   => a frame with a record of that stream, as in NATS
// topic    => a frame with an entry of the catalog, as in NATS
// end      => a frame with JSON: what the backup lacks
//
// The file is written in one pass, possibly to a pipe, so nothing can be taken back. Instead, a shard may occur several times, and only
// its last occurrence counts.

import { createHash } from 'node:crypto'

import * as json from '../json-codec.ts'
import { BackupReader, CLUSTER_VERSION, damaged, preambleOf } from './envelope.ts'

export const FRAME = { start: 1, schedule: 2, shard: 3, record: 4, topic: 5, end: 6 } as const

const FRAME_HEADER_BYTES = 5
/** The largest payload that NATS can be configured for. */
const MAX_BODY_BYTES = 64 * 1024 * 1024
/** Frames are gathered up to this size, because most records are tiny. */
const CHUNK_BYTES = 256 * 1024

export interface Frame {
  readonly kind: number
  readonly body: Buffer
}

export const START = json.object<{ id: string; createdAt: string }>({
  id: ['id', json.string],
  createdAt: ['createdAt', json.string],
})

export const SHARD = json.object<{ shard: number; key: string }>({
  shard: ['shard', json.number],
  key: ['key', json.string],
})

/** Something that was missing in NATS when the backup was taken. */
export interface Loss {
  readonly shard: number
  readonly text: string
}

const LOSS = json.object<Loss>({ shard: ['shard', json.number], text: ['text', json.string] })

export const END = json.object<{ losses: readonly Loss[] }>({
  losses: ['losses', json.array(LOSS)],
})

export async function* encodeFrames(frames: AsyncIterable<Frame>): AsyncGenerator<Buffer> {
  const hash = createHash('sha256')
  let parts = [preambleOf(CLUSTER_VERSION)]
  let bytes = 0
  const take = (): Buffer => {
    const chunk = Buffer.concat(parts)
    hash.update(chunk)
    parts = []
    bytes = 0
    return chunk
  }
  for await (const { kind, body } of frames) {
    const header = Buffer.alloc(FRAME_HEADER_BYTES, kind)
    header.writeUInt32BE(body.length, 1)
    parts.push(header, body)
    bytes += header.length + body.length
    if (bytes >= CHUNK_BYTES) yield take()
  }
  yield Buffer.concat([take(), hash.digest()])
}

/**
 * Reads a whole backup. The frames are unverified until the last one, `end`, is yielded.
 *
 * @returns each frame with the offset that follows it.
 * @throws {BackupError}
 */
export async function* decodeFrames(
  source: AsyncIterable<Buffer>,
): AsyncGenerator<Frame & { readonly endOffset: number }> {
  const reader = new BackupReader(source)
  await reader.expect(CLUSTER_VERSION)
  for (;;) {
    const frame = { ...(await readFrame(reader)), endOffset: reader.offset }
    if (frame.kind === FRAME.end) await reader.end()
    yield frame
    if (frame.kind === FRAME.end) return
  }
}

/** Reads the frames of a part of a backup that has been verified. @throws {BackupError} */
export async function* decodePart(
  source: AsyncIterable<Buffer>,
  bytes: number,
): AsyncGenerator<Frame> {
  const reader = new BackupReader(source)
  while (reader.offset < bytes) yield await readFrame(reader)
}

async function readFrame(reader: BackupReader): Promise<Frame> {
  const header = await reader.whole(FRAME_HEADER_BYTES)
  const bytes = header.readUInt32BE(1)
  if (bytes > MAX_BODY_BYTES) damaged('a part of it is too long')
  return { kind: header[0]!, body: await reader.whole(bytes) }
}
