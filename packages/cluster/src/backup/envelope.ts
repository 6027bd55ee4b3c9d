// What the backups of a node and of a cluster share: a preamble whose version tells them apart, and running checksums.

import { createHash } from 'node:crypto'

const MAGIC = 'TSQBACKP'
export const NODE_VERSION = 1
export const CLUSTER_VERSION = 2
const PREAMBLE_BYTES = 12
const CHECKSUM_BYTES = 32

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

/** Reads a backup from start to end. All methods throw {@link BackupError}. */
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
    if (version === NODE_VERSION) {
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
    await this.verify()
    if (await this.#fill()) damaged('it has data after its end')
  }

  /** Reads a checksum, and compares it with everything before it. */
  async verify(): Promise<void> {
    const expected = this.#hash.copy().digest()
    if (!expected.equals(await this.whole(CHECKSUM_BYTES))) damaged('its checksum does not match')
  }

  /** Like {@link content}, in one piece. */
  async whole(bytes: number): Promise<Buffer> {
    return Buffer.concat(await Array.fromAsync(this.content(bytes)))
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

export function damaged(reason: string): never {
  throw new BackupError(`the backup is damaged: ${reason}`)
}
