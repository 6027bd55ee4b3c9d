// Files and folders that compute their state after a power cut, modelled on ext4 (data=ordered) and XFS:
//
// - A journal orders the creation, replacement and removal of names. Any suffix of these changes may be lost, but none
//   that precedes a sync.
// - Each block written since the last sync of its file may or may not be on the device, regardless of its offset. A
//   missing block reads as it was at that sync, or as zeros if it is new. The file has one of the lengths that it has had
//   since the sync. That holds for a file that has replaced another too, so it may be empty or zero-filled.
// - What a failed sync should have written never reaches the device, unless it is written again. Bytes that were
//   on the device already stay there.

import assert from 'node:assert/strict'

import type { Random } from '@tsq/testing'

import { Holes } from '../../src/log/holes.ts'

/** The parameters of a power cut. */
export interface PowerCut {
  readonly random: Random
  readonly blockBytes: number
  /** The last change of names that survives; undefined if each folder has its own. */
  readonly lastChange: number | undefined
}

/** What a power cut leaves of a file with unsynced content, where that is not left to chance. */
export type Fate = 'written' | 'lost' | 'zero-filled'

export class StoredFile {
  /** Nothing below `#length` is ever changed in place, so that copies can share it. */
  #bytes: Buffer = Buffer.alloc(0)
  #length = 0
  /** The content that is known to be on the device. */
  #synced: Buffer = Buffer.alloc(0)
  /** The length of the prefix that is unchanged since the last sync. */
  #unchangedBytes = 0
  /** The lengths that the file has had since the last sync. */
  #lengths: number[] = []
  /** The syncs in progress, oldest first, each with the lowest offset that was overwritten or truncated since it began. */
  readonly #syncs: { changedFrom: number; isTruncated: boolean }[] = []

  /** The bytes of failed syncs. They can be read until the power fails. */
  readonly #dropped = new Holes()

  /** Creates a file that is already synced. */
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

  /** Whether a sync would have to record a new length. */
  get isResized(): boolean {
    return this.#lengths.length > 0
  }

  get isSynced(): boolean {
    return !this.isResized && this.#unchangedBytes === this.#length
  }

  writeAt(part: Uint8Array, position: number): void {
    assert.ok(position <= this.#length, 'a write leaves no hole')
    const inside = Math.min(part.length, this.#length - position)
    if (inside > 0) {
      this.#bytes = Buffer.from(this.content)
      this.#bytes.set(part.subarray(0, inside), position)
      this.#changed(position)
      this.#keep(position, position + inside)
    }
    if (inside < part.length) this.append(part.subarray(inside))
  }

  truncate(length: number): void {
    if (length >= this.#length) return
    this.#bytes = Buffer.from(this.#bytes.subarray(0, length))
    this.#length = length
    this.#changed(length)
    this.#keep(length, Number.MAX_SAFE_INTEGER)
    this.#lengths = [length]
    for (const sync of this.#syncs) sync.isTruncated = true
  }

  #changed(offset: number): void {
    this.#unchangedBytes = Math.min(this.#unchangedBytes, offset)
    for (const sync of this.#syncs) sync.changedFrom = Math.min(sync.changedFrom, offset)
  }

  #keep(from: number, to: number): void {
    const rewritten = new Holes()
    rewritten.add(from, to)
    this.#dropped.subtract(rewritten)
  }

  /** A sync has failed, after which Linux marks the pages as clean. */
  dropUnsynced(): void {
    let from = this.#unchangedBytes
    while (from < this.#length && this.#bytes[from] === this.#synced[from]) from += 1
    this.#dropped.add(from, this.#length)
  }

  /** Starts a sync. The returned function must run when it completes. */
  sync(): () => void {
    const content = this.#withoutDropped(this.content)
    const sync = { changedFrom: content.length, isTruncated: false }
    this.#syncs.push(sync)
    return () => {
      const at = this.#syncs.indexOf(sync)
      // A later sync has overtaken it.
      if (at === -1) return
      this.#syncs.splice(0, at + 1)
      this.#synced = this.#withoutDropped(content)
      this.#unchangedBytes = sync.changedFrom
      if (sync.isTruncated) return
      this.#lengths = this.#lengths.filter((length) => length > content.length)
    }
  }

  afterPowerCut(cut: PowerCut | Fate): Buffer {
    const content = typeof cut === 'string' ? this.#contentBy(cut) : this.#randomContent(cut)
    return this.#withoutDropped(content)
  }

  #withoutDropped(content: Buffer): Buffer {
    if (this.#dropped.nextFrom(0) === Infinity) return content
    const damaged = Buffer.from(content)
    for (const [from, to] of this.#dropped.ranges()) damaged.subarray(from, to).fill(0)
    return damaged
  }

  #contentBy(fate: Fate): Buffer {
    if (fate === 'written') return this.content
    if (fate === 'lost') return this.#synced
    const zeros = Buffer.alloc(this.#length)
    this.#synced.copy(zeros)
    return zeros
  }

  #randomContent({ random, blockBytes }: PowerCut): Buffer {
    if (this.isSynced || random.chance(0.2)) return this.#synced
    const length = random.pick([this.#synced.length, ...this.#lengths])
    const surviving = Buffer.alloc(length)
    this.#synced.copy(surviving)
    const survivalRate = random.pick([0.1, 0.5, 0.9, 1])
    const unchanged = this.#unchangedBytes
    for (let block = unchanged - (unchanged % blockBytes); block < length; block += blockBytes) {
      if (!random.chance(survivalRate)) continue
      const end = block + blockBytes
      surviving.subarray(Math.max(block, unchanged), end).fill(0)
      this.content.subarray(block, end).copy(surviving, block)
    }
    return surviving
  }
}

export type StoredNode = StoredFile | StoredFolder
export type Entries = ReadonlyMap<string, StoredNode>

export class StoredFolder {
  /** Its versions since the last sync, oldest first. */
  #versions: { readonly change: number; readonly entries: Entries }[]

  constructor(entries: Entries = new Map()) {
    this.#versions = [{ change: 0, entries }]
  }

  get entries(): Entries {
    return this.#versions.at(-1)!.entries
  }

  /** The size of all files in it. */
  get bytes(): number {
    let bytes = 0
    for (const node of this.entries.values())
      bytes += node instanceof StoredFile ? node.content.length : node.bytes
    return bytes
  }

  /** Changes several names atomically. A name without a node is removed. */
  set(names: Readonly<Record<string, StoredNode | undefined>>, change: number): void {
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

  /** The names as of its last sync. */
  get syncedEntries(): Entries {
    return this.#versions[0]!.entries
  }

  afterPowerCut({ random, lastChange }: PowerCut): Entries {
    if (lastChange === undefined) return random.pick(this.#versions).entries
    const version = this.#versions.findLast(({ change }) => change <= lastChange)
    return (version ?? this.#versions[0]!).entries
  }
}
