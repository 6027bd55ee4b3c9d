import type { LogFiles } from '@tsq/broker'

/** A file whose end may be in memory. */
export class SpilledFile {
  path: string
  /** While {@link tail} is set, how much of the file is on disk. Anything else there is outdated. */
  diskBytes = 0
  /** Undefined while the whole file is on disk. Empty for an empty file that the disk may lack. */
  tail: Buffer[] | undefined
  tailBytes = 0
  openCount = 0

  constructor(path: string) {
    this.path = path
  }

  /** Copies the buffers. */
  append(buffers: readonly Uint8Array[]): number {
    const bytes = Buffer.concat(buffers)
    this.tail ??= []
    this.tail.push(bytes)
    this.tailBytes += bytes.length
    return bytes.length
  }

  /** @param position in the file, at least {@link diskBytes}. */
  readTail(target: Uint8Array, position: number): number {
    let skipped = position - this.diskBytes
    let length = 0
    for (const chunk of this.tail!) {
      if (length === target.length) break
      if (skipped < chunk.length) length += chunk.copy(target, length, skipped)
      skipped = Math.max(skipped - chunk.length, 0)
    }
    return length
  }

  truncate(bytes: number): void {
    this.diskBytes = Math.min(this.diskBytes, bytes)
    this.tailBytes = Math.min(this.tailBytes, bytes - this.diskBytes)
    this.tail = [Buffer.concat(this.tail!, this.tailBytes)]
  }

  /** Moves about `maxBytes` of the tail to the disk. @throws what the file system reports. */
  flush(disk: LogFiles, maxBytes: number): void {
    const tail = this.tail!
    const endBytes = this.diskBytes + maxBytes
    const descriptor = disk.open(this.path, 'append')
    try {
      disk.truncate(descriptor, this.diskBytes)
      while (tail.length > 0 && this.diskBytes < endBytes) {
        const chunk = tail[0]!
        const written = chunk.length === 0 ? 0 : disk.writev(descriptor, [chunk])
        this.diskBytes += written
        this.tailBytes -= written
        if (written === chunk.length) tail.shift()
        else if (written > 0) tail[0] = chunk.subarray(written)
        else throw new Error('short write: the file system accepted 0 bytes')
      }
      if (tail.length === 0) this.tail = undefined
    } finally {
      disk.close(descriptor)
    }
  }
}
