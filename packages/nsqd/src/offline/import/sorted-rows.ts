import fs from 'node:fs'

import { readFully } from './nsq/record-scanner.ts'

/** A row is this many unsigned 32-bit words. Rows are ordered by their first word, then by their second, and so on. */
export const ROW_WORDS = 8
const ROW_BYTES = ROW_WORDS * 4
/** 8 MiB. */
const RUN_ROWS = 2 ** 18

/** The part of a sorted run that a merge has not passed yet. */
interface Run {
  /** Its share of the buffer begins here. Like `at` and `end`, this is an index of a word. */
  readonly start: number
  at: number
  end: number
  /** Its rows in the file that are not in the buffer yet. */
  nextRow: number
  readonly endRow: number
}

/**
 * An external merge sort, in a fixed amount of memory. Whenever the buffer is full, its rows are
 * sorted and appended to a temporary file as one run. For the merge, the runs share the buffer.
 */
export class SortedRows implements Disposable {
  /** The buffer. {@link add} and {@link inOrder} give the index of a row's first word in it. */
  readonly words: Uint32Array
  readonly #sorted: Uint32Array
  /** Not a typed array: V8 sorts a plain one in linear time if it is nearly in order. */
  readonly #order: number[] = []
  readonly #file: string
  readonly #runRows: number
  #descriptor: number | undefined
  #bufferedRows = 0
  #storedRows = 0

  /** @param file is created only if there are more than `runRows` rows. */
  constructor(file: string, runRows = RUN_ROWS) {
    this.#file = file
    this.#runRows = runRows
    this.words = new Uint32Array(runRows * ROW_WORDS)
    this.#sorted = new Uint32Array(runRows * ROW_WORDS)
  }

  /** Adds a row, which the caller then fills. Must not be called after {@link inOrder}. */
  add(): number {
    if (this.#bufferedRows === this.#runRows) this.#storeRun()
    return this.#bufferedRows++ * ROW_WORDS
  }

  /** Each row is valid until the next is asked for. Can be called again for another pass. */
  inOrder(): Iterable<number> {
    if (this.#storedRows === 0) return this.#sortBuffer()
    if (this.#bufferedRows > 0) this.#storeRun()
    return this.#merge()
  }

  #sortBuffer(): number[] {
    const order = this.#order
    order.length = this.#bufferedRows
    for (let i = 0; i < order.length; i++) order[i] = i * ROW_WORDS
    order.sort((a, b) => compareRows(this.words, a, b))
    return order
  }

  #storeRun(): void {
    let end = 0
    for (const row of this.#sortBuffer()) {
      for (let i = 0; i < ROW_WORDS; i++) this.#sorted[end++] = this.words[row + i]!
    }
    this.#descriptor ??= fs.openSync(this.#file, 'wx+', 0o600)
    fs.writeFileSync(this.#descriptor, this.#sorted.subarray(0, end))
    this.#storedRows += this.#bufferedRows
    this.#bufferedRows = 0
  }

  *#merge(): Generator<number> {
    const count = Math.ceil(this.#storedRows / this.#runRows)
    const shareRows = Math.floor(this.#runRows / count)
    if (shareRows === 0) throw new RangeError(`cannot sort more than ${this.#runRows ** 2} records`)
    const heap = Array.from({ length: count }, (_, i): Run => {
      const nextRow = i * this.#runRows
      const endRow = Math.min(nextRow + this.#runRows, this.#storedRows)
      return { start: i * shareRows * ROW_WORDS, at: 0, end: 0, nextRow, endRow }
    })
    for (const run of heap) this.#refill(run, shareRows)
    heap.sort((a, b) => compareRows(this.words, a.at, b.at))
    while (heap.length > 0) {
      const run = heap[0]!
      yield run.at
      run.at += ROW_WORDS
      if (run.at === run.end && !this.#refill(run, shareRows)) {
        heap[0] = heap.at(-1)!
        heap.pop()
      }
      siftDown(heap, this.words)
    }
  }

  /** Returns false at the end of the run. */
  #refill(run: Run, maxRows: number): boolean {
    const rows = Math.min(maxRows, run.endRow - run.nextRow)
    const target = Buffer.from(this.words.buffer, run.start * 4, rows * ROW_BYTES)
    if (readFully(this.#descriptor!, target, run.nextRow * ROW_BYTES) < target.length) {
      throw new Error(`${this.#file} was truncated during the import`)
    }
    run.at = run.start
    run.end = run.start + rows * ROW_WORDS
    run.nextRow += rows
    return rows > 0
  }

  [Symbol.dispose](): void {
    if (this.#descriptor === undefined) return
    fs.closeSync(this.#descriptor)
    fs.unlinkSync(this.#file)
  }
}

function compareRows(words: Uint32Array, a: number, b: number): number {
  for (let i = 0; i < ROW_WORDS; i++) {
    if (words[a + i] !== words[b + i]) return words[a + i]! < words[b + i]! ? -1 : 1
  }
  return 0
}

/** Restores the order of a binary heap whose first run has changed. */
function siftDown(heap: Run[], words: Uint32Array): void {
  for (let at = 0, child = 1; child < heap.length; at = child, child = 2 * at + 1) {
    const hasSibling = child + 1 < heap.length
    if (hasSibling && compareRows(words, heap[child + 1]!.at, heap[child]!.at) < 0) child += 1
    const run = heap[at]!
    if (compareRows(words, run.at, heap[child]!.at) <= 0) return
    heap[at] = heap[child]!
    heap[child] = run
  }
}
