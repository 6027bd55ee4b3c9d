import fs from 'node:fs'

import { LRUCache } from 'lru-cache'

import type { QueueFile } from './queue-files.ts'
import { readFully } from './record-scanner.ts'

const MAX_OPEN_FILES = 32
const MAX_PAGES = 512
/** Small, because requeues can shuffle a queue so that each message needs a read of its own. */
const PAGE_BYTES = 16 * 1024

/** Reads records from several files, in any order, through a cache of a fixed size. */
export class RecordReader {
  readonly #files: readonly QueueFile[]
  readonly #descriptors = new LRUCache<number, number>({
    max: MAX_OPEN_FILES,
    dispose: (descriptor) => fs.closeSync(descriptor),
  })
  readonly #pages = new LRUCache<number, Buffer>({ max: MAX_PAGES })
  /** For a record that does not lie within one page. */
  #spanning = Buffer.alloc(0)

  constructor(files: readonly QueueFile[]) {
    this.#files = files
  }

  /** Reads bytes of the file with that index. They are borrowed until the next call. */
  read(fileIndex: number, offset: number, length: number): Buffer {
    const at = offset % PAGE_BYTES
    if (at + length <= PAGE_BYTES)
      return this.#page(fileIndex, offset - at).subarray(at, at + length)
    if (this.#spanning.length < length) this.#spanning = Buffer.allocUnsafe(length)
    const record = this.#spanning.subarray(0, length)
    this.#fill(record, fileIndex, offset)
    return record
  }

  #page(fileIndex: number, start: number): Buffer {
    const key = (start / PAGE_BYTES) * this.#files.length + fileIndex
    let page = this.#pages.get(key)
    if (page === undefined) {
      page = this.#pages.size < MAX_PAGES ? Buffer.allocUnsafe(PAGE_BYTES) : this.#pages.pop()!
      this.#fill(page, fileIndex, start)
      this.#pages.set(key, page)
    }
    return page
  }

  #fill(target: Buffer, fileIndex: number, offset: number): void {
    const { file, bytes } = this.#files[fileIndex]!
    let descriptor = this.#descriptors.get(fileIndex)
    if (descriptor === undefined) {
      descriptor = fs.openSync(file, 'r')
      this.#descriptors.set(fileIndex, descriptor)
    }
    if (readFully(descriptor, target, offset) < Math.min(target.length, bytes - offset)) {
      throw new Error(`${file} was truncated during the import`)
    }
  }

  close(): void {
    this.#descriptors.clear()
  }
}
