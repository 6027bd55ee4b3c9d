// Files and folders that know what a power cut would leave of them. It is modelled on ext4 (data=ordered) and XFS:
//
// - Names are created, replaced and removed in order, by a journal. Any number of the last changes is lost, but none that came
//   before a sync.
// - Each block written since the last sync of its file may or may not be on the device, regardless of its offset. A
// missing
//   block reads as zeros. The file has one of the lengths that it has had since the sync.

import type { Random } from '@tsq/testing'

/** The parameters of a power cut. */
export interface PowerCut {
  readonly random: Random
  readonly blockBytes: number
  /** The last change of names that survives; undefined if each folder has its own. */
  readonly lastChange: number | undefined
}

export class StoredFile {
  /** Nothing below `#length` is ever written again, so that copies can share it. */
  #bytes: Buffer = Buffer.alloc(0)
  #length = 0
  /** The content that is known to be on the device. */
  #synced: Buffer = Buffer.alloc(0)
  /** Up to here the content has not changed since then. */
  #settledBytes = 0
  /** The lengths that the file has had since then. */
  #lengths: number[] = []
  #cuts = 0

  /** Makes a file that is on the device. */
  static of(content: Buffer): StoredFile {
    const file = new StoredFile()
    file.#bytes = content
    file.#length = content.length
    file.sync()()
    return file
  }

  get content(): Buffer {
    return this.#bytes.subarray(0, this.#length)
  }

  append(part: Uint8Array): void {
    const length = this.#length + part.length
    if (length > this.#bytes.length) {
      const grown = Buffer.alloc(Math.max(length, this.#bytes.length * 2))
      this.content.copy(grown)
      this.#bytes = grown
    }
    this.#bytes.set(part, this.#length)
    this.#length = length
    this.#lengths.push(length)
  }

  truncate(length: number): void {
    if (length >= this.#length) return
    this.#bytes = Buffer.from(this.#bytes.subarray(0, length))
    this.#length = length
    this.#settledBytes = Math.min(this.#settledBytes, length)
    this.#lengths = [length]
    this.#cuts += 1
  }

  /** Starts a sync. The returned function must run when it completes. */
  sync(): () => void {
    const { content } = this
    const cuts = this.#cuts
    return () => {
      if (cuts !== this.#cuts) return
      this.#synced = content
      this.#settledBytes = content.length
      this.#lengths = this.#lengths.filter((length) => length > content.length)
    }
  }

  left({ random, blockBytes }: PowerCut): Buffer {
    if (this.#lengths.length === 0 || random.chance(0.2)) return this.#synced
    const length = random.pick([this.#synced.length, ...this.#lengths])
    const left = Buffer.alloc(length)
    this.#synced.copy(left)
    const share = random.pick([0.1, 0.5, 0.9, 1])
    const settled = this.#settledBytes
    for (let block = settled - (settled % blockBytes); block < length; block += blockBytes) {
      if (!random.chance(share)) continue
      const end = block + blockBytes
      left.subarray(Math.max(block, settled), end).fill(0)
      this.content.subarray(block, end).copy(left, block)
    }
    return left
  }
}

export type Stored = StoredFile | StoredFolder
export type Entries = ReadonlyMap<string, Stored>

export class StoredFolder {
  /** Its versions since the last sync, oldest first. */
  #versions: { readonly change: number; readonly entries: Entries }[]

  constructor(entries: Entries = new Map()) {
    this.#versions = [{ change: 0, entries }]
  }

  get entries(): Entries {
    return this.#versions.at(-1)!.entries
  }

  /** Changes some names at once. Those without a node are removed. */
  set(names: Readonly<Record<string, Stored | undefined>>, change: number): void {
    const entries = new Map(this.entries)
    for (const [name, node] of Object.entries(names)) {
      if (node === undefined) entries.delete(name)
      else entries.set(name, node)
    }
    this.#versions.push({ change, entries })
  }

  sync(): void {
    this.#versions = this.#versions.slice(-1)
  }

  left({ random, lastChange }: PowerCut): Entries {
    if (lastChange === undefined) return random.pick(this.#versions).entries
    const version = this.#versions.findLast(({ change }) => change <= lastChange)
    return (version ?? this.#versions[0]!).entries
  }
}
