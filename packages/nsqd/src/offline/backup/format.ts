// backup   => magic("TSQBACKP") version(uint32) manifest-bytes(uint32) manifest checksum content* checksum
// manifest => JSON, see `Manifest`
// content  => the bytes of one file of the manifest, in its order
// checksum => SHA-256 of everything before it
//
// The first checksum lets a reader trust the manifest before it writes a file.

import { createHash } from 'node:crypto'

const MAGIC = 'TSQBACKP'
const VERSION = 1
/** The backup of a cluster has the same preamble, and its own grammar: see `cluster-backup/format.ts`. */
export const CLUSTER_VERSION = 2
const PREAMBLE_BYTES = 12
const CHECKSUM_BYTES = 32
const MAX_MANIFEST_BYTES = 256 * 1024 * 1024
/** Keeps a manifest from naming anything outside the data path. */
const FILE_PATH = /^(?:topics|adopted)(?:\/(?!\.\.?(?:\/|$))[\w%.#-]{1,255}){1,4}$/

export interface Manifest {
  /** When the backup began, in ISO 8601. */
  readonly createdAt: string
  /** Paths are relative to the data path, with forward slashes. */
  readonly files: readonly { readonly path: string; readonly bytes: number }[]
}

/** A backup cannot be taken or restored. The message is for the operator. */
export class BackupError extends Error {
  override readonly name = 'BackupError'
}

export function preambleOf(version: number): Buffer {
  const preamble = Buffer.alloc(PREAMBLE_BYTES, MAGIC)
  preamble.writeUInt32BE(version, MAGIC.length)
  return preamble
}

/** Reads the first bytes of a backup to see whether it is of a cluster. The returned source includes them. */
export async function identifyBackup(
  source: AsyncIterable<Buffer>,
): Promise<{ readonly isOfCluster: boolean; readonly source: AsyncIterable<Buffer> }> {
  const chunks = source[Symbol.asyncIterator]()
  let head = Buffer.alloc(0)
  while (head.length < PREAMBLE_BYTES) {
    const next = await chunks.next()
    if (next.done === true) break
    head = Buffer.concat([head, next.value])
  }
  async function* all(): AsyncGenerator<Buffer> {
    yield head
    yield* { [Symbol.asyncIterator]: () => chunks }
  }
  const isOfCluster = head.subarray(0, PREAMBLE_BYTES).equals(preambleOf(CLUSTER_VERSION))
  return { isOfCluster, source: all() }
}

/** @param contents the files of the manifest, in chunks. */
export async function* encodeBackup(
  manifest: Manifest,
  contents: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer> {
  const json = Buffer.from(JSON.stringify(manifest))
  // Fails now rather than at the restore.
  parseManifest(json)
  const length = Buffer.alloc(4)
  length.writeUInt32BE(json.length)
  const hash = createHash('sha256')
  const hashed = (chunk: Buffer): Buffer => {
    hash.update(chunk)
    return chunk
  }
  yield hashed(Buffer.concat([preambleOf(VERSION), length, json]))
  yield hashed(hash.copy().digest())
  for await (const chunk of contents) yield hashed(chunk)
  yield hash.digest()
}

/** Reads a backup from start to end: `manifest`, `content` for each file, then `end`. All throw {@link BackupError}. */
export class BackupReader {
  /** How many bytes have been read. */
  offset = 0
  readonly #source: AsyncIterator<Buffer>
  readonly #hash = createHash('sha256')
  #rest: Buffer = Buffer.alloc(0)

  constructor(source: AsyncIterable<Buffer>) {
    this.#source = source[Symbol.asyncIterator]()
  }

  /** Reads the preamble. */
  async expect(wanted: number): Promise<void> {
    const preamble = await this.whole(PREAMBLE_BYTES)
    if (preamble.toString('latin1', 0, MAGIC.length) !== MAGIC) {
      throw new BackupError('this is not a tsq backup')
    }
    const version = preamble.readUInt32BE(MAGIC.length)
    if (version === wanted) return
    if (version === VERSION) {
      throw new BackupError(
        'this is the backup of one node: restore it into a data path, without --replicate-to',
      )
    }
    if (version === CLUSTER_VERSION) {
      throw new BackupError(
        'this is the backup of a cluster: restore it with --replicate-to, without a data path',
      )
    }
    throw new BackupError(`the backup has format ${version}: it is damaged or needs a newer tsq`)
  }

  async manifest(): Promise<Manifest> {
    await this.expect(VERSION)
    const bytes = (await this.whole(4)).readUInt32BE()
    if (bytes > MAX_MANIFEST_BYTES) damaged('its list of files is too long')
    const json = await this.whole(bytes)
    await this.#verify()
    return parseManifest(json)
  }

  /** The next `bytes` bytes. They are unverified until {@link end} returns. */
  async *content(bytes: number): AsyncGenerator<Buffer> {
    for (let left = bytes; left > 0;) {
      if (!(await this.#fill())) damaged('it is truncated')
      const chunk = this.#rest.subarray(0, left)
      this.#rest = this.#rest.subarray(chunk.length)
      this.#hash.update(chunk)
      this.offset += chunk.length
      left -= chunk.length
      yield chunk
    }
  }

  async end(): Promise<void> {
    await this.#verify()
    if (await this.#fill()) damaged('it has data after its end')
  }

  async #verify(): Promise<void> {
    const expected = this.#hash.copy().digest()
    if (!expected.equals(await this.whole(CHECKSUM_BYTES))) damaged('its checksum does not match')
  }

  /** Like {@link content}, in one piece. */
  async whole(bytes: number): Promise<Buffer> {
    const chunks: Buffer[] = []
    for await (const chunk of this.content(bytes)) chunks.push(chunk)
    return Buffer.concat(chunks)
  }

  /** Returns false at the end of the source. */
  async #fill(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#source.next()
      if (next.done === true) return false
      this.#rest = next.value
    }
    return true
  }
}

function parseManifest(json: Buffer): Manifest {
  let manifest: Partial<Manifest> | null
  try {
    manifest = JSON.parse(json.toString()) as typeof manifest
  } catch {
    return damaged('its list of files is not JSON')
  }
  const { createdAt, files } = manifest ?? {}
  if (typeof createdAt !== 'string' || !/^[\d:.TZ-]+$/.test(createdAt) || !Array.isArray(files)) {
    return damaged('its list of files is invalid')
  }
  const seen = new Set<string>()
  for (const file of files as readonly (Partial<Manifest['files'][number]> | null)[]) {
    const { path, bytes = -1 } = file ?? {}
    const isValid = typeof path === 'string' && FILE_PATH.test(path) && !seen.has(path)
    if (!isValid || !Number.isSafeInteger(bytes) || bytes < 0) {
      throw new BackupError(`invalid file in the backup: ${JSON.stringify(file)}`)
    }
    seen.add(path)
  }
  return { createdAt, files }
}

export function damaged(reason: string): never {
  throw new BackupError(`the backup is damaged: ${reason}`)
}
